package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/source"
	"leat/queries/source/store"
)

// Stale says that a result is out of date, how old it is, and why. Either a query does not follow its inputs, or the
// node cannot serve a shard.
type Stale struct {
	// AsOfMs is the time up to which the result has all changes, by the clocks of the nodes. AgeMs is the time since.
	AsOfMs int64 `json:"as_of_ms"`
	AgeMs  int64 `json:"age_ms"`
	Wait
	// Query names the query at which the cause is, if that is another one that this query reads.
	Query string `json:"query,omitempty"`
	// External is true if the query depends on a source, a transaction that has long been open or a sink that waits.
	External bool `json:"-"`
	// Stalled is true if External is, and one of the causes keeps the query from applying the changes that its inputs
	// have.
	Stalled bool `json:"-"`
}

// StaleAfter is the age from which a result is stale although nothing has failed or been stopped. It is well above the
// intervals at which a source stores its cut and an idle query its checkpoint.
const StaleAfter = 15 * time.Second

// The reasons of a Stale.
const (
	staleDeleting     = "source_deleting"
	staleFailed       = "query_failed"
	stalePaused       = "query_paused"
	staleWaiting      = "query_waiting"
	staleSourcePaused = "source_paused"
	staleFailing      = "source_failing"
	staleStopped      = "table_stopped"
	staleChanged      = "table_changed"
	staleStarting     = "source_starting"
	staleSilent       = "source_silent"
	staleCopying      = "table_copying"
	staleSourceBehind = "source_behind"
	staleTransaction  = "transaction_open"
	staleBehind       = "query_behind"
)

// staleReasons returns the reasons of a Stale. Of several that apply, the first is reported. Those that need an action
// precede those that pass by themselves, and causes precede their effects.
func staleReasons() []string {
	return []string{staleDeleting, staleFailed, stalePaused, staleWaiting, staleSourcePaused, staleFailing, staleStopped,
		staleChanged, staleStarting, staleSilent, staleCopying, staleSourceBehind, staleTransaction, staleBehind}
}

// Precedes reports whether w explains a stale result better than another cause. A zero Wait is no cause.
func (w Wait) Precedes(other Wait) bool {
	order := staleReasons()
	return w.Reason != "" && (other.Reason == "" || slices.Index(order, w.Reason) < slices.Index(order, other.Reason))
}

// AsSourceWait returns a cause of a stale result as an element of "waiting". ok is false unless it is about a source as
// a whole. The job reports the other causes itself.
func (w Wait) AsSourceWait() (_ Wait, ok bool) {
	return Wait{waitSource, "the query gets no new changes, because " + w.Message, w.Advice},
		strings.HasPrefix(w.Reason, "source_")
}

// Stalls reports whether a cause of a stale result keeps the query from applying the changes that its inputs have.
func (w Wait) Stalls() bool {
	_, ofSource := w.AsSourceWait()
	return w.Reason != "" && !ofSource && !w.Delays()
}

// IsStop reports whether a cause of a stale result is a query that is paused or has failed.
func (w Wait) IsStop() bool { return w.Reason == stalePaused || w.Reason == staleFailed }

// Delays reports whether a cause of a stale result lets the query run, although it may take long to reach some changes.
func (w Wait) Delays() bool { return w.Reason == staleBehind || w.Reason == staleTransaction }

// WithoutDetails returns s for a client that may read only the view. The message may quote rows, the names of tables,
// and errors of the database.
func (s Stale) WithoutDetails() *Stale {
	if slices.Contains(bus.Reasons(), bus.Reason(s.Reason)) { // the message names only a shard
		return &s
	}
	s.Query, s.Message = "", "the result is currently not following its database"
	switch {
	case s.Reason == staleTransaction:
		s.Message = "an open transaction holds back the newest records"
	case strings.HasPrefix(s.Reason, "query_"):
		s.Message = "the result is currently not following its inputs"
	}
	s.Advice = "the status of the query shows the cause and what to do; reading it needs a token with the scope query"
	return &s
}

// detail returns the text of an error or a reason as the end of a message.
func detail(text string) string {
	if text == "" {
		return ""
	}
	return ": " + output.Truncate(strings.TrimSuffix(text, ";"), maxWaitErrorBytes) // it may end in SQL
}

// SourceCause says why a source does not keep its topics up to date. It returns the zero Wait if the source does.
func SourceCause(name string, p *source.Progress, now time.Time) Wait {
	subject, show := fmt.Sprintf("source %q", name), howto.ShowSource.For(name)
	isOld := func(ms int64) bool { return ms != 0 && now.Sub(time.UnixMilli(ms)) >= StaleAfter }
	switch {
	case p.State == source.Deleting:
		return Wait{staleDeleting, subject + " is being deleted, or has been", `create the source again and run ` +
			howto.RestartQuery.For(howto.Placeholder) + " with " + howto.AllowLoss +
			` for the queries that read it, or delete these queries`}
	case p.State == source.Paused:
		return Wait{staleSourcePaused, subject + " is paused", "run " + howto.ResumeSource.For(name)}
	case p.State == source.Retrying:
		return Wait{staleFailing, subject + " is failing" + detail(p.Error),
			"remove the cause, and the source continues by itself; " + show + " shows its status"}
	case p.Cut.ClockMs == 0 || !isOld(p.LocalMs(p.Cut.ClockMs)):
		return Wait{}
	case p.State == source.Starting:
		return Wait{staleStarting, subject + " is starting" + detail(p.Waiting),
			"it continues by itself; " + show + " says what it waits for"}
	case isOld(p.StoredMs):
		return Wait{staleSilent, "the database of " + subject + " does not answer",
			"check that the database is running and that the nodes reach it; the source then continues by itself"}
	}
	return Wait{staleSourceBehind, subject + " is far behind its database",
		show + " says how much it has yet to read, and warns if the database holds changes back"}
}

// UnreadableCause describes documents of a source or a query that this node cannot read.
func UnreadableCause(err error) Wait {
	return Wait{staleWaiting, "the progress of the query's input is unknown: " + errorText(err), checkCluster}
}

// TableCause says why a table is not part of the cut of its source, which it has left some time ago. It returns the
// zero Wait for a table that is about to join the cut again.
func TableCause(name, topic string, t *store.Table, left time.Duration) Wait {
	table := fmt.Sprintf("table %s of source %q", cmp.Or(t.Name, topic), name)
	show := howto.ShowSource.For(name)
	switch {
	case t.State == store.Following && left < StaleAfter:
		return Wait{}
	case t.State == store.Following:
		return Wait{staleSourceBehind, fmt.Sprintf("source %q has yet to catch up with table %s", name, t.Name),
			"the query continues by itself; " + show + " says how much the source has yet to read"}
	case t.State == store.Stopped:
		return Wait{staleStopped, table + " has stopped" + detail(t.Reason),
			show + " says what to do; the query then continues by itself"}
	}
	return Wait{staleCopying, table + " is being copied" + detail(t.Reason),
		"the query continues by itself; " + show + " says how far the copy is"}
}

// PausedCause describes a query that is paused.
func PausedCause(query string) Wait { return PausedWait(query).because(stalePaused) }

// FailedCause describes a query that has failed.
func FailedCause(query Subject, reason string) Wait {
	return FailedWait(query, reason).because(staleFailed)
}

// SinkCause describes a sink that cannot write, for the readers of its target. It lacks the error, which may quote a
// row that they are not allowed to see.
func SinkCause(query string, to sink.Sink) Wait {
	return Wait{staleWaiting, fmt.Sprintf("the sink of query %q cannot write to %s", query, to),
		howto.ShowQuery.For(query) + " says why, and what to do"}
}

// RebuiltCause describes a reader whose results stay as they are until it has been rebuilt after its writer.
func RebuiltCause(query, writer string) Wait {
	return Wait{staleBehind, fmt.Sprintf("the query is being rebuilt, because query %q has been rebuilt or restarted", writer),
		"it continues by itself; " + howto.ShowQuery.For(query) + " says how far the rebuild is"}
}

// MisfitCause describes a reader whose rebuild after its writer has failed. notes add to the error of that rebuild.
func MisfitCause(query Subject, writer, problem string, notes []string) Wait {
	text := fmt.Sprintf("the query keeps its last result, because it could not be rebuilt for the new rows of query %q%s",
		writer, detail(problem))
	return Wait{staleChanged, strings.Join(append([]string{text}, notes...), "; "),
		fmt.Sprintf("adapt the %s with %s", query.Definition(), query.Rebuild())}
}

// BehindCause says why a running query has not applied changes that were stored long ago.
func (r Report) BehindCause(query string) Wait {
	for _, w := range r.Waits {
		if w.HoldsResults() && w.Reason != waitSource { // the source says more about those than the job
			return w.because(staleWaiting)
		}
	}
	return Wait{staleBehind, "the query has yet to apply the newest changes",
		"it continues by itself; if its lag keeps growing, " + howto.ShowSteps.For(query) + " shows which step is slow"}
}

// HeldCause describes a job whose report has Held.
func (r Report) HeldCause() Wait { return r.Waits[0].because(staleChanged) }

func (w Wait) because(reason string) Wait {
	w.Reason = reason
	return w
}
