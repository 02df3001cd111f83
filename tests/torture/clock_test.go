package torture

import (
	"bytes"
	"debug/elf"
	little "encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"leat/internal/testenv"
)

// skewed is a process whose wall clock is off by what the test says; what it measures
// spans of time by is not, as when somebody sets the clock of a machine.
type skewed struct {
	mem *os.File
	at  int64 // of the seconds that are added
}

// wrongClock is what clock_gettime is replaced with in the memory that the kernel gives a
// process for asking the time: the system call, and for CLOCK_REALTIME seconds are added.
//
//	mov eax, 228; syscall; test edi, edi; jne end; mov rdx, [seconds]; add [rsi], rdx; end: ret
//	seconds: 8 bytes, aligned
var wrongClock = []byte{
	0xb8, 228, 0, 0, 0, 0x0f, 0x05, 0x85, 0xff, 0x75, 0x0a, 0x48, 0x8b, 0x15, 6, 0, 0, 0, 0x48, 0x01, 0x16, 0xc3, 0x90, 0x90,
	0, 0, 0, 0, 0, 0, 0, 0,
}

// skew takes the wall clock of a process over. It stands still meanwhile.
func skew(t *testing.T, n *node) *skewed {
	t.Helper()
	if runtime.GOARCH != "amd64" {
		t.Skip("SKIPPED: a clock is set wrong by instructions of amd64, which this machine does not run")
	}
	proc := fmt.Sprintf("/proc/%d", n.Cmd.Process.Pid)
	maps, err := os.ReadFile(proc + "/maps")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^([0-9a-f]+)-([0-9a-f]+) .*\[vdso\]$`).FindSubmatch(maps)
	if found == nil {
		t.Skip("SKIPPED: this kernel has no vDSO to set a clock wrong in")
	}
	from, _ := strconv.ParseInt(string(found[1]), 16, 64)
	to, _ := strconv.ParseInt(string(found[2]), 16, 64)
	mem, err := os.OpenFile(proc+"/mem", os.O_RDWR, 0)
	if errors.Is(err, os.ErrPermission) {
		t.Skip("SKIPPED: this user may not write to the memory of a process: ", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = mem.Close() })
	s := &skewed{mem: mem, at: from + gettime(t, mem, from, to)}
	for written := false; !written; {
		n.Signal(t, syscall.SIGSTOP)
		if written = stands(t, proc, from, to); written {
			s.write(t, wrongClock)
		}
		n.Signal(t, syscall.SIGCONT)
	}
	s.at += int64(len(wrongClock)) - 8
	return s
}

// gettime is where clock_gettime begins in a vDSO.
func gettime(t *testing.T, mem *os.File, from, to int64) int64 {
	t.Helper()
	image := make([]byte, to-from)
	_, err := mem.ReadAt(image, from)
	if err != nil {
		t.Fatal(err)
	}
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		t.Fatal(err)
	}
	symbols, err := file.DynamicSymbols()
	for _, s := range symbols {
		if s.Name == "__vdso_clock_gettime" && s.Size > uint64(len(wrongClock)) && s.Value%8 == 0 {
			return int64(s.Value)
		}
	}
	t.Fatal("no clock_gettime in the vDSO ", err)
	return 0
}

// stands waits until all threads of a process stand still, and tells whether none of them
// does within a range of memory.
func stands(t *testing.T, proc string, from, to int64) (outside bool) {
	t.Helper()
	testenv.Succeeds(t, "the process stands still", func() error {
		threads, err := filepath.Glob(proc + "/task/*")
		outside = true
		for _, thread := range threads {
			stat, _ := os.ReadFile(thread + "/stat")
			if _, state, _ := bytes.Cut(stat, []byte(") ")); len(state) == 0 || state[0] != 'T' {
				return fmt.Errorf("%s: %s", thread, state)
			}
			where, _ := os.ReadFile(thread + "/syscall")
			words := strings.Fields(string(where))
			if len(words) == 0 {
				return fmt.Errorf("%s: %s", thread, where)
			}
			at, _ := strconv.ParseUint(words[len(words)-1], 0, 64)
			outside = outside && (int64(at) < from || int64(at) >= to)
		}
		return err
	})
	return outside
}

func (s *skewed) write(t *testing.T, b []byte) {
	t.Helper()
	if _, err := s.mem.WriteAt(b, s.at); err != nil {
		t.Fatal(err)
	}
}

// set has the clock be off by so much.
func (s *skewed) set(t *testing.T, off time.Duration) {
	t.Helper()
	s.write(t, little.LittleEndian.AppendUint64(nil, uint64(int64(off/time.Second))))
}
