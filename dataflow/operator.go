package dataflow

import (
	"errors"
	"fmt"
	"slices"

	"leat/dataflow/keyed"
)

// ErrFull is returned by Emitter.Emit if the output of the epoch has no room for the batch. None
// of its rows has been taken. The operator returns the error, or emits fewer rows after the epoch
// has been committed.
var ErrFull = errors.New("the output of the epoch is full")

// ErrManyRows is returned by an operator that would make more than Batch.MaxRows rows of a source batch. The operator
// has emitted nothing, and is called again with fewer records.
var ErrManyRows = fmt.Errorf("a batch of too many rows: %w", ErrFull)

// ErrInterrupted is returned for the batch of a source after the operator has failed in the middle of another source's
// batch, for example because the disk could not be read. The error of that source is the cause.
var ErrInterrupted = errors.New("the operator has failed for another partition")

// Operator transforms batches.
//
// Process may be called concurrently for batches of different sources, but not of the same source (see Batch.Source;
// after an exchange, all batches belong to one source). So everything that Process writes to is kept per source. No
// other method is called at the same time as another, except those of a Receiver.
//
// Process may shrink b.Selected, add columns, and emit b or another batch. It must not keep any
// part of b. Every row that it removes from a source batch must be counted by exactly one of
// Filtered, Late, Dead and Used, so that no row is lost unnoticed.
type Operator interface {
	Process(input int, b *Batch, out Emitter) error
}

// Emitter takes the output of an operator. An emitted batch must be valid until the call of
// Process or OnWatermark that emits it returns.
type Emitter interface {
	// Emit passes the selected rows to the next operators. After ErrFull, none of them has been
	// taken.
	Emit(b *Batch) error
	// Filtered counts source rows that the operator dropped on purpose: by a condition, as duplicates, as empty records
	// or for lack of a match.
	Filtered(rows int)
	// Used counts source rows that had an effect.
	Used(rows int)
	// Unnested counts the additional rows of records that were expanded to more than one row.
	Unnested(rows int)
	// Waiting adds to the number of source rows that the operator holds back undecided. A negative number takes away
	// rows that it has decided on. Undecided rows count as used.
	Waiting(rows int)
	// LateWindows counts the closed windows of rows that were still added to at least one open window.
	LateWindows(windows int64)
	// Late sends a row of a source batch to the late log.
	Late(b *Batch, row int, start, end Time)
	// Dead sends a row to the dead-letter log: a source row or, if b.Source is -1, a grouped row.
	Dead(b *Batch, row int, reason string)
	// Full reports whether the operator should stop emitting until the epoch has been committed.
	Full() bool
}

// TryEmit emits a batch if the output has room for it. Otherwise fewer is the number of rows to try next. 0 means that
// there is not even room for one row until the epoch has been committed.
func TryEmit(out Emitter, b *Batch) (sent bool, fewer int, err error) {
	rows := b.Rows
	if err := out.Emit(b); !errors.Is(err, ErrFull) {
		return err == nil, 0, err
	}
	return false, rows / 2, nil
}

// WatermarkHandler is an Operator that acts on watermarks.
type WatermarkHandler interface {
	// OnWatermark emits, in order, the results that are final at watermark w. It returns done = false as long as more
	// of them are left. The job may then commit an epoch, and calls it again with the same or a later watermark before
	// the next batch. After each return the state covers exactly what has been emitted.
	OnWatermark(w Time, out Emitter) (done bool, err error)
}

// ChangeHandler is an Operator that emits preliminary results.
type ChangeHandler interface {
	// OnChanges emits the current rows of the groups that have changed since the last call. It returns done = false as
	// long as more of them are left. The job may then commit an epoch, and calls it again before the next batch or
	// watermark.
	OnChanges(out Emitter) (done bool, err error)
}

// Queuer is a ChangeHandler that queues the rows which it gets, and whose memory grows with that queue.
type Queuer interface {
	ChangeHandler
	// Backlogged reports whether the queue is long. The graph then calls OnChanges until it no longer is, before it lets
	// earlier operators emit more. It does that at the end of a bounded run too.
	Backlogged() bool
}

// Holder is an Operator that holds rows back: after it has acted on a watermark, it may still emit
// rows with earlier event times.
type Holder interface {
	// Behind returns the watermark of its output after it has acted on w. It never falls while w
	// rises.
	Behind(w Time) Time
}

// Stateful is an Operator whose state outlives an epoch, and is in memory unless it is a Spiller. It is for state that
// watermarks release, such as windows. State that grows with the number of keys belongs in the keyed store, see Keyed.
type Stateful interface {
	// Snapshot writes the entries that have changed since the last Snapshot. It writes each key at most once.
	Snapshot(w *StateWriter)
	// BeginRewrite starts a pass in which all entries are written again, and abandons an earlier pass. It is called
	// directly after a snapshot.
	BeginRewrite()
	// Rewrite continues the pass while w.More allows it, and reports whether the pass is complete. It is called directly
	// after each snapshot until the passes of all operators are. The operator can then be restored from what has been
	// written since BeginRewrite, with or without the entries before that.
	Rewrite(w *StateWriter) (done bool)
	// Restore applies an entry. Entries come in the order in which they were written.
	Restore(e StateEntry) error
	// StateBytes is the memory that the state takes. It depends only on what the state contains, so a restored operator
	// reports the same number once it has acted on the same watermark. Spare capacity and garbage do not count; the
	// operator keeps them within a small multiple of the state.
	StateBytes() int64
	// ChangedBytes is roughly how much the next incremental Snapshot will write.
	ChangedBytes() int64
}

// Withholder is an Operator that drops grouped rows, as "having" does.
type Withholder interface {
	// Withheld returns how many it has dropped since the last call.
	Withheld() int
}

// Warner is an Operator that has warnings about records that it has used.
type Warner interface {
	// Warnings returns all that it has had since it was made.
	Warnings() []string
}

// Lacker is an Operator whose rows may be incomplete until a further record comes.
type Lacker interface {
	// Lacks returns why they are, or nil. A job that has caught up does not commit them.
	Lacks() error
}

// Sharer is an Operator whose sources may share state. If so, its graph processes one batch at a time, because several
// processors that write to the same memory are slower than a single one.
type Sharer interface {
	Shares() bool
}

// Sink takes the output of a graph. It is called by one goroutine at a time.
type Sink interface {
	// Rows takes the output rows: b.Values of b.Selected. After ErrFull it has taken none.
	Rows(b *Batch) error
	// The other methods are as in Emitter. Dead also gets the name of the operator.
	Filtered(rows int)
	Used(rows int)
	Unnested(rows int)
	Waiting(rows int)
	LateWindows(windows int64)
	Late(b *Batch, row int, start, end Time)
	Dead(b *Batch, row int, operator, reason string)
	Full() bool

	// Enter begins the work of a step of the plan, and returns the step that was worked on before.
	Enter(step int) (before int)
	// Passed counts rows that went from one step to another. Step 0 is all that is outside the graph.
	Passed(from, to, rows int)
	// Unmatched adds to the counts of a step, see AddUnmatched.
	Unmatched(step int, rows [2]int64)
}

// capabilities are the optional interfaces that an operator implements.
type capabilities struct {
	timers WatermarkHandler
	holder Holder
	state  Stateful
	change ChangeHandler
	queue  Queuer
	drops  Withholder
	keyed  Keyed
	cache  Cacher

	spiller     Spiller
	spillSpaces []*keyed.Space
	spaces      []*keyed.Space // of keyed, followed by spillSpaces

	// receiver gets rows through the exchange, if the node has several owners.
	receiver Receiver
	// restorer is set for Stateful and Keyed operators.
	restorer interface{ Restore(e StateEntry) error }
}

func capabilitiesOf(op Operator) capabilities {
	var c capabilities
	c.timers, _ = op.(WatermarkHandler)
	c.holder, _ = op.(Holder)
	c.state, _ = op.(Stateful)
	c.change, _ = op.(ChangeHandler)
	c.queue, _ = op.(Queuer)
	c.drops, _ = op.(Withholder)
	c.cache, _ = op.(Cacher)
	c.receiver, _ = op.(Receiver)
	if c.state != nil {
		c.restorer = c.state
	}
	if k, ok := op.(Keyed); ok && len(k.Spaces()) > 0 {
		c.keyed, c.spaces, c.restorer = k, k.Spaces(), k
	}
	if s, ok := op.(Spiller); ok && len(s.SpillSpaces()) > 0 {
		c.spiller, c.spillSpaces = s, s.SpillSpaces()
		c.spaces = slices.Concat(c.spaces, c.spillSpaces)
	}
	return c
}
