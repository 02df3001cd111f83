package status

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/output"
	"leat/queries/relation"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// Status is the state of a query at its last epoch.
type Status struct {
	Name  string `json:"name"`
	State string `json:"state"` // running, paused, completed, failed
	// Node is the name of the node that runs the query, or would run it if it were not stopped. It is absent while the
	// query's shard has no known leader.
	Node       string               `json:"node,omitempty"`
	Rows       checkpoint.RowCounts `json:"rows"`
	Partitions []PartitionStatus    `json:"partitions"`
	Joins      []JoinStatus         `json:"joins,omitempty"`
	// CatchingUp is present while a query over tables is catching up. The query first processes its backlog without
	// emitting results, and then emits the accumulated rows.
	CatchingUp *checkpoint.CatchUp `json:"catching_up,omitempty"`
	Draining   bool                `json:"-"`                   // true while rows behind the watermark await emission
	Restoring  bool                `json:"restoring,omitempty"` // true while the job is loading its state
	Sinks      []SinkStatus        `json:"sinks,omitempty"`
	Busy       float64             `json:"busy"`              // fraction of time spent processing rows
	Readers    []string            `json:"readers,omitempty"` // the queries that read this query's results
	Now        *NowStatus          `json:"now,omitempty"`     // absent if the query does not use now()
	StateSize
	StateCopy CopyStatus `json:"state_copy,omitzero"`
	// Sizes of the query's logs on disk, in bytes. ResultsBytes includes the log that stores the rows of the query's
	// view.
	ResultsBytes int64 `json:"results_bytes"`
	LateBytes    int64 `json:"late_bytes"`
	DeadBytes    int64 `json:"dead_letter_bytes"`
	// ViewWarning warns that the view keeps growing with new keys. The same text is in Warnings.
	ViewWarning string `json:"view_warning,omitempty"`
	// Outdated warns that the query runs with an old definition of itself or of an input. The same text is in Warnings.
	Outdated string `json:"outdated,omitempty"`
	// NameWarning warns that a topic has the same name as the query. The same text is in Warnings.
	NameWarning string `json:"name_warning,omitempty"`

	Checkpoint CheckpointStatus `json:"checkpoint"`
	Error      string           `json:"error,omitempty"`
	// Waiting lists the reasons why the query or its sinks are not advancing. Warnings has them too, as text.
	Waiting   []monitor.Wait  `json:"waiting,omitempty"`
	Stale     *monitor.Stale  `json:"stale,omitempty"` // absent if the result is fresh
	Warnings  spec.Warnings   `json:"warnings,omitempty"`
	CreatedMs int64           `json:"created_ms"`
	Spec      json.RawMessage `json:"spec"`          // with masks for the secrets of a webhook, as is Text
	SQL       *SQLStatus      `json:"sql,omitempty"` // absent unless the spec has "sql"
	// Table is true if the results are a changelog of a table: a result may replace or delete an earlier row, and the
	// query's view holds the current rows.
	Table bool `json:"table,omitempty"`
	// Changes is true if a result may replace or delete an earlier one. For example, it is true if Table is set, or if the
	// spec has "emit": "changes".
	Changes bool `json:"changes,omitempty"`
	// DropsLateRows is true if the query leaves out late rows although its spec states no delay, because it was created
	// when that was the default.
	DropsLateRows bool `json:"drops_late_rows,omitempty"`
	// Text is the spec as the user wrote it. It is absent if the spec had neither comments nor line breaks. List always
	// omits it.
	Text string `json:"text,omitempty"`
	// ResultsFrom is the offset of the first result since the last rebuild. A replacement does not move it.
	ResultsFrom log.Offset `json:"results_from,omitempty"`
	// Version identifies the current version, once a replacement or a rebuild has followed the first one.
	Version string `json:"version,omitempty"`
	// CountsSince has the fields whose aggregates were added by an edit, with the time of that edit in milliseconds. They
	// lack the records that the query had processed until then.
	CountsSince map[string]int64 `json:"counts_since_ms,omitempty"`
	// Rebuild is the status of the version that is being built to replace this one, or nil. After a refusal it has
	// the state "failed", and little more than the spec and the error.
	Rebuild *Status `json:"rebuild,omitempty"`

	Touched authz.Touched `json:"-"`
}

// NowStatus holds the value of now() in a query, as of its last epoch commit. An idle query commits no epochs, so the
// value may lag behind the clock.
type NowStatus struct {
	TimeMs int64 `json:"time_ms"`
	// DueMs is the next value of now() at which a row enters or leaves the result. It is absent if no row will.
	DueMs *int64 `json:"due_ms,omitempty"`
}

// StateSize describes the state of a query.
type StateSize struct {
	StateBytes int64 `json:"state_bytes"` // memory that the state would take if none of it were on disk
	// StateMemoryBytes is the memory that the state takes now. It is 0 if the query is not running.
	StateMemoryBytes int64 `json:"state_memory_bytes"`
	// StateDiskBytes is the size of the keys and values stored on disk. The option "max_disk_bytes" limits it.
	StateDiskBytes int64 `json:"state_disk_bytes"`
	// StateMisses is the number of times that state has been read from disk since the query was created.
	StateMisses  int64 `json:"state_misses"`
	StateSpilled bool  `json:"state_spilled,omitempty"` // true if part of the state is only on disk
	// StateWarning warns that the state is close to a limit at which the query fails. The same text is in
	// Status.Warnings.
	StateWarning string `json:"state_warning,omitempty"`
}

// CopyStatus describes this node's on-disk store of a query's keyed state. The values may be a few seconds old.
type CopyStatus struct {
	DiskBytes int64 `json:"bytes"` // size of the store's files
	Lag       int64 `json:"lag"`   // records of the keyed log that a starting job would have to replay
	// Rebuilds is the number of times that the store has been discarded since the node started.
	Rebuilds int64 `json:"rebuilds"`
}

// PartitionStatus is the progress of a query in one input partition.
//
// Lag is the number of unread records, up to the end of the partition or the stop offset of a bounded run. LagMs is the
// age of the first unread record, by append time, or a lower bound if that record has not been downloaded from the
// object store. Holds is true if the partition holds back the query's watermark. Idle is true if the partition's
// watermark is ignored, because no record has arrived within the idle timeout.
type PartitionStatus struct {
	Topic string `json:"topic"`
	Query string `json:"query,omitempty"` // the upstream query whose results the topic holds, if any
	// Source is the name of the source connector that writes the topic, if any.
	Source    string `json:"source,omitempty"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Lag       int64  `json:"lag"`
	LagMs     int64  `json:"lag_ms"`
	Watermark *int64 `json:"watermark"` // null until a record with an event time has been read
	Holds     bool   `json:"holds"`
	Idle      bool   `json:"idle"`
	// FollowsLogTime is true if the watermark can advance without new records. While any row is pending, the watermark
	// then advances with log time.
	FollowsLogTime bool `json:"follows_log_time,omitempty"`
	// HeldBy is the open producer transaction that blocks reading further records. Lag excludes the blocked records.
	HeldBy *bus.Hold `json:"held_by,omitempty"`

	guided bool // true if only idle markers advance the watermark; see checkpoint.PartitionProgress.Guided
	ahead  bool // the event time of the last record was ahead of its append time
	// lagUnknown is true if Lag or LagMs has not been measured, and so may be too low.
	lagUnknown bool
}

// LagsAtMost reports whether the query is known to have read all records of the partition that are older than limit.
// Use it instead of LagMs to decide that a query has caught up, because LagMs is also 0 if the lag is unknown.
func (p PartitionStatus) LagsAtMost(limit time.Duration) bool {
	return !p.lagUnknown && p.LagMs <= limit.Milliseconds()
}

// CheckpointStatus describes the last committed epoch.
//
// Generation grows each time a job starts. A query stores its state in two logs, one for keyed state and one for the
// rest. StateFrom is the sum of their first offsets, so it grows when either log is trimmed. StateLogBytes is their
// total size.
type CheckpointStatus struct {
	Epoch         uint64 `json:"epoch"`
	Generation    uint64 `json:"generation"`
	StateFrom     int64  `json:"state_from"`
	StateLogBytes int64  `json:"state_log_bytes"`
}

// SinkStatus is the progress of one sink in copying a log of the query to its target.
type SinkStatus struct {
	Log        output.Log // the log that the sink copies: results, late rows or dead letters
	Kind, Name string     // the kind and name of the target, encoded as one JSON field such as "kv": "latest"
	SinkProgress
	warnings []string // the sink's warnings, which are shown among those of the query
}

// SinkProgress is the part of SinkStatus that does not depend on the kind of the target.
type SinkProgress struct {
	Written  log.Offset `json:"written"`           // rows of the log that are known to be written
	Lag      int64      `json:"lag,omitempty"`     // rows that are still to be written
	Skipped  int64      `json:"skipped,omitempty"` // rows that could not be written
	LastSkip *sink.Skip `json:"last_skip,omitempty"`
	Error    string     `json:"error,omitempty"` // why the next rows cannot be written yet
}

// SinkStatusSchema returns the JSON Schema of a SinkStatus, which has one field named after the kind of the sink.
func SinkStatusSchema(kinds sink.Kinds) map[string]any {
	text, number := map[string]any{"type": "string"}, map[string]any{"type": "integer"}
	skip := map[string]any{"type": "object", "required": []any{"offset", "reason"},
		"properties": map[string]any{"offset": number, "reason": text}}
	members := map[string]any{"log": text, "written": number, "lag": number, "skipped": number, "last_skip": skip,
		"error": text}
	for i := range kinds {
		members[kinds[i].Selector()] = text
	}
	return map[string]any{"type": "object", "properties": members, "required": []any{"log", "written"}}
}

// MarshalJSON implements json.Marshaler.
func (s SinkStatus) MarshalJSON() ([]byte, error) {
	progress, err := json.Marshal(s.SinkProgress)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, `{"log":%q,%q:%s,%s`, s.Log, s.Kind, codecs.AppendJSON(nil, codecs.StringValue(s.Name)),
		progress[1:]), nil
}

// Get returns the status of the named query. If there is no such query, the error is a fault.NotFound with the code
// "unknown_query".
func (sr *Reader) Get(ctx context.Context, name string) (Status, error) {
	q, err := sr.catalogue.Find(name)
	if err != nil {
		return Status{}, err
	}
	return sr.fullStatus(ctx, q)
}

// fullStatus returns the status of q, including the parts that require reading input records: the age of the backlog,
// and up-to-date warnings about those records.
func (sr *Reader) fullStatus(ctx context.Context, q *catalogue.Query) (Status, error) {
	for _, v := range q.Jobs() {
		if r := sr.config.Runner.Find(v.ID); r != nil {
			r.Monitor().CheckRecords(ctx)
		}
	}
	return sr.StatusOf(q, true)
}

// List returns the status of all queries, sorted by name. If a query's status cannot be read, the query is listed with
// the error. It appears as waiting if one of its shards is unavailable, and otherwise as failed.
func (sr *Reader) List(ctx context.Context) []Status {
	queries, _ := sr.catalogue.All() // ignore the error: the runner logs catalogue entries that cannot be decoded
	list := make([]Status, 0, len(queries))
	for _, q := range queries {
		list = append(list, sr.Listed(ctx, q))
	}
	return list
}

// Listed returns the status of q for a list of queries. It omits the spec's text, and reports any error inside the
// status.
func (sr *Reader) Listed(ctx context.Context, q *catalogue.Query) Status {
	s, err := sr.fullStatus(ctx, q)
	switch {
	case fault.KindOf(err) == fault.Unavailable:
		s.Error = err.Error()
		if s.State == runner.StateRunning {
			s.Waiting = []monitor.Wait{monitor.ErrorWait(err)}
		}
	case err != nil:
		s.State, s.Error = runner.StateFailed, err.Error()
	}
	s.Text = ""
	if s.Rebuild != nil {
		s.Rebuild.Text = ""
	}
	return s
}

const pausedBeforeStart = "the query was paused before it started, so it chooses its start when it is resumed, and " +
	"will not notice records that are deleted until then"

// StatusOf returns the status of q, which is one version of a query. PartitionStatus.LagMs and Status.Stale are set
// only if withAges is true, because computing them requires reading records.
func (sr *Reader) StatusOf(q *catalogue.Query, withAges bool) (Status, error) {
	s := Status{
		Name: q.Name, State: runner.StateRunning, Partitions: []PartitionStatus{}, CreatedMs: q.CreatedMs,
		Spec: spec.Masked(q.Spec), Text: string(spec.Masked([]byte(q.Text))), CountsSince: q.Places.SinceMs(),
		Table: q.Parsed != nil && q.Parsed.Rows.OverTables(), Node: sr.config.Runner.NodeOf(q.Shard),
		Changes: q.Parsed != nil && q.Parsed.Rows.Changes != relation.AppendOnly,
	}
	if q.Unreadable == nil {
		s.Touched, s.SQL = authz.TouchedByQuery(q), sqlStatus(q.Parsed)
		s.DropsLateRows = q.Semantics().DropsLateRows && sr.lacksDelay(q)
	}
	r := sr.config.Runner.Find(q.ID)
	if r != nil {
		state, err := r.State()
		s.State = state
		if err != nil {
			s.Error = err.Error()
		}
	}
	if q.Paused {
		s.State = runner.StatePaused
	}
	s.ResultsBytes = sr.progress.logBytes(q, output.Results) + sr.progress.logBytes(q, output.View)
	s.LateBytes, s.DeadBytes = sr.progress.logBytes(q, output.Late), sr.progress.logBytes(q, output.Dead)
	if sr.config.Copies != nil {
		s.StateCopy = CopyStatus(sr.config.Copies.Figures(q.ID))
	}
	if err := sr.addVersions(&s, q, withAges); err != nil {
		return s, err
	}
	if q.Unreadable != nil {
		s.State, s.Error = runner.StateFailed, q.Unreadable.Error()
		return s, nil
	}
	saved, version, err := sr.LatestCheckpoint(q)
	if err != nil {
		return s, err
	}
	if r == nil && !q.Paused {
		failed, err := storedfailure.Load(sr.docs, q, saved.Generation)
		if err != nil {
			return s, err
		}
		if failed.Error != "" {
			s.State, s.Error = runner.StateFailed, failed.Error
		}
	}
	if version > 0 {
		sr.progress.addCheckpoint(&s, q, &saved, withAges)
	} else if q.Paused && q.Role == catalogue.Current {
		s.Warnings = append(s.Warnings, pausedBeforeStart)
	}
	if err := sr.addWaits(&s, q, r, &saved); err != nil {
		return s, err
	}
	if s.State != runner.StateRunning {
		s.Warnings = append(slices.Clip(s.Warnings), sr.stoppedWarnings(q, &saved)...)
	}
	sr.addStoredWarnings(&s, q)
	err = sr.addDependencies(&s, q)
	if withAges && q.Role == catalogue.Current {
		sr.addStale(&s, q)
		sr.addDefinitions(&s, q)
		s.Warnings = append(slices.Clip(s.Warnings), sr.typeWarnings(q, &s)...)
	}
	return s, err
}

// lacksDelay reports whether rows of q may be late in a source for which its spec states no delay.
func (sr *Reader) lacksDelay(q *catalogue.Query) bool {
	return q.Parsed.Late == nil && q.Parsed.MayCombineRows() &&
		slices.ContainsFunc(q.Parsed.Topics(), func(s *spec.Source) bool {
			topic, _ := sr.topics.Topic(s.Topic)
			return !s.StatesDelay && s.Table == nil && (s.EventTime != nil || topic.Mirrored || s.Writer != nil)
		})
}

// addStoredWarnings adds the warnings that follow from the catalogue entry of q.
func (sr *Reader) addStoredWarnings(s *Status, q *catalogue.Query) {
	s.Warnings = append(slices.Clip(s.Warnings), authz.CreatorWarnings(q)...)
	if text := q.UpgradeWarning(); text != "" {
		s.Warnings = append(s.Warnings, text)
	}
	if q.Handover != nil {
		s.Warnings = append(s.Warnings, q.Handover.Warnings...)
	}
}

// typeWarnings returns the warnings about the column types and the schemas of a query with the status s.
func (sr *Reader) typeWarnings(q *catalogue.Query, s *Status) []string {
	texts := sr.config.Tables.TextWarnings(q)
	if s.State == runner.StateFailed { // its error names a missing schema
		return texts
	}
	return slices.Concat(texts, sr.catalogue.SchemaWarnings(q))
}

// stoppedWarnings returns the warnings about a query that has stopped at an awkward checkpoint.
func (sr *Reader) stoppedWarnings(q *catalogue.Query, saved *checkpoint.Checkpoint) []string {
	texts := []string{runner.ReplayWarning(sr.topics, q, saved), q.HandoverWarning(saved)}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// HasFailed reports whether the job of a version has failed. It is false if the status cannot be read.
func (sr *Reader) HasFailed(v *catalogue.Query) bool {
	s, err := sr.StatusOf(v, false)
	return err == nil && s.State == runner.StateFailed
}

// Activity returns what the job of q has last reported. local is false unless the job runs on this node.
func (sr *Reader) Activity(q *catalogue.Query) (a activity.Activity, local bool) {
	if r := sr.config.Runner.Find(q.ID); r != nil {
		return r.Monitor().Activity(), true
	}
	return a, false
}

// LatestCheckpoint returns q's checkpoint. If q's job runs on this node, the result includes progress that the job has
// not committed yet. The result shares its slices and maps with other callers.
func (sr *Reader) LatestCheckpoint(q *catalogue.Query) (c checkpoint.Checkpoint, version uint64, err error) {
	stored, err := sr.config.Checkpoints.Load(sr.docs, q.Shard, q.ID)
	if stored != nil {
		c, version = stored.Checkpoint, stored.Version
	}
	if r := sr.config.Runner.Find(q.ID); r != nil && err == nil {
		c = r.Monitor().Latest(c)
	}
	return c, version, err
}

// addWaits adds to s the status of the sinks, and the reasons why the query or its sinks are not advancing. r is nil if
// the query does not run on this node.
func (sr *Reader) addWaits(s *Status, q *catalogue.Query, r *runner.Run, saved *checkpoint.Checkpoint) (err error) {
	var now monitor.Report
	switch {
	case q.Paused || s.State == runner.StateFailed:
	case r != nil:
		now = r.Monitor().Report()
	case s.State == runner.StateRunning && !sr.node.HasLeader(q.Shard):
		now.Waits = []monitor.Wait{monitor.LeaderWait(q.Shard)}
	default:
		if now, err = monitor.Published(sr.docs, q.Shard, q.ID, saved); err != nil {
			return err
		}
		if now.Waits == nil && !now.Restoring && s.State == runner.StateRunning && sr.progress.isStalled(s, saved) &&
			!sr.isJustClaimed(q) {
			now.Waits = []monitor.Wait{monitor.StalledWait(q.Name)}
		}
	}
	if w, found := sr.gapWait(q, s); found {
		now.Waits = append(slices.Clip(now.Waits), w)
	}
	if in := sr.awaitedTransaction(q, s); in.isOld(sr.node.Clock.Now()) {
		now.Waits = monitor.WithTransaction(now.Waits, *in.wait())
	}
	s.Error, s.Waiting, s.Warnings = cmp.Or(s.Error, now.Error), now.Waits, slices.Clip(s.Warnings)
	s.Restoring = now.Restoring
	for _, w := range now.Waits {
		s.Warnings = append(s.Warnings, w.Message+"; "+w.Advice)
	}
	s.Warnings = append(s.Warnings, now.Warnings...)
	for _, w := range now.Warnings {
		if runner.IsViewWarning(w) {
			s.ViewWarning = w
		}
	}
	if warning, problem := runner.DescribeCrashes(q); problem != "" {
		s.Error = problem
	} else if warning != "" {
		s.Warnings = append(s.Warnings, warning)
	}
	s.Sinks, err = sr.sinkStatus(q, now.Sinks)
	for i := range s.Sinks {
		if s.Sinks[i].Skipped > 0 {
			s.Warnings = append(s.Warnings, skipWarning(q.Name, &s.Sinks[i])+otherTypeAdvice(q, &s.Sinks[i]))
		}
		s.Warnings = append(s.Warnings, s.Sinks[i].warnings...)
	}
	return err
}

// isJustClaimed reports whether q's checkpoint was written recently, which suggests that a job has just started. A job
// claims its query by writing the checkpoint. It then restores the state, and may report no progress until that is
// done.
func (sr *Reader) isJustClaimed(q *catalogue.Query) bool {
	doc, err := sr.docs.Doc(q.Shard, checkpoint.Key(q.ID))
	return err == nil && sr.node.Clock.Now().UnixMilli()-doc.UpdatedMs < monitor.StallReportedAfter.Milliseconds()
}

// addVersions adds the status of a rebuild, and the offset at which the results of the last one begin.
func (sr *Reader) addVersions(s *Status, q *catalogue.Query, withAges bool) error {
	parts, err := results.PartsOf(sr.docs, q, output.Results)
	if err != nil {
		return err
	}
	s.ResultsFrom = parts.RebuiltAt(q)
	if q.Run != "" {
		s.Version = q.ID
	}
	replacing := q.Rebuild
	// If the previous version is still writing results, report the current version as a rebuild in progress.
	if parts.Last().Topic != output.Results.Topic(q.ID) {
		replacing = q.WithVersion(q.Version, catalogue.Building)
	}
	if replacing == nil {
		s.Rebuild = refusalStatus(q)
		return nil
	}
	next, err := sr.StatusOf(replacing, withAges)
	s.Rebuild = &next
	return err
}

// refusalStatus returns Status.Rebuild for a replacement of q that has been refused, or nil if there is none.
func refusalStatus(q *catalogue.Query) *Status {
	err := q.RefusalError()
	if err == nil {
		return nil
	}
	return &Status{
		Name: q.Name, State: runner.StateFailed, Error: err.Error(), Spec: spec.Masked(q.Refusal.Spec),
		Partitions: []PartitionStatus{}, CreatedMs: q.CreatedMs,
		Touched: authz.Touched{Topics: q.Refusal.Topics, Subjects: q.Refusal.Subjects},
	}
}

// sinkStatus returns the status of the sinks that have started or have an error. The map errors holds the sinks' error
// messages, keyed by monitor.SinkKey.
func (sr *Reader) sinkStatus(q *catalogue.Query, errors map[string]string) ([]SinkStatus, error) {
	var list []SinkStatus
	for _, to := range q.Sinks {
		parts, err := results.PartsOfSink(sr.docs, q, &to)
		if err != nil {
			return nil, err
		}
		p, found, err := results.SinkProgress(sr.docs, sr.config.Spaces, to, parts)
		if err != nil {
			return nil, err
		}
		one := SinkStatus{Log: to.Log, Kind: to.Kind, Name: to.Name, warnings: p.Warnings, SinkProgress: SinkProgress{
			Written: max(0, p.Done-log.Offset(p.Skipped)), Skipped: p.Skipped, LastSkip: p.LastSkip,
			Error: errors[monitor.SinkKey(to)]}}
		if !found && one.Error == "" {
			continue
		}
		last := parts.Last()
		if own, err := sr.topics.Partition(last.Topic, 0); err == nil { // an error means that the log does not exist yet
			one.Lag = max(0, int64(last.Base+own.Next-p.Done))
		}
		list = append(list, one)
	}
	return list, nil
}
