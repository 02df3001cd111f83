package api

import (
	"math"
	"strconv"

	"leat/api/access"
	"leat/api/node"
	"leat/api/records"
	"leat/api/transport"
	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// A followed partition as NDJSON, one JSON value a line:
//
//	{"meta":{"topic":"t","partition":0,"next_offset":7}}
//	{"offset":7,"partition":0,"value":"…","key":"…"}   any number of messages
//	{"heartbeat":{"next_offset":8}}
//	{"ok":false,"error":…}                             last line after an error
//
// With server-sent events, a message is the data of an unnamed event whose id is its offset.

// tail is one followed partition.
type tail struct {
	*transport.Stream
	node      *node.Node
	grants    access.Grants
	topic     bus.Topic
	partition int32
	next      log.Offset
	form      records.Form
}

// tail answers GET /broker/stream/{topic}/{partition}: it streams records as they are appended, beginning at an offset
// or at the end of the log.
func (h *consumeHandler) tail(req *transport.Request) error {
	t, err := h.node.TopicOf(req, access.Consume)
	if err != nil {
		return err
	}
	f := &tail{node: h.node, grants: req.Grants, topic: t}
	if f.partition, err = h.node.PathPartition(req, t); err != nil {
		return err
	}
	if f.form, err = h.form(req, t); err != nil {
		return err
	}
	offset, err := req.Params.Integer("offset", 0, math.MaxInt64, -1)
	if err != nil {
		return err
	}
	if offset, _, err = req.ResumeFrom(offset, 1); err != nil {
		return err
	}
	p, err := h.node.PartitionOf(req, t, f.partition, false)
	if err != nil {
		return err
	}
	f.next = log.Offset(offset)
	if offset < 0 {
		f.next = p.Next
	}
	if p.Deleted(f.next) > 0 {
		return offsetGone(f.next, p.First)
	}
	return req.Stream(access.Consume, node.CoversTopic(access.Consume, t.Name), func(s *transport.Stream) {
		f.Stream = s
		f.run()
	})
}

func offsetGone(offset, first log.Offset) *fault.Error {
	return fault.New(fault.OutOfRange, "offset_out_of_range", "Offset %d is deleted, the first record has offset %d",
		offset, first).
		With("first_offset", int64(first))
}

// run writes the records until the client disconnects, the server shuts down, the topic is deleted or retention deletes
// records that the client has not read yet. A slow client uses no extra memory and delays no other: its records are
// read from the log when it is ready for them.
func (f *tail) run() {
	meta := codecs.AppendJSONString([]byte(`{"topic":`), f.topic.Name)
	meta = appendField(meta, "partition", int64(f.partition))
	f.Event("meta", append(appendField(meta, "next_offset", int64(f.next)), '}'))
	if !f.Flush() {
		return
	}
	for {
		arrived, err := f.node.Wait(f.topic.Name, f.partition, f.next)
		if err == nil {
			var found, open bool
			if found, open, err = f.fill(); err == nil && found {
				if !open || !f.Flush() || f.Stopping() {
					return
				}
				continue
			}
		}
		if err != nil {
			f.Fail(err)
			return
		}
		switch f.Wait(arrived) {
		case transport.Ended:
			return
		case transport.Heartbeat:
			beat := strconv.AppendInt([]byte(`{"next_offset":`), int64(f.next), 10)
			beat = appendHolds(beat, f.node.BlockingTransactions(f.grants, f.topic.Name, f.partition))
			f.Event("heartbeat", append(beat, '}'))
			if !f.Flush() {
				return
			}
		}
	}
}

// fill reads the log once and writes the records to the stream, with a flush whenever the buffer is full. open is false
// if the stream has ended.
func (f *tail) fill() (found, open bool, err error) {
	frames, err := f.node.Read(f.topic.Name, f.partition, f.next, firstRead, f.Buffer)
	if deleted := f.node.StillHas(f.topic.Name, f.topic.ID); deleted != nil {
		return false, true, deleted
	}
	if err != nil {
		if p, gone := f.node.Partition(f.topic.Name, f.partition); gone == nil && p.Deleted(f.next) > 0 {
			return false, true, offsetGone(f.next, p.First)
		}
		return false, true, err
	}
	f.Buffer = frames.Bytes()
	if err := f.form.Decoder.Prepare(frames, f.next, math.MaxInt); err != nil {
		return false, true, err
	}
	records := frames.Records(f.next)
	for {
		record, ok := records.Next()
		if !ok {
			f.next = max(f.next, frames.Next()) // past hidden records
			return found, true, records.Err()
		}
		if f.Full() && !f.Flush() {
			return true, false, nil
		}
		f.Item(int64(record.Offset), func(dst []byte) []byte { return f.form.Append(dst, record, f.partition) })
		f.next = record.Offset + 1
		found = true
	}
}
