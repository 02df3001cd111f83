// Command leat is the only binary of the stream engine: the server, a demonstration, and a command-line client for the
// HTTP API.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"leat/cmd/internal/cli"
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

func osShell() cli.Shell {
	return cli.Shell{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Getenv: os.Getenv}
}
