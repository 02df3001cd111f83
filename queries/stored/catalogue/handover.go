package catalogue

import (
	"math"
	"slices"

	"leat/internal/howto"
	"leat/log"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/stored/checkpoint"
)

// Handover says how a version takes over from its predecessor, which is the version before it in the same shard. See
// package change for the protocol. It is immutable.
type Handover struct {
	// These six are passed on in engine.Predecessor.
	OwnStart     []string       `json:"own_start,omitempty"`
	Counterparts []int          `json:"counterparts,omitempty"`
	NewTables    bool           `json:"new_tables,omitempty"`
	SameTime     bool           `json:"same_time,omitempty"`
	Alarms       map[string]int `json:"alarms,omitempty"`
	Seeds        plan.Seeds     `json:"seeds,omitempty"` // only in a cluster with feature.Seeds
	// Readers means that the queries which depend on the predecessor get handovers too, apart from those named in Except.
	// They have to read all of its results before it is replaced.
	Readers bool     `json:"readers,omitempty"`
	Except  []string `json:"except,omitempty"`
	// SeedsReaders means that the handovers of those queries may have Seeds.
	SeedsReaders bool `json:"seeds_readers,omitempty"`
	// Upgrades means that the version has the spec of its predecessor, and so have the queries that it reads. Only an
	// upgrade of the program has caused it.
	Upgrades bool `json:"upgrades,omitempty"`
	// Halt means that the predecessor has to read no more records.
	Halt bool `json:"halt,omitempty"`
	// HaltReaders means that the readers which get handovers have to halt too. It implies Halt.
	HaltReaders bool `json:"halt_readers,omitempty"`
	// AllowLoss lets the version take over although it lacks records that the predecessor has used, or the predecessor
	// has stopped in the middle of its output.
	AllowLoss bool `json:"allow_loss,omitempty"`
	// Difference is nil if the rows of both versions are final, or if the cluster lacked feature.Changes.
	Difference *Difference `json:"difference,omitempty"`
	// PausedAt is Entry.Resumes of a query that was paused when the handover was requested.
	PausedAt *uint64 `json:"paused_at,omitempty"`
	// Warnings describe the records that only one of the two versions has left out. They are set at the replacement.
	Warnings []string `json:"warnings,omitempty"`
}

// Includes reports whether a dependent query gets a handover too. h may be nil.
func (h *Handover) Includes(dependent string) bool {
	return h != nil && h.Readers && !slices.Contains(h.Except, dependent)
}

// IsHalting reports whether the job of the current version has to halt, so that the next one can take over.
func (q *Query) IsHalting() bool {
	return q.Rebuild != nil && q.Rebuild.Handover != nil && q.Rebuild.Handover.Halt
}

// RunsWhilePaused reports whether a version of a paused query has a job, which ends when it has taken over. That is so
// during the pause in which the handover was requested.
func (q *Query) RunsWhilePaused() bool {
	h := q.Handover
	return q.Paused && h != nil && h.PausedAt != nil && *h.PausedAt == q.Resumes && (q.Crashes == nil || !q.Crashes.Paused)
}

// AwaitsTakeover reports whether a version with this checkpoint has yet to take over.
func (q *Query) AwaitsTakeover(saved *checkpoint.Checkpoint) bool {
	return q.Handover != nil && saved.TookOver == nil && saved.Ends == nil
}

// BackfillEnd returns the offset in a log of a version before which its rows repeat the work of its predecessor.
func (q *Query) BackfillEnd(saved *checkpoint.Checkpoint, of output.Log) log.Offset {
	switch {
	case q.Handover == nil:
		return 0
	case saved.TookOver != nil:
		return saved.TookOver[of]
	case saved.Ends != nil: // a rebuild has replaced it before it took over
		return saved.Ends[of]
	}
	return math.MaxInt64
}

// GetsBackfill reports whether a sink of a version needs the rows before BackfillEnd, because its target has the latest
// row of each key.
func (q *Query) GetsBackfill(to *sink.Sink) bool {
	return to.Log == output.Results && q.AppendingSink() == nil
}

// StoppedInOutput says why no version can take over from one that has stopped within its output.
const StoppedInOutput = "it has stopped while it was writing the rows of a window, a join or a large change, and " +
	"would repeat some of them unless it is resumed first"

// HandoverWarning says why the next version does not take over from a paused or failed query, or returns "".
func (q *Query) HandoverWarning(saved *checkpoint.Checkpoint) string {
	if !q.IsHalting() || !saved.IsWithinOutput() || q.Rebuild.Handover.AllowLoss {
		return ""
	}
	return "the query is not replaced yet, because " + StoppedInOutput + "; to replace it anyway, send the new spec " +
		"again with " + howto.AllowLoss
}
