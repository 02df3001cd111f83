package input

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

const specFlagAdvice = "give the spec with -f FILE or -f -"

// GetCurrent calls get to fetch the named query or source for editing. It skips nodes that are disconnected or lagging,
// because saving an edit of their stale copy would undo newer changes.
func GetCurrent[T any](
	ctx context.Context, s *cli.Session, c *client.Client, get func(context.Context, string) (T, error), name string,
) (object T, err error) {
	for range c.Servers() { // the client tries the next server after a stale response
		object, err = get(ctx, name)
		if !s.Outdated() {
			return object, err
		}
	}
	return object, cmp.Or[error](err, &cli.Error{Exit: cli.ExitUnavailable, Code: "not_ready",
		Text: "the node may have an outdated spec, so nothing was changed; use another node, or " + specFlagAdvice})
}

// EditSpec opens text in the user's editor, and passes the edited text to send. name becomes part of the temporary
// file's name.
//
// If the editor is a full-screen one and a spec is piped to the standard input, EditSpec sends the piped spec without
// starting the editor, which would interpret the spec as keystrokes. Other editors, such as "sed -i", are always run.
func EditSpec(ctx context.Context, s *cli.Session, name string, text []byte, send func([]byte, error) error) error {
	editor := cmp.Or(s.Getenv("VISUAL"), s.Getenv("EDITOR"), "vi")
	run := func(file string) error {
		c := editorCommand(ctx, editor, file)
		c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
		if err := c.Run(); err != nil {
			return fmt.Errorf("the editor %q failed: %w", editor, err)
		}
		return nil
	}
	if isScreenEditor(editor) && !s.InputIsTerminal() {
		if !output.IsTerminal(s.Err) {
			s.Warn(fmt.Sprintf("the editor %q has no terminal, so the standard input is read; in a script, %s", editor,
				specFlagAdvice))
		}
		in := bufio.NewReader(s.In)
		first, err := peekInput(ctx, in)
		switch {
		case err != nil:
			return err
		case isSpec(first):
			return send(readSpecFrom("the standard input", in))
		case len(first) > 0 || !output.IsTerminal(s.Err):
			// Feed the standard input to the editor as keystrokes. The exception is empty input with a terminal on
			// stderr, because vi then reads the keyboard through stderr.
			run = func(file string) error { return runWithKeystrokes(s, editorCommand(ctx, editor, file), editor, in) }
		}
	}
	file, err := writeTempSpec(name, text)
	if err != nil {
		return fmt.Errorf("edit the spec: %w", err)
	}
	if err := run(file); err != nil {
		_ = os.Remove(file)
		return err
	}
	if err := send(ReadSpec(s, file)); err != nil {
		return fmt.Errorf("%w\nthe edited spec is in %s: mend it there and use -f", err, file)
	}
	return os.Remove(file)
}

// IndentSpec indents a stored spec, and replaces the JSON escapes of <, > and & by those characters.
func IndentSpec(spec []byte) ([]byte, error) {
	var text bytes.Buffer
	if err := json.Indent(&text, spec, "", "  "); err != nil {
		return nil, fmt.Errorf("read the spec: %w", err)
	}
	// The first replacement leaves an escaped backslash as it is, so that \\u003c is not mistaken for \u003c.
	unescape := strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")
	return []byte(unescape.Replace(text.String())), nil
}

// isScreenEditor reports whether a command starts a full-screen editor, which reads keystrokes. A command with
// arguments does not count, because it may run a script.
func isScreenEditor(command string) bool {
	known := []string{"vi", "vim", "nvim", "nano", "pico", "editor", "sensible-editor"}
	return !strings.ContainsAny(command, " \t") && slices.Contains(known, filepath.Base(command))
}

// peekInput waits for input, and returns what has arrived without consuming it. The result is empty if there is no
// input.
func peekInput(ctx context.Context, in *bufio.Reader) ([]byte, error) {
	arrived := make(chan []byte, 1)
	go func() { // exits when input arrives; until then it may outlive peekInput
		_, _ = in.Peek(1) // an error means that there is no input
		first, _ := in.Peek(in.Buffered())
		arrived <- first
	}()
	select {
	case first := <-arrived:
		return first, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// isSpec reports whether a text begins like a spec: with an object or a comment.
func isSpec(text []byte) bool {
	text = bytes.TrimLeft(text, "\ufeff \t\r\n")
	return bytes.HasPrefix(text, []byte("{")) || bytes.HasPrefix(text, []byte("//"))
}

func editorCommand(ctx context.Context, editor, file string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", editor+` "$1"`, "sh", file)
}

// runWithKeystrokes runs a full-screen editor and feeds it keystrokes from a reader. It uses a pipe because vi exits at
// EOF on a pipe, but keeps waiting on /dev/null. The editor's output is discarded unless stderr is a terminal.
func runWithKeystrokes(s *cli.Session, c *exec.Cmd, editor string, keys io.Reader) error {
	if output.IsTerminal(s.Err) {
		c.Stdout, c.Stderr = os.Stdout, os.Stderr
	}
	pipe, err := c.StdinPipe()
	if err != nil {
		return fmt.Errorf("start the editor %q: %w", editor, err)
	}
	go func() { // may outlive this function if reading the keystrokes blocks
		_, _ = io.Copy(pipe, keys) // ignore the error: the editor may exit before it has read all keystrokes
		_ = pipe.Close()
	}()
	if c.Run() != nil {
		return fmt.Errorf("the editor %q failed without a terminal, and nothing was changed: %s", editor, specFlagAdvice)
	}
	return nil
}

// writeTempSpec writes a spec to a new file, and returns its name. The caller removes the file.
func writeTempSpec(name string, text []byte) (string, error) {
	f, err := os.CreateTemp("", name+"-*.json")
	if err != nil {
		return "", err
	}
	_, err = fmt.Fprintf(f, "%s\n", text)
	if err := errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(f.Name())
		return "", err
	}
	return f.Name(), nil
}
