package runner

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/relation"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
	"leat/queries/stored/storedfailure"
)

// handover is the part of a Run that takes over from an earlier version, or makes way for a later one. Package change
// describes the protocol.
type handover struct {
	halt      chan struct{} // closed by askToHalt
	askToHalt func()
	halted    atomic.Bool // the job has ended, and this run commits no more epochs

	hasSuccessor     atomic.Bool
	predecessorHalts atomic.Bool
	skipsDeleted     atomic.Bool // the version has yet to replace its predecessor, and may lose records
	lastPass         atomic.Pointer[engine.Pass]
	lastCut          atomic.Pointer[moments.Cut] // see engine.Config.AtCut

	writerHalts  atomic.Bool // a halted query waits until the job has emitted all that follows from its results
	writerHalted chan struct{}
	mustMarkHalt atomic.Bool // that query also waits for Checkpoint.Halted
}

// demand is what a halting query needs from a query that reads it.
type demand int

const (
	noDemand demand = iota
	demandOutput
	demandHalt
)

func newHandover() *handover {
	halt := make(chan struct{})
	return &handover{halt: halt, askToHalt: sync.OnceFunc(func() { close(halt) }), writerHalted: make(chan struct{}, 1)}
}

// update applies the latest catalogue entry of the run's version, and the demand of the queries that it reads.
func (h *handover) update(q *catalogue.Query, d demand) {
	h.hasSuccessor.Store(q.Rebuild != nil && q.Rebuild.Handover != nil)
	h.predecessorHalts.Store(q.Handover != nil && q.Handover.Halt)
	h.skipsDeleted.Store(q.Role == catalogue.Building && q.Handover != nil && q.Handover.AllowLoss)
	h.mustMarkHalt.Store(d == demandHalt)
	if mustHalt(q, d) {
		h.askToHalt()
	}
	h.setWriterHalts(d != noDemand)
}

// setWriterHalts sets h.writerHalts, and wakes the job if it has to hurry.
func (h *handover) setWriterHalts(halts bool) {
	if !h.writerHalts.Swap(halts) && halts {
		tick.Signal(h.writerHalted)
	}
}

// configure connects a job with h.
func (h *handover) configure(c *engine.Config) {
	c.Halt, c.AtCut, c.HasSuccessor = h.halt, h.lastCut.Store, h.hasSuccessor.Load
	c.Hurry = engine.Hurry{Wanted: h.writerHalts.Load, Changed: h.writerHalted}
}

// demandsOnReaders returns the demands of the halting queries in list, by the names of their readers.
func demandsOnReaders(list []*catalogue.Query) map[string]demand {
	halting, demands := map[string]*catalogue.Handover{}, map[string]demand{}
	for _, q := range list {
		if q.IsHalting() {
			halting[q.Name] = q.Rebuild.Handover
		}
	}
	if len(halting) == 0 {
		return nil
	}
	for _, q := range list {
		for _, writer := range q.WriterNames() {
			switch h := halting[writer]; {
			case !h.Includes(q.Name):
			case h.HaltReaders:
				demands[q.Name] = demandHalt
			default:
				demands[q.Name] = max(demands[q.Name], demandOutput)
			}
		}
	}
	return demands
}

func mustHalt(q *catalogue.Query, d demand) bool {
	return q.IsHalting() || q.Paused || d == demandHalt && q.Role == catalogue.Current
}

func (h *handover) isAskedToHalt() bool { return tick.IsClosed(h.halt) }

// haltsInVain reports whether the job was asked to halt for a handover that has since been cancelled or has failed.
func (r *Run) haltsInVain(q *catalogue.Query, d demand) bool {
	return r.handover.isAskedToHalt() && !mustHalt(q, d)
}

// needsNoJobToHalt reports whether r has to halt, and another version can take over at its checkpoint.
func (r *Run) needsNoJobToHalt(saved *checkpoint.Checkpoint) bool {
	if r.handover.mustMarkHalt.Load() && !saved.Halted {
		return false
	}
	// The next version reads the firing alarms from the saved state.
	hasPattern := func(stage *plan.Query) bool { return relation.Has[relation.Pattern](stage.Rows) }
	if saved.Deferred != nil && r.query.Parsed != nil && slices.ContainsFunc(r.query.Parsed.All, hasPattern) {
		return false
	}
	isClean := !saved.IsWithinOutput() && (saved.ReadsEvenly() || r.query.Paused)
	return r.handover.isAskedToHalt() && saved.Generation > 0 && isClean && !r.query.AwaitsTakeover(saved)
}

// HasEnded reports whether the job has halted, completed or failed, so that the run commits no more epochs.
func (r *Run) HasEnded() bool {
	state, _ := r.State()
	return r.handover.halted.Load() || state != StateRunning
}

// LastPass returns how far the job has followed its predecessor; nil before it has reached it for the first time.
func (r *Run) LastPass() *engine.Pass { return r.handover.lastPass.Load() }

// HandoverChanged returns a channel that receives a value when a handover may be ready for its next step.
func (u *Runner) HandoverChanged() <-chan struct{} { return u.handedOver }

func (u *Runner) signalHandover() {
	tick.Signal(u.handedOver)
}

// waitIfHalted returns the job's error, unless the job has halted. It then blocks until r is stopped, and returns the
// cause of the stop. The sinks keep running.
func (u *Runner) waitIfHalted(r *Run, err error) error {
	if !errors.Is(err, engine.ErrHalted) {
		return err
	}
	r.monitor.JobEnded()
	r.handover.halted.Store(true)
	u.signalHandover()
	<-r.Context().Done()
	return context.Cause(r.Context())
}

// predecessorOf returns engine.Config.Predecessor for the job of r, whose checkpoint is saved. It waits until the
// predecessor has chosen where it begins, or cannot do so because it is paused or has failed.
func (u *Runner) predecessorOf(r *Run, saved *checkpoint.Checkpoint) (*engine.Predecessor, error) {
	if !r.query.AwaitsTakeover(saved) {
		return nil, nil
	}
	for {
		p, old, err := u.describePredecessor(r.query, r.handover)
		if err != nil {
			return nil, err
		}
		changed := u.docs.DocsChanged(old.Shard)
		_, version, err := checkpoint.Load(u.docs, old.Shard, old.ID)
		if err != nil || version > 0 || old.Paused || storedfailure.Exists(u.docs, old) {
			return p, err
		}
		select {
		case <-r.Context().Done():
			return nil, context.Cause(r.Context())
		case <-changed:
		case <-u.node.Clock.After(time.Second): // the query may have been paused
		}
	}
}

// describePredecessor returns the version from which v takes over, and its description for a job that reports to h.
func (u *Runner) describePredecessor(v *catalogue.Query, h *handover) (*engine.Predecessor, *catalogue.Query, error) {
	q, err := u.catalogue.Find(v.Name)
	if err != nil {
		return nil, nil, err
	}
	versions := q.Versions()
	at := slices.IndexFunc(versions, func(other *catalogue.Query) bool { return other.ID == v.ID })
	if at < 1 {
		return nil, nil, fault.New(fault.Unavailable, "not_ready", "query %q has just been changed", v.Name)
	}
	backfills, err := u.backfillsOfWriters(versions[at-1], v)
	return &engine.Predecessor{
		ID: versions[at-1].ID, OwnStart: v.Handover.OwnStart, SameTime: v.Handover.SameTime, Backfills: backfills,
		Counterparts: v.Handover.Counterparts, NewTables: v.Handover.NewTables, AllowLoss: v.Handover.AllowLoss,
		Alarms: v.Handover.Alarms, Seeds: v.Handover.Seeds,
		LastCut: func() *moments.Cut {
			if r := u.Find(versions[at-1].ID); r != nil {
				return r.handover.lastCut.Load()
			}
			return nil
		},
		FailedAtLateRow: func(generation uint64) (bool, error) {
			failed, err := storedfailure.Load(u.docs, versions[at-1], generation)
			return failed.Late, err
		},
		IsHalting: h.predecessorHalts.Load,
		Reached: func(p engine.Pass) {
			h.lastPass.Store(&p)
			u.signalHandover()
		},
	}, versions[at-1], err
}

// backfillsOfWriters returns engine.Predecessor.Backfills for a version v that takes over from old.
func (u *Runner) backfillsOfWriters(old, v *catalogue.Query) (map[string]log.Offset, error) {
	ends := map[string]log.Offset{}
	for i := range v.Reads {
		w := &v.Reads[i]
		if before, _ := old.Reads.Writer(w.Name, old.Name); before == nil || before.ID == w.ID {
			continue
		}
		q, err := u.catalogue.Find(w.Name)
		if err != nil {
			return nil, err
		}
		saved, _, err := checkpoint.Load(u.docs, q.Shard, w.ID)
		if err != nil {
			return nil, err
		}
		if saved.TookOver == nil {
			return nil, errOutdated(w.Name)
		}
		ends[w.Topic()] = saved.TookOver[output.Results]
	}
	return ends, nil
}

// awaitTakeover waits until the version of r has taken over, if it has to. Rows that the sinks of earlier versions
// refuse go to its dead letters, where they must not be mistaken for the backfill. It returns false if r is stopped.
func (u *Runner) awaitTakeover(r *Run) bool {
	if r.query.Handover == nil {
		return true
	}
	tookOver := func(c *checkpoint.Checkpoint) bool { return !r.query.AwaitsTakeover(c) }
	_, ok := u.awaitCheckpoint(r.Context(), r.query, tookOver)
	return ok
}
