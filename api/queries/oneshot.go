package queries

import (
	"context"
	"encoding/json"

	"leat/api/access"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/adhoc/oneshot"
	"leat/queries/node/workload"
	"leat/queries/output"
)

// oneshotBytes is the approximate amount of memory that one source of a one-shot query may use. Reading the source
// stops there.
const oneshotBytes = 128 << 20

// Once answers the requests that query a range of records once.
type Once struct {
	node          *node.Node
	formats       oneshot.Decoders // nil: records are JSON
	responseBytes int
	tasks         *workload.Scheduler
}

// NewOnce returns the handler. An answer ends after the row that reaches responseBytes.
func NewOnce(n *node.Node, formats oneshot.Decoders, responseBytes int, tasks *workload.Scheduler) *Once {
	return &Once{n, formats, responseBytes, tasks}
}

// limits ends the reading before the scheduler would refuse its memory. The client can continue from there.
func (h *Once) limits() oneshot.Limits {
	return oneshot.Limits{
		Records: oneshot.MaxRecords, Bytes: oneshotBytes, Memory: h.tasks.Load().TaskLimit(), Answer: h.responseBytes,
	}
}

// readRange checks that the token covers a source and finds the range to read.
func (h *Once) readRange(req *transport.Request, s *oneshot.Source,
	pointer string) (r oneshot.Range, err error) {
	switch {
	case s.Topic == "":
		return r, fault.New(fault.Invalid, "missing_topic", "Topic name is required").With("pointer", pointer)
	case s.Partition < 0:
		return r, fault.New(fault.Invalid, "missing_partition", "Partition is required").With("pointer", pointer)
	}
	if err := node.CheckTopic(req, s.Topic, access.Query); err != nil {
		return r, err
	}
	t, err := h.node.Lookup(req, s.Topic)
	if err != nil {
		return r, err
	}
	if s.Group != "" {
		if err := h.node.CheckGroupOf(req, t, s.Group); err != nil {
			return r, err
		}
	}
	_, err = node.ReadPartition(h.node, req, &t, func(last int64) (int32, error) {
		if int64(s.Partition) > last {
			return 0, fault.New(fault.Invalid, "invalid_partition", "Topic %q has %d partitions, numbered from 0", t.Name,
				last+1).With("pointer", pointer+"/partition")
		}
		return s.Partition, nil
	})
	if err != nil {
		return r, err
	}
	p, err := h.node.PartitionOf(req, t, s.Partition, s.Offset < 0 && s.Group != "")
	if err != nil {
		return r, err
	}
	s.Mirrored = t.Mirrored
	r = oneshot.Range{From: s.Offset, End: p.Next}
	if r.From < 0 {
		r.From = p.First
		group := bus.GroupOffset{Group: s.Group, Topic: t.Name, Partition: s.Partition}
		committed, ok, err := h.node.Committed(group)
		if err != nil {
			return r, err
		}
		if ok && s.Group != "" {
			r.From = committed + 1
		}
	}
	if r.From < p.Next { // an offset past the end stays: there are no records to skip
		r.From = max(r.From, p.First)
	}
	return r, nil
}

// Found has the rows or the groups of a range of records.
type Found struct {
	OK         transport.OK      `json:"ok"`
	Rows       []json.RawMessage `json:"rows"`
	Aggregates []json.RawMessage `json:"aggregates"`
	Source     FoundIn           `json:"source"`
}

// FoundIn is the range that was read.
type FoundIn struct {
	Topic     string     `json:"topic"`
	Group     *string    `json:"group"`
	Partition int32      `json:"partition"`
	Next      log.Offset `json:"next_offset"`
	Consumed  int        `json:"consumed"`
	// Skipped counts the consumed records that cannot be decoded, have no valid event time, or fail an expression.
	Skipped int `json:"skipped,omitempty"`
}

// Query answers POST /broker/query: one range of one partition.
func (h *Once) Query(req *transport.Request) (a Found, err error) {
	_, body, err := readSpecText(req)
	if err != nil {
		return a, err
	}
	q, problems := oneshot.ParseQuery(req.Deadline(), body, h.formats)
	if q == nil {
		return a, problems.Fault()
	}
	found, err := output.RetryTrimmed(func() (none oneshot.QueryRows, _ error) {
		r, err := h.readRange(req, &q.Source, "/source")
		if err != nil {
			return none, err
		}
		return runTask(h.tasks, req, func(ctx context.Context) (oneshot.QueryRows, error) {
			return q.Run(ctx, h.node, r, h.limits())
		})
	})
	return Found{
		Rows: transport.NotNil(found.Rows), Aggregates: transport.NotNil(found.Aggregates),
		Source: FoundIn{
			q.Source.Topic, transport.OrNull(q.Source.Group), q.Source.Partition, found.Next, found.Consumed, found.Skipped,
		},
	}, err
}

// Joined has the joined rows of two ranges.
type Joined struct {
	OK    transport.OK      `json:"ok"`
	Rows  []json.RawMessage `json:"rows"`
	Next  JoinedOffsets     `json:"next_offsets"`
	Stats JoinStats         `json:"stats"`
}

// JoinedOffsets is the end of both ranges.
type JoinedOffsets struct {
	Left  log.Offset `json:"left"`
	Right log.Offset `json:"right"`
}

// JoinStats counts what a join has done.
type JoinStats struct {
	LeftScanned  int    `json:"left_scanned"`
	RightScanned int    `json:"right_scanned"`
	Rows         int    `json:"rows"`
	WatermarkMs  *int64 `json:"watermark_ms"`
	OuterLeft    int    `json:"outer_left"`
	OuterRight   int    `json:"outer_right"`
	DedupeOnce   bool   `json:"dedupe_once"`
	Truncated    bool   `json:"truncated"`
	// These are like FoundIn.Skipped.
	LeftSkipped  int `json:"left_skipped,omitempty"`
	RightSkipped int `json:"right_skipped,omitempty"`
}

// Join answers POST /broker/join: one range each of two partitions.
func (h *Once) Join(req *transport.Request) (a Joined, err error) {
	_, body, err := readSpecText(req)
	if err != nil {
		return a, err
	}
	j, problems := oneshot.ParseJoin(req.Deadline(), body, h.formats)
	if j == nil {
		return a, problems.Fault()
	}
	found, err := output.RetryTrimmed(func() (none oneshot.Joined, err error) {
		var ranges [2]oneshot.Range
		if ranges[0], err = h.readRange(req, &j.Left, "/left"); err != nil {
			return none, err
		}
		if ranges[1], err = h.readRange(req, &j.Right, "/right"); err != nil {
			return none, err
		}
		return runTask(h.tasks, req, func(ctx context.Context) (oneshot.Joined, error) {
			return j.Run(ctx, h.node, ranges, h.limits())
		})
	})
	return Joined{
		Rows: transport.NotNil(found.Rows), Next: JoinedOffsets{found.Next[0], found.Next[1]},
		Stats: JoinStats{
			found.Scanned[0], found.Scanned[1], len(found.Rows), found.Watermark, found.Outer[0], found.Outer[1], found.Once,
			found.Truncated, found.Skipped[0], found.Skipped[1],
		},
	}, err
}
