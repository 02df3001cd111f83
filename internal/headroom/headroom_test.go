package headroom

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const mib = 1 << 20

// TestRoom: an allocation is refused if it would get the process killed, and not for a limit that swap space extends.
func TestRoom(t *testing.T) {
	t.Parallel()
	const (
		v1, v2  = "sys/fs/cgroup/memory/leat/", "sys/fs/cgroup/leat/"
		meminfo = "proc/meminfo"
		swap    = "MemTotal: 1024000 kB\nSwapTotal: 1024000 kB\n"
	)
	bytes := func(n int) string { return fmt.Sprintln(n * mib) }
	space := map[string]string{"proc/self/limits": "Max address space  " + bytes(2000)}
	for _, c := range []struct {
		name  string
		files map[string]string
		used  usage // in MiB, like most
		most  int64
		of    string
	}{
		{"the machine", nil, usage{memory: 400}, 500, "memory"},
		{"with swap", map[string]string{meminfo: swap}, usage{memory: 400}, 1400, "memory"},
		{"version 1", map[string]string{v1 + "memory.limit_in_bytes": bytes(500)}, usage{memory: 400}, 43, "memory"},
		{"version 1 with swap", map[string]string{meminfo: swap, v1 + "memory.limit_in_bytes": bytes(500),
			v1 + "memory.memsw.limit_in_bytes": bytes(600)}, usage{memory: 400}, 138, "memory"},
		{"version 2", map[string]string{v2 + "memory.max": bytes(500)}, usage{memory: 400}, 43, "memory"},
		{"version 2 with swap", map[string]string{meminfo: swap, v2 + "memory.max": bytes(500),
			v2 + "memory.swap.max": "max\n"}, usage{memory: 400}, 950, "memory"},
		{"version 2 without swap", map[string]string{meminfo: swap, v2 + "memory.max": bytes(500),
			v2 + "memory.swap.max": "0\n"}, usage{memory: 400}, 43, "memory"},
		{"a small group", map[string]string{v2 + "memory.max": bytes(300)}, usage{memory: 200}, 53, "memory"},
		{"a very small group", map[string]string{v2 + "memory.max": bytes(200)}, usage{memory: 100}, 65, "memory"},
		{"whole arenas of address space", space, usage{space: 1800, idle: 80}, 144, "address space"},
		{"room for other goroutines", space, usage{space: 1800}, 64, "address space"},
		{"free pages", space, usage{space: 1990, idle: 400}, 336, "address space"},
	} {
		root := fstest.MapFS{meminfo: {Data: []byte("MemTotal: 1024000 kB\n")},
			"proc/self/cgroup": {Data: []byte("4:memory:/leat\n0::/leat\n")}}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		l, used := readLimits(root), usage{c.used.memory * mib, c.used.space * mib, c.used.idle * mib}
		if err := l.check(used, c.most*mib, slackPercent); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if err := l.check(used, (c.most+1)*mib, slackPercent); err == nil || !strings.Contains(err.Error(), c.of) {
			t.Errorf("%s: more than %d MiB give %v", c.name, c.most, err)
		}
	}
	if err := readLimits(fstest.MapFS{}).check(usage{}, 1<<50, slackPercent); err != nil {
		t.Errorf("without known limits: %v", err)
	}
}

func TestLargeSlices(t *testing.T) {
	t.Parallel()
	large := append(Make[byte](Step), make([]byte, Step-1)...)
	large = append(large, 7)
	if grown := Grow(large, 1); cap(grown) <= Step || !slices.Equal(grown, large) || !slices.Equal(Clone(large), large) {
		t.Error("the contents have changed")
	}
	for name, allocate := range map[string]func(){
		"Make": func() { Make[uint64](1 << 43) },
		"Grow": func() { Grow(large, 1<<46) },
	} {
		func() {
			defer func() {
				if cause := recover(); !IsShortage(cause) {
					t.Errorf("%s of 64 TiB ends with %v", name, cause)
				}
			}()
			allocate()
		}()
	}
}

// TestRecover: only a shortage becomes an error.
func TestRecover(t *testing.T) {
	t.Parallel()
	run := func(cause any) (continued any, err error) {
		defer func() { continued = recover() }()
		defer Recover(&err, func(shortage error) error { return fmt.Errorf("explained: %w", shortage) })
		if cause != nil {
			panic(cause)
		}
		return nil, io.EOF
	}
	shortage := &Shortage{}
	for _, c := range []struct {
		cause, continued any
		err              error
	}{{nil, nil, io.EOF}, {shortage, nil, shortage}, {"a defect", "a defect", nil}} {
		if continued, err := run(c.cause); continued != c.continued || !errors.Is(err, c.err) {
			t.Errorf("after a panic with %v: the error is %v, and the panic %v", c.cause, err, continued)
		}
	}
}
