//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"leat/client"
)

const startTime = 60 * time.Second

// server is a child process that listens on an address.
type server struct {
	cmd     *exec.Cmd
	address string         // host:port
	client  *client.Client // client of a node, for calls that are not measured
	log     *bytes.Buffer
}

// startNoop starts this program as a child with -serve-noop, see serveNoop.
func startNoop(ctx context.Context) (*server, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the program: %w", err)
	}
	return start(ctx, "", self, "-serve-noop")
}

// build compiles the node into dir.
func build(ctx context.Context, dir string) (string, error) {
	path := filepath.Join(dir, "leat")
	cmd := exec.CommandContext(ctx, "go", "build", "-o", path, "leat/cmd/leat")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build leat: %w: %s", err, out)
	}
	return path, nil
}

// startLeat starts a node, perhaps with further flags, and returns once it is ready.
func startLeat(ctx context.Context, binary, dir string, flags ...string) (*server, error) {
	args := append([]string{"serve", "--port", "0", "--data-dir", dir}, flags...)
	return start(ctx, "leat ready http://", binary, args...)
}

// startOnOneCore starts a node that is bound to one processor.
func (e *engineBench) startOnOneCore() (s *server, err error) {
	err = onCore(0, func() error {
		s, err = startLeat(e.ctx, e.binary, e.data+"/one-core")
		return err
	})
	return s, err
}

// affinity is a set of processors in the kernel's format.
type affinity [128]uint64

// onCore binds the thread to one of its processors, counted from 0, while f runs. Processes that f starts stay bound
// to it.
func onCore(index int, f func() error) (err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, one affinity
	if err := all.call(syscall.SYS_SCHED_GETAFFINITY); err != nil {
		return fmt.Errorf("read the processors of a thread: %w", err)
	}
	for bit := range 64 * len(all) {
		if mask := all[bit/64] & (1 << (bit % 64)); mask != 0 {
			if index == 0 {
				one[bit/64] = mask
			}
			index--
		}
	}
	if err := one.call(syscall.SYS_SCHED_SETAFFINITY); err != nil {
		return fmt.Errorf("bind a thread to a processor: %w", err)
	}
	defer func() { err = errors.Join(err, all.call(syscall.SYS_SCHED_SETAFFINITY)) }()
	return f()
}

// call makes a system call that reads or sets the affinity of this thread.
func (a *affinity) call(number uintptr) error {
	_, _, e := syscall.Syscall(number, 0, unsafe.Sizeof(*a), uintptr(unsafe.Pointer(a)))
	if e != 0 {
		return e
	}
	return nil
}

// start starts a program and waits for its first line of output, which is the prefix followed by its address. The child
// dies with this process.
func start(ctx context.Context, prefix, binary string, args ...string) (*server, error) {
	s := &server{cmd: exec.CommandContext(ctx, binary, args...), log: new(bytes.Buffer)}
	s.cmd.Stderr = s.log
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := s.cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", binary, err)
	}
	if err := s.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", binary, err)
	}
	timer := time.AfterFunc(startTime, func() { _ = s.cmd.Process.Kill() })
	line, err := bufio.NewReader(out).ReadString('\n')
	timer.Stop()
	address, found := strings.CutPrefix(strings.TrimSpace(line), prefix)
	if err != nil || !found {
		s.kill()
		return nil, fmt.Errorf("start %s: it said %q: %w: %s", binary, line, err, clip(s.log.Bytes()))
	}
	s.address = address
	go func() { _, _ = io.Copy(io.Discard, out) }()
	s.client, err = client.New(client.Options{Servers: []string{address}, Retry: -1})
	return s, err
}

// startRedis starts Redis with a sync before each answer. It returns nil if Redis is not installed.
func startRedis(ctx context.Context, dir string) (*server, error) {
	binary, err := exec.LookPath("redis-server")
	if err != nil {
		return nil, nil
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	return startAt(ctx, port, binary, "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir,
		"--appendonly", "yes", "--appendfsync", "always", "--save", "", "--daemonize", "no")
}

// startAt starts a program and returns once it accepts connections on a port of the loopback interface. The child dies
// with this process.
func startAt(ctx context.Context, port int, binary string, args ...string) (*server, error) {
	s := &server{log: new(bytes.Buffer), address: "127.0.0.1:" + strconv.Itoa(port)}
	s.cmd = exec.CommandContext(ctx, binary, args...)
	s.cmd.Stderr, s.cmd.Stdout = s.log, s.log
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := s.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", binary, err)
	}
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		c, err := net.Dial("tcp", s.address)
		if err == nil {
			return s, c.Close()
		}
		if time.Since(began) > startTime {
			s.kill()
			return nil, fmt.Errorf("start %s: %w: %s", binary, err, clip(s.log.Bytes()))
		}
	}
}

// killAll kills all processes before it waits for any of them.
func killAll(all []*server) {
	for _, s := range all {
		if s != nil {
			_ = s.cmd.Process.Kill()
		}
	}
	for _, s := range all {
		if s != nil {
			s.kill()
		}
	}
}

func freePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, fmt.Errorf("find a free port: %w", err)
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
}

// freePorts returns the first of n successive free ports. They are below those that Linux gives to clients.
func freePorts(n int) (first int, err error) {
	const lowest, highest = 24_000, 28_000
	first = lowest + os.Getpid()%1000 // keeps concurrent runs apart
	for port := first; port < highest; port++ {
		l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err != nil || l.Close() != nil {
			first = port + 1
		} else if port == first+n-1 {
			return first, nil
		}
	}
	return 0, fmt.Errorf("there are no %d successive free ports", n)
}

// kill sends SIGKILL to the process and waits for it.
func (s *server) kill() {
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait() // the error only says that the process was killed
}

// stop lets the process end by itself, and waits for it.
func (s *server) stop() {
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	_ = s.cmd.Wait() // a node that has not stopped cleanly only takes longer to start
}

// cpu returns the processor time that the process has used. It reads the clock of the process, because /proc counts in
// steps of 10 ms, which is too coarse for a short run or a node that mostly waits.
func (s *server) cpu() (time.Duration, error) {
	const scheduled = 2 // CPUCLOCK_SCHED; the id of the clock is built as in clock_getcpuclockid(3)
	clock := ^s.cmd.Process.Pid<<3 | scheduled
	var used unix.Timespec
	if err := unix.ClockGettime(int32(clock), &used); err != nil {
		return 0, fmt.Errorf("read processor time: %w", err)
	}
	return time.Duration(used.Nano()), nil
}

// residentBytes returns the resident memory of the process.
func (s *server) residentBytes() (int64, error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(s.cmd.Process.Pid) + "/statm")
	if err != nil {
		return 0, fmt.Errorf("read memory: %w", err)
	}
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0, errors.New("read memory: /proc has another form")
	}
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize()), err
}

// peakBytes returns the highest resident memory that the process has had.
func (s *server) peakBytes() (int64, error) {
	kibibytes, err := s.figure("status", "VmHWM")
	return kibibytes << 10, err
}

// writtenBytes returns the bytes that the process has written to files, in whole pages. It is 0 for files in memory.
func (s *server) writtenBytes() (int64, error) { return s.figure("io", "write_bytes") }

// readBytes returns the bytes that the process has read from files and sockets.
func (s *server) readBytes() (int64, error) { return s.figure("io", "rchar") }

// figure returns a number from a file of the process in /proc.
func (s *server) figure(file, name string) (n int64, err error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(s.cmd.Process.Pid) + "/" + file)
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+name+":")
	if err == nil {
		_, err = fmt.Sscan(rest, &n)
	}
	if err != nil {
		return 0, fmt.Errorf("read %s of a process: %w", name, err)
	}
	return n, nil
}
