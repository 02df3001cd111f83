package api

import (
	"leat/api/transport"
	"leat/log/bus"
	"leat/queries/engine/monitor"
)

// The types in this file describe JSON that is not made from them: errors, which package httperror writes, and the
// answers of produce and consume, which are appended for speed. The tests compare every answer with its description.

// refusal is the answer to a request that was refused. Its other members depend on the error.
type refusal struct{}

// JSONSchema returns the schema of refusals.
func (refusal) JSONSchema() schema {
	text, number := schema{"type": "string"}, schema{"type": "integer"}
	return schema{
		"type": "object", "required": []any{"ok", "error", "message", "docs"}, "additionalProperties": true,
		"properties": schema{
			"ok": schema{"type": "boolean", "const": false}, "error": text, "message": text, "docs": text,
			"pointer": text, "line": number, "column": number, "parameter": text, "retryable": schema{"type": "boolean"},
			"field": text, "sqlstate": text, "hint": text, "position": number, "completed": number,
		},
	}
}

// querySpec is the spec of a query; docs/queries describes its members.
type querySpec struct{}

// JSONSchema returns the schema of any spec.
func (querySpec) JSONSchema() schema { return schema{"type": "object", "additionalProperties": true} }

// appendedAnswer answers produce requests. A batch has FirstOffset and Count instead of Offset.
type appendedAnswer struct {
	OK          transport.OK   `json:"ok"`
	Offset      **int64        `json:"offset,omitzero"` // null if the outcome is not known, as is FirstOffset
	FirstOffset **int64        `json:"first_offset,omitzero"`
	Count       int            `json:"count,omitzero"`
	Partition   *int32         `json:"partition"` // null if the records are in several
	Partitions  []appendedPart `json:"partitions,omitzero"`
	BatchID     uint64         `json:"batch_id,omitzero"`
	Sealed      bool           `json:"sealed"`
	Durable     bool           `json:"durable"`
	Mode        string         `json:"mode,omitzero"`
	Synced      *bool          `json:"synced"` // null for a duplicate
	Duplicate   bool           `json:"duplicate,omitzero"`
	Warnings    []string       `json:"warnings,omitzero"`
	*appendTimes
}

type appendedPart struct {
	Partition   int32 `json:"partition"`
	FirstOffset int64 `json:"first_offset"`
	Count       int   `json:"count"`
}

// appendTimes are in the answer if timing=1.
type appendTimes struct {
	QueueUs     int64 `json:"queue_us"`
	RecvParseUs int64 `json:"recv_parse_us"`
	ServerUs    int64 `json:"server_us"`
	ProduceUs   int64 `json:"produce_us"`
	SyncWaitUs  int64 `json:"sync_wait_us"`
	Timing      struct {
		QueueUs  int64 `json:"queue_us"`
		ParseUs  int64 `json:"parse_us"`
		CommitUs int64 `json:"commit_us"`
		TotalUs  int64 `json:"total_us"`
	} `json:"timing"`
}

// message is a record. The members with _b64 have the bytes that are no text, or all if the request asks for it.
type message struct {
	Offset    int64             `json:"offset"`
	Partition int32             `json:"partition"`
	Value     **any             `json:"value,omitzero"` // a string unless decode=1, as is Key
	Key       any               `json:"key,omitzero"`
	ValueB64  []byte            `json:"value_b64,omitzero"`
	KeyB64    []byte            `json:"key_b64,omitzero"`
	Reason    string            `json:"reason,omitzero"` // why the value cannot be decoded; Text or ValueB64 has it then
	Text      string            `json:"text,omitzero"`
	Deleted   bool              `json:"deleted,omitzero"`
	TimeMs    int64             `json:"time_ms,omitzero"`
	Headers   map[string]string `json:"headers,omitzero"`
}

// page ends the answer of every consume request.
type page struct {
	Count     int            `json:"count"`
	Truncated bool           `json:"truncated"`
	Skipped   int64          `json:"skipped,omitzero"`  // records that were deleted before they were read
	PastEnd   int64          `json:"past_end,omitzero"` // records that the group has committed past the end
	Stale     *monitor.Stale `json:"stale,omitzero"`
	held
}

// held explains an answer without messages, if open transactions withhold records.
type held struct {
	HeldBy []bus.Hold `json:"held_by,omitzero"`
}

type consumedAnswer struct {
	Messages  []message `json:"messages"`
	Next      int64     `json:"next_offset"`
	Committed *int64    `json:"committed_offset"` // null before the first commit
	page
}

type sharedAnswer struct {
	Messages []message `json:"messages"`
	Assigned []int32   `json:"assigned"`
	Warnings []string  `json:"warnings,omitzero"`
	page
}

type takenAnswer struct {
	Messages []leasedMessage `json:"messages"`
	Count    int             `json:"count"`
	Settled  *int            `json:"settled,omitzero"` // of POST
	Skipped  int64           `json:"skipped,omitzero"`
	Blocked  string          `json:"blocked,omitzero"`
	PastEnd  int64           `json:"past_end,omitzero"`
	Warnings []string        `json:"warnings,omitzero"`
	Stale    *monitor.Stale  `json:"stale,omitzero"`
	held
}

type leasedMessage struct {
	message
	Attempt int    `json:"attempt"`
	Receipt string `json:"receipt"`
}
