//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// duckDB is a process that runs a statement over a file of events each time it receives a line.
type duckDB struct {
	cmd     *exec.Cmd
	ask     io.WriteCloser
	answers *bufio.Reader
}

// startDuckDB installs DuckDB with npm and starts a script on a file with the given events. It returns nil if the
// installation fails.
func (e *engineBench) startDuckDB(script string, text []byte) (*duckDB, error) {
	dir, err := os.MkdirTemp(e.data, "duckdb-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for DuckDB: %w", err)
	}
	events := filepath.Join(e.data, "events.ndjson")
	source, err := e.testdata("duckdb")
	if err != nil {
		return nil, err
	}
	if err := os.CopyFS(dir, os.DirFS(source)); err != nil {
		return nil, fmt.Errorf("copy the program for DuckDB: %w", err)
	}
	install := exec.CommandContext(e.ctx, "npm", "install", "--no-package-lock", "--no-audit", "--no-fund")
	install.Dir = dir
	if install.Run() != nil {
		return nil, e.ctx.Err()
	}
	if err := os.WriteFile(events, text, 0o600); err != nil {
		return nil, fmt.Errorf("write events for DuckDB: %w", err)
	}
	d := &duckDB{cmd: exec.CommandContext(e.ctx, "node", script, events)}
	d.cmd.Dir = dir
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if d.ask, err = d.cmd.StdinPipe(); err != nil {
		return nil, fmt.Errorf("start DuckDB: %w", err)
	}
	out, err := d.cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("start DuckDB: %w", err)
	}
	d.answers = bufio.NewReader(out)
	if err := d.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start DuckDB: %w", err)
	}
	_, err = d.scan() // warm up: the first scan takes longer
	return d, err
}

// scan runs the statement over eventsToScan events.
func (d *duckDB) scan() (outcome, error) { return d.run("") }

// run is scan with a line for the script.
func (d *duckDB) run(line string) (outcome, error) {
	var rows int
	var seconds float64
	if _, err := fmt.Fprintln(d.ask, line); err != nil {
		return outcome{}, fmt.Errorf("ask DuckDB: %w", err)
	}
	if _, err := fmt.Fscanln(d.answers, &rows, &seconds); err != nil {
		return outcome{}, fmt.Errorf("read the answer of DuckDB: %w", err)
	}
	return outcome{perSecond: eventsToScan / seconds}, nil
}

func (d *duckDB) stop() {
	if d != nil {
		_ = d.ask.Close()
		_ = d.cmd.Wait()
	}
}
