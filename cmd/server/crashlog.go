package server

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"leat/internal/headroom"
	"leat/internal/tick"
	"leat/log/streamfs"
	"leat/queries/node/localstore"
)

// The files of a crashLog in the data directory. They only have to outlast the process, not the machine, so they are
// not synced. A missing or damaged one means that there was no crash.
const (
	catchingUpFile  = "catching-up.json" // see catchingUp; absent while no query is catching up
	crashOutputFile = "crash.txt"        // what the Go runtime prints when it ends the process; empty until then
)

// catchingUp is the content of catchingUpFile.
type catchingUp struct {
	IDs []string `json:"ids"`
	// OOMKills is how many processes the kernel had killed for lack of memory when the file was written.
	OOMKills int64 `json:"oom_kills"`
	// Short means that the process was using nearly all of its memory.
	Short bool `json:"short_of_memory,omitempty"`
}

const (
	shortPercent = 80 // of the available memory
	memoryPoll   = 100 * time.Millisecond
)

// crashLog implements runner.CrashLog. A process that the kernel kills for lack of memory gets the same signal as one
// that an operator kills. So the end of a process counts as a crash only if there is evidence: output of the runtime,
// a kill in the counter of the kernel, or a shortage of memory just before.
type crashLog struct {
	dir     string
	files   streamfs.FS
	process Process
	logger  *slog.Logger
	cause   string   // how the previous process crashed; "" if it did not
	ids     []string // its list, if it crashed
	// inLocalStore means that it ended with a panic in the background work of a local store, which cannot be recovered.
	inLocalStore bool

	mu     sync.Mutex
	now    catchingUp
	failed bool // the last write
}

// openCrashLog reads what the previous process has left in a data directory, which the caller must have locked.
func openCrashLog(dir string, machine Machine, logger *slog.Logger) *crashLog {
	l := &crashLog{dir: dir, files: streamfs.FS{FS: machine.FS}, process: machine.Process, logger: logger}
	var before catchingUp
	text, err := l.files.ReadFile(filepath.Join(dir, catchingUpFile), math.MaxInt64)
	if err != nil || json.Unmarshal(text, &before) != nil {
		before = catchingUp{}
	}
	head, _ := l.files.ReadFile(filepath.Join(dir, crashOutputFile), 4<<10)
	output := strings.TrimSpace(string(head))
	switch l.cause = causeIn(output); {
	case l.cause != "":
	case headroom.Kills(l.process.Root()) > before.OOMKills:
		l.cause = "was killed when the machine or its control group ran out of memory"
	case before.Short:
		l.cause = "was killed while it was short of memory"
	}
	if l.cause != "" {
		l.ids = before.IDs
	}
	l.inLocalStore = localstore.HasPanicked(output)
	l.Set(nil)
	if err := l.files.WriteFile(filepath.Join(dir, crashOutputFile), nil); err != nil {
		logger.Warn("crashes of the node cannot be recorded", "error", err)
	}
	return l
}

// failedAllocation matches the stack of a fatal error in a function with which the runtime gets memory: for the heap,
// for stacks, or for its own tables. The message of the error is printed only to the standard error.
var failedAllocation = regexp.MustCompile(`runtime\.throw\(.*\n(\t.*\n)?runtime\.(sysMap|sysUsed|persistentalloc|` +
	`stack(pool)?alloc|getempty|recordspan|newArenaMayUnlock|\(\*mcache\)\.(alloc|refill)|\(\*mheap\)\.sysAlloc|` +
	`\(\*pageAlloc\)\.grow)`)

// causeIn describes the crash whose output begins with text. It returns "" if there is none.
func causeIn(text string) string {
	has := func(part string) bool { return strings.Contains(text, part) }
	switch {
	case !has("goroutine ") && !has("runtime stack:"):
		return ""
	case strings.HasPrefix(text, "SIGQUIT"), strings.HasPrefix(text, "SIGABRT"):
		return "" // these signals are how operators ask for the stacks
	case has("out of memory"), failedAllocation.MatchString(text):
		return "ran out of memory"
	}
	return "ended with a panic or a fatal error, which is in its log"
}

// Crash implements runner.CrashLog.
func (l *crashLog) Crash() (cause string, ids []string) { return l.cause, l.ids }

// Set implements runner.CrashLog.
func (l *crashLog) Set(ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now.IDs = ids
	l.write()
}

// write stores the list. If it cannot, queries run unguarded, which is better than not at all.
func (l *crashLog) write() {
	name := filepath.Join(l.dir, catchingUpFile)
	var err error
	if len(l.now.IDs) > 0 {
		l.now.OOMKills = headroom.Kills(l.process.Root())
		text, _ := json.Marshal(l.now) // cannot fail
		if err = l.files.WriteFile(name+".part", text); err == nil {
			err = l.files.Rename(name+".part", name)
		}
	}
	if len(l.now.IDs) == 0 || err != nil { // an outdated list could blame the wrong queries
		if gone := l.files.Remove(name); !errors.Is(gone, fs.ErrNotExist) {
			err = errors.Join(err, gone)
		}
	}
	if err != nil && !l.failed {
		l.logger.Warn("the queries that are catching up cannot be recorded", "error", err)
	}
	l.failed = err != nil
}

// run collects the evidence of a crash until ctx ends.
func (l *crashLog) run(ctx context.Context) error {
	if err := l.process.SetCrashOutput(filepath.Join(l.dir, crashOutputFile)); err != nil {
		l.logger.Warn("crashes of the node cannot be recorded", "error", err)
	}
	defer func() { _ = l.process.SetCrashOutput("") }() // cannot fail without a file
	available := headroom.Available(l.process.Root())
	for range tick.Every(ctx, memoryPoll) {
		l.checkMemory(available)
	}
	return nil
}

// checkMemory records whether memory is short. That is the only evidence of killers that the kernel does not count,
// such as systemd-oomd.
func (l *crashLog) checkMemory(available int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	short := len(l.now.IDs) > 0 && available > 0 && headroom.Resident(l.process.Root()) > available/100*shortPercent
	if short != l.now.Short {
		l.now.Short = short
		l.write()
	}
}
