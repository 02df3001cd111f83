package disk

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"leat/internal/tick"
	"leat/log"
)

const (
	// HangsAfter is how long an operation may take before the disk counts as hanging.
	HangsAfter = 10 * time.Second
	// slowestRate, in bytes per second, gives an operation more time for the data that it has to write. mostExtraTime
	// limits that.
	slowestRate   = 4 << 20
	mostExtraTime = 50 * time.Second
	checkEvery    = 500 * time.Millisecond
	// probeEvery is the interval at which an idle disk is probed.
	probeEvery = 3 * time.Second
)

// Hang describes an operation that has not returned in time.
type Hang struct {
	Op, File string
	Since    time.Time
}

// Watchdog notices file operations that do not return. The zero value is ready for use. It is safe for concurrent use.
//
// It measures time by counting its own checks, so a process that was frozen or starved does not blame the disk.
type Watchdog struct {
	hang  atomic.Pointer[Hang]
	syncs atomic.Uint64 // completed

	mu      sync.Mutex  // never held during an operation
	pending []operation // by slot; a free slot has the zero value
}

// operation is a file operation in progress.
type operation struct {
	op, file   string
	age, limit time.Duration
}

// Hang returns the operation because of which the disk counts as hanging, or nil. It never blocks.
func (w *Watchdog) Hang() *Hang { return w.hang.Load() }

// Begin records the start of an operation that writes up to a number of bytes. Pass the result to End.
func (w *Watchdog) Begin(op, file string, bytes int64) (slot int) {
	extra := min(time.Duration(bytes/slowestRate)*time.Second, mostExtraTime)
	w.mu.Lock()
	defer w.mu.Unlock()
	if slot = slices.IndexFunc(w.pending, func(o operation) bool { return o.limit == 0 }); slot < 0 {
		slot = len(w.pending)
		w.pending = append(w.pending, operation{})
	}
	w.pending[slot] = operation{op: op, file: file, limit: HangsAfter + extra}
	return slot
}

// End records that an operation has returned.
func (w *Watchdog) End(slot int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending[slot] = operation{}
}

// Run checks the operations in progress until ctx ends.
func (w *Watchdog) Run(ctx context.Context, logger *slog.Logger) {
	for range tick.Every(ctx, checkEvery) {
		overdue, slow := w.check()
		switch was := w.Hang(); {
		case was == nil && overdue != nil:
			w.hang.Store(overdue) // first, because the log may be on the same disk
			logger.Error("the disk does not respond: this node serves nothing until it does",
				"operation", overdue.Op, "file", overdue.File)
		case was != nil && !slow:
			w.hang.Store(nil)
			logger.Info("the disk responds again", "after", time.Since(was.Since).Round(time.Second))
		}
	}
}

// check ages the operations in progress, and returns one that is overdue. slow reports whether any has used a quarter
// of its time, in which case a hang has not ended yet.
func (w *Watchdog) check() (overdue *Hang, slow bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.pending {
		o := &w.pending[i]
		if o.limit == 0 {
			continue
		}
		o.age += checkEvery
		slow = slow || o.age > o.limit/4
		if o.age > o.limit {
			overdue = &Hang{Op: o.op, File: o.file, Since: time.Now().Add(-o.age)}
		}
	}
	return overdue, slow
}

// Probe overwrites and syncs the first byte of an existing file whenever nothing else has been synced for a while,
// until ctx ends. Without that, an idle node would not notice a hang.
func (w *Watchdog) Probe(ctx context.Context, files log.FS, name string, logger *slog.Logger) {
	seen, failing := w.syncs.Load(), false
	for range tick.Every(ctx, probeEvery) {
		if w.syncs.Load() == seen {
			err := w.probe(files, name)
			if err != nil && !failing {
				logger.Warn("a test write to the disk has failed", "error", err)
			}
			failing = err != nil
		}
		seen = w.syncs.Load()
	}
}

func (w *Watchdog) probe(files log.FS, name string) error {
	defer w.End(w.Begin("test write", name, 0))
	file, err := files.Open(name)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt([]byte{'\n'}, 0); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
