//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// driver is a child process that runs a job for each line of its input, and prints the job's time in nanoseconds.
type driver struct {
	name    string // of the system that runs the jobs
	cmd     *exec.Cmd
	ask     io.WriteCloser
	answers *bufio.Scanner
}

func startDriver(name string, cmd *exec.Cmd) (*driver, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stderr = os.Stderr
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	err := errors.Join(err1, err2)
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	return &driver{name, cmd, in, bufio.NewScanner(out)}, nil
}

// startPython installs the requirements of testdata/name and starts its driver.py. If Python or the download is
// missing, it says so and returns nil.
func (s *settings) startPython(name string, args ...string) (*driver, error) {
	source, err := s.testdata(name)
	if err != nil {
		return nil, err
	}
	packages := filepath.Join(s.data, name+"-packages")
	_, err = s.runIn(source, "python3", "-m", "pip", "install", "-q", "--no-compile", "--target", packages,
		"-r", "requirements.txt")
	if err != nil {
		fmt.Fprintln(os.Stderr, name, "is missing:", err)
		return nil, s.ctx.Err()
	}
	cmd := exec.CommandContext(s.ctx, "python3", append([]string{filepath.Join(source, "driver.py")}, args...)...)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+packages)
	return startDriver(name, cmd)
}

// job returns a contestant that asks for a job over so many events.
func (d *driver) job(line string, events float64) contestant {
	return contestant{d.name, func() (outcome, error) {
		took, err := d.run(line)
		return outcome{perSecond: events / took.Seconds()}, err
	}}
}

// run asks for a job, and returns its time.
func (d *driver) run(line string) (time.Duration, error) {
	if _, err := fmt.Fprintln(d.ask, line); err != nil {
		return 0, fmt.Errorf("ask %s: %w", d.name, err)
	}
	if !d.answers.Scan() {
		return 0, errors.Join(fmt.Errorf("the driver of %s has ended", d.name), d.answers.Err())
	}
	nanoseconds, err := strconv.ParseInt(d.answers.Text(), 10, 64)
	return time.Duration(nanoseconds), err
}

func (d *driver) stop() {
	_ = d.ask.Close()
	_ = d.cmd.Wait()
}
