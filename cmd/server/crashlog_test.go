package server

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"leat/log"
)

type processWithRoot struct {
	Process
	root fs.FS
}

func (p processWithRoot) Root() fs.FS { return p.root }

// TestCrashLog: the end of a process counts as a crash only with evidence, and only once.
func TestCrashLog(t *testing.T) {
	t.Parallel()
	const stack = "\n\ngoroutine 7 [running]:\nmain.f()\n"
	thrownIn := func(function string) string {
		return "\nruntime stack:\nruntime.throw({0x1, 0x2})\n\truntime/panic.go:1\nruntime." + function + "()" + stack
	}
	for _, c := range []struct {
		name       string
		output     string
		kills      int
		usedKiB    []int // of 1000, at each check
		list, want string
	}{
		{name: "kill -9", usedKiB: []int{500}},
		{name: "kill -QUIT", output: "SIGQUIT: quit" + stack},
		{name: "damaged output", output: "\x00\xff"},
		{name: "damaged list", list: `{"ids":["7"`, kills: 1},
		{name: "shortage that has passed", usedKiB: []int{900, 500}},
		{name: "reboot", kills: -2},
		{name: "panic", output: "panic: boom" + stack, want: "panic"},
		{name: "failed allocation", output: "\nruntime stack:\nruntime.throw()\nruntime.sysMapOS()" + stack, want: "ran out"},
		{name: "no memory for a large slice", output: thrownIn("(*mcache).allocLarge"), want: "ran out"},
		{name: "no memory for a stack", output: thrownIn("stackpoolalloc"), want: "ran out"},
		{name: "no memory for the tables of the heap", output: thrownIn("(*mheap).sysAlloc"), want: "ran out"},
		{name: "no memory for the collector", output: thrownIn("newArenaMayUnlock"), want: "ran out"},
		{name: "another fatal error", output: thrownIn("badPointer"), want: "fatal error"},
		{name: "OOM killer", kills: 1, want: "control group"},
		{name: "another killer", usedKiB: []int{500, 900}, want: "short of memory"},
	} {
		dir, logger, root := t.TempDir(), slog.New(slog.DiscardHandler), fstest.MapFS{}
		machine := Machine{FS: log.OS(), Process: processWithRoot{root: root}}
		set := func(name, format string, n int) { root[name] = &fstest.MapFile{Data: fmt.Appendf(nil, format, n)} }
		write := func(name, text string) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		set("proc/vmstat", "pgfault 9\noom_kill %d\n", 2)
		l := openCrashLog(dir, machine, logger)
		l.Set([]string{"7", "3"})
		for _, used := range c.usedKiB {
			set("proc/self/status", "RssAnon:\t %d kB\n", used)
			l.checkMemory(1000 << 10)
		}
		write(crashOutputFile, c.output)
		if c.list != "" {
			write(catchingUpFile, c.list)
		}
		set("proc/vmstat", "oom_kill %d\n", 2+c.kills)

		next := openCrashLog(dir, machine, logger)
		cause, ids := next.Crash()
		if c.want == "" && ids != nil || c.want != "" && !(strings.Contains(cause, c.want) && slices.Equal(ids, []string{"7", "3"})) {
			t.Errorf("%s: %q with %v", c.name, cause, ids)
		}
		next.Set([]string{"7"})
		if cause, ids := openCrashLog(dir, machine, logger).Crash(); ids != nil {
			t.Errorf("%s: the kill -9 after it counts as %q", c.name, cause)
		}
	}
}
