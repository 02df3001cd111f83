package catalogue

import (
	"encoding/json"
	"fmt"

	"leat/codecs"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/plan/statecompat"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
)

// Entry is the document of a query. Paused, Resumes and Crashes may change, and an edit changes Spec too. A restart
// gives the query a new version, with the same spec. When a rebuild is complete, the replaced version is added to the
// end of Earlier.
type Entry struct {
	Name      string `json:"name"`
	CreatedMs int64  `json:"created_ms"`
	Claim     *Claim `json:"claim,omitempty"`
	Paused    bool   `json:"paused,omitempty"`
	// FirstName is the name with which a renamed query was created; empty if it has never been renamed. Sinks and the
	// state of readers identify the query by it.
	FirstName string `json:"first_name,omitempty"`
	// Resumes is incremented when the query is resumed or edited. That makes the leader start the job again, even if it
	// did not see the pause.
	Resumes uint64 `json:"resumes,omitempty"`
	// Crashes counts how often a node has crashed since the query last caught up; absent if none has.
	Crashes *Crashes `json:"crashes,omitempty"`
	Version
	// Rebuild is the version that is being built to replace the current one.
	Rebuild *Version `json:"rebuild,omitempty"`
	// Earlier has the versions that rebuilds have replaced and whose rows have not all been trimmed, oldest first. Like
	// Rebuild, they are in the shard of the query unless a rebuild has named another node.
	Earlier []Version `json:"earlier,omitempty"`
	// Discarded has the versions that restarts have ended and whose results are kept for a sweep, oldest first. They are
	// older than Earlier, and may be in other shards.
	Discarded []Version `json:"discarded,omitempty"`
	// Before has, for each log, the number of rows of the versions that have been removed from Earlier.
	Before map[output.Log]log.Offset `json:"before,omitempty"`
	// RebuiltAt is the offset of the first result of the last rebuild among those versions.
	RebuiltAt log.Offset `json:"rebuilt_at,omitempty"`
	// RetryBefore is the offset, among the dead letters of all versions, before which the refused rows have been sent
	// again or have yet to be. Only a cluster with feature.SinkRetries writes it.
	RetryBefore log.Offset `json:"retry_before,omitempty"`
	// Run is the ID of the first version since the query was created or restarted. It is empty until a rebuild has
	// replaced that version.
	Run string `json:"run,omitempty"`
	// Restarted means that the topics of its sinks may have rows of earlier runs. Release 0.3 does not write it.
	Restarted bool `json:"restarted,omitempty"`
}

// Version is a spec with the logs and the checkpoint of its job.
type Version struct {
	ID   string          `json:"id"` // never reused; larger than those of earlier versions of the query
	Spec json.RawMessage `json:"spec"`
	// Text is the spec as it was written; empty if it has neither comments nor line breaks. Its members may have another
	// order than those of Spec.
	Text  string `json:"text,omitempty"`
	Shard uint64 `json:"shard"` // of its logs and checkpoint
	// StatefulNodes lists its operators with state, see Plan.StatefulNodes. An edit does not change it. Releases up to 0.4
	// do not write it.
	StatefulNodes []statecompat.StatefulNode `json:"stateful_nodes,omitempty"`
	// Edited means that the state or the rows may stem from an earlier spec. Releases up to 0.7 do not write it.
	Edited bool `json:"edited,omitempty"`
	// Places says where the state has the aggregates, once an edit has changed them.
	Places plan.Places `json:"places,omitempty"`
	// StateNumbers is passed on as plan.Names.StateNumbers. Only earlier releases have set it, at the first edit of a
	// version without StatefulNodes.
	StateNumbers []int `json:"state_numbers,omitempty"`
	// Columns is the result of Plan.Order for the spec after an edit.
	Columns []string `json:"columns,omitempty"`
	// FirstDelays is the result of Plan.Delays for the spec that the version was created with. It is set by the first
	// edit that changes a delay.
	FirstDelays []spec.Delay `json:"first_delays,omitempty"`
	// Formats pins the formats and schemas that the version was created with, see Plan.Pins.
	Formats []string `json:"formats,omitempty"`
	// LaterFormats pins the later versions of the sources' schemas whose fields or symbols edits have added, oldest
	// first.
	LaterFormats []string `json:"later_formats,omitempty"`
	// EarlierSchemas has the schemas that the sink had before edits replaced its pin in Formats, oldest first.
	EarlierSchemas []sink.EarlierSchema `json:"earlier_schemas,omitempty"`
	// EditedKeys means that an edit may have given groups other keys in the sink, and that the old ones await a sweep.
	EditedKeys bool `json:"edited_keys,omitempty"`
	// Reshaped means that an edit has changed the rows of the view, so that a group may have had several keys in a sink.
	Reshaped bool `json:"reshaped,omitempty"`
	// Rekeyed has the definitions before the edits that have changed the key of the sink, while EditedKeys is set.
	Rekeyed []RekeyedSink `json:"rekeyed,omitempty"`
	// SinkStarts has an entry for each log whose sink an edit has added, removed or replaced.
	SinkStarts map[output.Log]sink.Start `json:"sink_starts,omitempty"`
	// FlushBefore is the offset before which a sink writes the results without waiting for more. An attempt to delete the
	// query sets it.
	FlushBefore log.Offset `json:"flush_before,omitempty"`
	// Rewrites is passed on as plan.Names.Rewrites.
	Rewrites int `json:"rewrites,omitempty"`
	// RewriteEdit is Entry.Resumes after the last edit that has changed the rows which the view already had. Reads wait
	// until checkpoint.Rewrite has reached it. Only a cluster with feature.Changes writes it.
	RewriteEdit uint64 `json:"rewrite_edit,omitempty"`
	// Resends is passed on as plan.Names.Resends.
	Resends int `json:"resends,omitempty"`
	// Zones pins the rules that its time zones had then, see Plan.Zones.
	Zones codecs.ZoneRules `json:"zones,omitempty"`
	// Reads describes the other queries that the spec reads, as they were when the version was created or one of them was
	// last edited.
	Reads spec.Pinned `json:"reads,omitempty"`
	// Tables describes the topics of sources that the spec reads, as they were when the version was created. An edit adds
	// the columns that are new. Wider types, and the columns of whole rows, follow the tables.
	Tables spec.PinnedTables `json:"tables,omitempty"`
	// SQL describes the tables that the field "sql" names, as they were when the version was created.
	SQL *sqltable.Pins `json:"sql,omitempty"`
	// LabelsSeen says which changes of enums are older than the strings in the spec. A rebuild that the user has not asked
	// for keeps it.
	LabelsSeen plan.LabelsSeen `json:"labels_seen,omitempty"`
	Stamp
	// SchemasOf has the prefixes of the topics whose schemas the query may use, because its
	// creator could not read others. If it is empty, all are allowed.
	SchemasOf []string `json:"schemas_of,omitempty"`
	// Truncated has the topics of the version whose records TRUNCATE has deleted. The query is then rebuilt, even if the
	// rebuild that the statement has started is cancelled.
	Truncated []string `json:"truncated,omitempty"`
	// Sweep says whether the keys that only this version has written are still in its sink. It is absent in the current
	// version, and in those that release 0.3 or an older one has replaced.
	Sweep SweepState `json:"sweep,omitempty"`
	// Handover is set if the version takes over from the one before it, without repeating its rows.
	Handover *Handover `json:"handover,omitempty"`
	// Refusal is set in the current version if the last attempt to replace it has been refused.
	Refusal *Refusal `json:"refusal,omitempty"`
	// Settled is set in a replaced version that is kept only for its visible rows.
	Settled *Settled `json:"settled,omitempty"`
}

// WithSpecOf returns the version with the members that an edit changes taken from another one.
func (v Version) WithSpecOf(other *Version) Version {
	v.Spec, v.Columns, v.Zones = other.Spec, other.Columns, other.Zones
	v.Reads, v.Tables, v.SQL, v.LaterFormats = other.Reads, other.Tables, other.SQL, other.LaterFormats
	v.FirstDelays, v.Places, v.Rewrites, v.Resends = other.FirstDelays, other.Places, other.Rewrites, other.Resends
	return v
}

// ForgetEdits clears what edits have noted about the state and the logs of the version, because it starts over.
func (v *Version) ForgetEdits() {
	v.StateNumbers, v.Columns, v.FirstDelays, v.Rewrites, v.Resends = nil, nil, nil, 0, 0
	v.Edited, v.FlushBefore, v.RewriteEdit = false, 0, 0
	v.LaterFormats, v.EarlierSchemas, v.EditedKeys, v.SinkStarts = nil, nil, false, nil
	v.Reshaped, v.Rekeyed, v.Refusal = false, nil, nil
}

// Crashes is the part of a query's entry that counts the crashes since the query last caught up.
type Crashes struct {
	Count int    `json:"count"`
	ID    string `json:"id"`    // of the version that was catching up
	Cause string `json:"cause"` // of the last crash
	// Last means that no query had started after this one, which makes it the likeliest cause. It is started first.
	Last bool `json:"last,omitempty"`
	// Paused means that the query is paused because of the crashes.
	Paused bool `json:"paused,omitempty"`
	// By is the owner name of the manager that counted the last crash, so that it does not count it twice.
	By string `json:"by"`
}

// Resumed returns the record for a query that is resumed. One more crash pauses it again. c may be nil.
func (c *Crashes) Resumed() *Crashes {
	if c == nil {
		return nil
	}
	next := *c
	next.Paused = false
	return &next
}

// Put adds the document of a query to a transaction.
func Put(t *bus.Txn, e Entry) error {
	value, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("encode query: %w", err)
	}
	t.Puts = append(t.Puts, bus.Doc{Key: EntryPrefix + e.Name, Value: value})
	return nil
}
