// Command leat is the only binary of the stream engine: the server, a demonstration, and a command-line client for the
// HTTP API.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"golang.org/x/term"

	"leat/cmd/internal/output"
	"leat/internal/usertext"
)

func main() {
	// Go samples allocations in any program that can write a heap profile, which takes up to 1 % of a busy node's time.
	// Only --pprof needs the samples.
	runtime.MemProfileRate = 0
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// Restore the default behavior after the first signal, so that a second one ends the process at once.
	context.AfterFunc(ctx, stop)
	os.Exit(run(ctx, osShell(), os.Args[1:]))
}

// shell is the environment of a command: streams, variables and the terminal.
type shell struct {
	in         io.Reader
	out, err   io.Writer
	getenv     func(string) string
	warnedOfS3 bool // err has the warnings about the settings for S3
}

func osShell() *shell {
	return &shell{in: os.Stdin, out: os.Stdout, err: os.Stderr, getenv: os.Getenv}
}

// terminal reports whether a stream of the shell is a terminal.
func terminal(stream any) bool {
	if text, ok := stream.(output.TextWriter); ok {
		stream = text.W
	}
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// readTextFile reads a file of text, such as a schema, as UTF-8.
func readTextFile(name string) ([]byte, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return decodeText(name, text)
}

// decodeText converts the text of a file to UTF-8.
func decodeText(name string, text []byte) ([]byte, error) {
	decoded, err := usertext.Decode(text)
	if err != nil {
		return nil, &failure{exit: exitFailure, code: "invalid_text", text: fmt.Sprintf("%s: %v", name, err)}
	}
	return decoded, nil
}
