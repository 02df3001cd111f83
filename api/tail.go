package api

import (
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"leat/api/access"
	"leat/api/fanout"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/records"
	"leat/api/transport"
	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
	"leat/queries/engine/monitor"
)

// A followed partition as NDJSON, one JSON value a line:
//
//	{"meta":{"topic":"t","topic_id":"3","partition":0,"next_offset":7}}
//	{"offset":7,"partition":0,"value":"…","key":"…"}   any number of messages
//	{"heartbeat":{"next_offset":8}}
//	{"ok":false,"error":…}                             last line after an error
//
// While the node is stale, "meta" and "heartbeat" have the field "stale". A heartbeat follows each change of that.
//
// While the object store is needed to find the time at which the stream begins and does not answer, the stream has no
// position. It then sends heartbeats with only "waiting" and "stale", and "meta" follows them.
//
// A topic that is deleted and created again gets another "topic_id". A client that resumes can send it as a parameter.
//
// With server-sent events, a message is the data of an unnamed event whose id is its offset.
//
// A followed topic has "next_offsets":[7,0,3] in place of "partition" and "next_offset", with an element for each
// partition. The id of an event is the same list without brackets.

// growthCheck is how often the idle stream of a topic looks for new partitions.
const growthCheck = time.Second

// searchRetry is how often a stream that begins at a time asks the object store again.
const searchRetry = time.Second

// tail is a stream of the records of one partition, or of all partitions of a topic.
type tail struct {
	*transport.Stream
	node      *node.Node
	grants    access.Grants
	ctx       context.Context // ends when the server has shut down
	timeout   time.Duration   // for a new partition to become known to this node
	topic     bus.Topic
	whole     bool // all partitions are followed, and cursors[p] is that of partition p
	cursors   []cursor
	since     int64 // the time at which the stream begins, if it has one
	unplaced  []int // the cursors that have yet to move to that time
	form      records.Form
	freshness *node.Freshness
	followers *fanout.Groups[tailFollowers, tailPage]
	key       tailFollowers // without a partition
}

// cursor is the position of a stream in a partition.
type cursor struct {
	partition int32
	next      log.Offset
	arrived   <-chan struct{}            // closed when there may be records from next on; nil if the log has to be read
	unread    error                      // why the object store has not delivered the record at next, or nil
	follower  *fanout.Follower[tailPage] // nil before the first read
}

func (c *cursor) isIdle() bool { return c.arrived != nil && !tick.IsClosed(c.arrived) }

// tail answers GET /broker/stream/{topic}/{partition}: it streams records as they are appended, beginning at an offset,
// at a time or at the end of the log.
func (h *consumeHandler) tail(req *transport.Request) error {
	t, err := h.node.TopicOf(req, access.Consume)
	if err != nil {
		return err
	}
	if err := checkTopicID(req, t); err != nil {
		return err
	}
	partition, err := h.node.PathPartition(req, t)
	if err != nil {
		return err
	}
	offset, err := req.Params.Integer("offset", 0, math.MaxInt64, -1)
	if err != nil {
		return err
	}
	if offset, _, err = req.ResumeFrom(offset, 1); err != nil {
		return err
	}
	p, err := h.node.PartitionOf(req, t, partition, false)
	if err != nil {
		return err
	}
	var offsets []log.Offset
	if offset >= 0 {
		offsets = append(offsets, log.Offset(offset))
	}
	return h.stream(req, &tail{topic: t}, []bus.Partition{p}, offsets)
}

// tailTopic answers GET /broker/stream/{topic}, which is like tail for all present and future partitions.
func (h *consumeHandler) tailTopic(req *transport.Request) error {
	t, partitions, err := h.node.LatestWithPartitions(req, access.Consume)
	if err != nil {
		return err
	}
	if err := checkTopicID(req, t); err != nil {
		return err
	}
	offsets, err := resumedOffsets(req, t)
	if err != nil {
		return err
	}
	return h.stream(req, &tail{topic: t, whole: true}, partitions, offsets)
}

// checkTopicID returns an error if the request resumes the stream of another topic with the same name.
func checkTopicID(req *transport.Request, t bus.Topic) error {
	text, given := req.Params.Get("topic_id")
	if !given {
		return nil
	}
	id, err := strconv.ParseUint(text, 10, 64)
	switch {
	case err != nil:
		return httperror.InvalidParameter("topic_id", `has to be the "topic_id" of a stream's "meta", not %q`,
			httperror.Clip(text))
	case id != t.ID:
		return fault.New(fault.Conflict, "topic_recreated",
			"Topic %q was deleted and created again, so the offsets of the stream no longer apply", t.Name)
	}
	return nil
}

// resumedOffsets returns the next offset in each partition of a topic, nil if the request has none. Partitions that
// have been added since the client's list was made begin at 0.
func resumedOffsets(req *transport.Request, t bus.Topic) ([]log.Offset, error) {
	name := "offsets"
	text, given := req.Params.Get(name)
	if id := req.Header("Last-Event-ID"); len(id) > 0 {
		name = "Last-Event-ID"
		text = string(id)
	} else if !given {
		return nil, nil
	}
	list := strings.Split(strings.Trim(text, "[]"), ",")
	if len(list) > int(t.Partitions) {
		return nil, httperror.InvalidParameter(name, "has %d offsets, but the topic has only %d partitions", len(list),
			t.Partitions)
	}
	offsets := make([]log.Offset, t.Partitions)
	for p, element := range list {
		n, err := strconv.ParseUint(strings.TrimSpace(element), 10, 63)
		if err != nil {
			return nil, httperror.InvalidParameter(name, "has to be the next offset of each partition, like 7,0,3, not %q",
				httperror.Clip(text))
		}
		offsets[p] = log.Offset(n)
	}
	return offsets, nil
}

// stream completes f and runs it. Each partition begins at its element of offsets. If that is nil, they begin at the
// time in the parameter from, or else at their ends.
func (h *consumeHandler) stream(req *transport.Request, f *tail, list []bus.Partition, offsets []log.Offset) error {
	since, err := req.Params.Instant("from")
	if err != nil {
		return err
	}
	f.node = h.node
	f.grants = req.Grants
	f.ctx = req.UntilShutdown()
	f.timeout = h.limits.CallTimeout
	if f.form, err = h.form(req, f.topic); err != nil {
		return err
	}
	f.followers = &h.followers
	f.key = tailFollowers{topicID: f.topic.ID, grants: req.Grants.Key(), base64: f.form.Base64, timed: f.form.Timed}
	if f.form.Decoder != nil {
		f.key.decode = true
		f.key.schemas, _ = h.schemas.Changed()
	}
	for i, p := range list {
		c := cursor{partition: p.Partition, next: p.Next}
		switch {
		case offsets != nil:
			c.next = offsets[i]
		case since != math.MinInt64:
			c.next = p.First
			if since > 0 || p.Local == 0 { // no record precedes the time 0, so the object store need not be asked
				f.unplaced = append(f.unplaced, i)
			}
		}
		if p.Deleted(c.next) > 0 {
			return c.gone(p.First)
		}
		f.cursors = append(f.cursors, c)
	}
	f.since = since
	pending := f.place()
	if pending != nil && !tiered.IsPending(pending) {
		return pending
	}
	f.freshness = h.node.NewFreshness(req, f.stale)
	return req.Stream(access.Consume, node.CoversTopic(access.Consume, f.topic.Name), func(s *transport.Stream) {
		f.Stream, s.Status = s, f.freshness
		defer f.leave()
		if f.awaitPlaces(pending) {
			f.run()
		}
	})
}

// place moves the unplaced cursors to the time at which the stream begins. It can be called again after an error.
func (f *tail) place() error {
	for ; len(f.unplaced) > 0; f.unplaced = f.unplaced[1:] {
		c := &f.cursors[f.unplaced[0]]
		offset, err := f.node.OffsetAtTime(f.topic.Name, c.partition, f.since)
		if err != nil {
			return err
		}
		c.next = max(c.next, offset)
	}
	return nil
}

// awaitPlaces repeats place, whose last result is err, until the object store answers. No record is sent meanwhile,
// because a client could not resume after it without the offsets of all partitions. It returns false if the stream has
// ended.
func (f *tail) awaitPlaces(err error) bool {
	for wake := transport.Heartbeat; tiered.IsPending(err); {
		if wake == transport.Heartbeat {
			beat := codecs.AppendJSONString([]byte(`{"waiting":`), fault.As(err).Message)
			f.Event("heartbeat", append(f.freshness.Append(beat), '}'))
			if !f.Flush() {
				return false
			}
		}
		if wake = f.WaitAny([]any{time.After(searchRetry)}); wake == transport.Ended {
			return false
		}
		err = f.place()
		if deleted := f.node.StillHas(f.topic.Name, f.topic.ID); deleted != nil {
			err = deleted
		}
	}
	if err != nil {
		f.Fail(err)
	}
	return err == nil
}

func (f *tail) stale() *monitor.Stale {
	if f.whole {
		return f.node.StaleTopic(f.topic.Name)
	}
	return f.node.StaleTopic(f.topic.Name, f.cursors[0].partition)
}

// gone returns the error for a cursor whose next record has been deleted.
func (c *cursor) gone(first log.Offset) *fault.Error {
	return fault.New(fault.OutOfRange, "offset_out_of_range",
		"Offset %d has been deleted; the first available offset is %d", c.next, first).
		With("first_offset", int64(first)).With("partition", c.partition)
}

// run writes the records until the client disconnects, the server shuts down, the topic is deleted or retention deletes
// records that the client has not read yet. A slow client uses no extra memory and delays no other: its records are
// read from the log when it is ready for them.
func (f *tail) run() {
	meta := codecs.AppendJSONString([]byte(`{"topic":`), f.topic.Name)
	meta = append(strconv.AppendUint(append(meta, `,"topic_id":"`...), f.topic.ID, 10), '"')
	if f.whole {
		f.setID() // a browser that reconnects before its first record must not begin at the new end
	} else {
		meta = appendField(meta, "partition", int64(f.cursors[0].partition))
	}
	f.Event("meta", append(f.freshness.Append(f.appendPastEnd(f.appendPosition(append(meta, ',')))), '}'))
	for open := f.Flush(); open; {
		found, more, err := f.round()
		switch {
		case err != nil:
			f.Fail(err)
			return
		case found:
			open = more && f.Flush() && !f.Stopping()
		default:
			open = f.idle()
		}
	}
}

// round reads each partition that may have records once, so that none has to wait for the backlog of another.
func (f *tail) round() (found, open bool, err error) {
	if err := f.addPartitions(); err != nil {
		return false, true, err
	}
	for i := range f.cursors {
		c := &f.cursors[i]
		if c.isIdle() {
			continue
		}
		some, open, err := f.advance(c)
		if err != nil || !open {
			return some, open, err
		}
		if some {
			c.arrived = nil
			found = true
		}
	}
	return found, true, nil
}

// advance writes the next records of a partition, and sets c.arrived. open is false if the stream has ended.
func (f *tail) advance(c *cursor) (found, open bool, err error) {
	if p := f.sharedPage(c); p != nil {
		c.arrived = p.arrived
		found, open = f.sendPage(c, p)
		return found, open, nil
	}
	if c.arrived, err = f.node.Wait(f.topic.Name, c.partition, c.next); err != nil {
		return false, true, err
	}
	return f.fill(c)
}

// addPartitions gives the stream of a topic a cursor for each new partition.
func (f *tail) addPartitions() error {
	if !f.whole {
		return nil
	}
	t, _ := f.node.Topic(f.topic.Name) // fill notices if it has been deleted
	for p := int32(len(f.cursors)); p < t.Partitions; p++ {
		ctx, cancel := context.WithTimeout(f.ctx, f.timeout)
		_, err := f.node.AwaitPartition(ctx, t.Name, p)
		cancel()
		if err != nil {
			return err
		}
		f.cursors = append(f.cursors, cursor{partition: p})
	}
	return nil
}

// idle waits until there may be records, or sends a heartbeat. It returns false if the stream has ended.
func (f *tail) idle() bool {
	var wake transport.Wake
	if f.whole {
		channels := []any{time.After(growthCheck)}
		for _, c := range f.cursors {
			channels = append(channels, c.arrived)
		}
		wake = f.WaitAny(channels)
	} else {
		wake = f.Wait(f.cursors[0].arrived)
	}
	if wake != transport.Heartbeat {
		return wake == transport.Arrived
	}
	var partitions []int32
	for i := range f.cursors {
		partitions = append(partitions, f.cursors[i].partition)
		f.cursors[i].arrived = nil // a read also notices that the topic is gone
	}
	beat := appendHolds(f.appendPosition([]byte{'{'}), f.node.BlockingTransactions(f.grants, f.topic.Name, partitions...))
	f.Event("heartbeat", append(f.freshness.Append(f.appendUnread(f.appendPastEnd(beat))), '}'))
	return f.Flush()
}

// appendUnread appends why the stream does not get some records from the object store, if there are such.
func (f *tail) appendUnread(dst []byte) []byte {
	for _, c := range f.cursors {
		if c.unread != nil {
			return codecs.AppendJSONString(append(dst, `,"waiting":`...), fault.As(c.unread).Message)
		}
	}
	return dst
}

// appendPosition appends the member with which a client can resume the stream.
func (f *tail) appendPosition(dst []byte) []byte {
	if !f.whole {
		return f.appendOffsets(append(dst, `"next_offset":`...))
	}
	return append(f.appendOffsets(append(dst, `"next_offsets":[`...)), ']')
}

// appendPastEnd appends how many future records the stream will skip, if cursors are beyond the ends of partitions.
func (f *tail) appendPastEnd(dst []byte) []byte {
	var past int64
	for _, c := range f.cursors {
		if p, err := f.node.Partition(f.topic.Name, c.partition); err == nil { // fill reports the error
			past += max(0, min(int64(c.next-p.End()), math.MaxInt64-past))
		}
	}
	if past == 0 {
		return dst
	}
	return appendField(dst, "past_end", past)
}

func (f *tail) appendOffsets(dst []byte) []byte {
	for i, c := range f.cursors {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendInt(dst, int64(c.next), 10)
	}
	return dst
}

// setID gives the next event the id that resumes the stream at the cursors.
func (f *tail) setID() {
	if !f.whole {
		f.ID(int64(f.cursors[0].next) - 1)
	} else if f.Events {
		f.TextID(string(f.appendOffsets(nil)))
	}
}

// readFrames reads the log into the buffer of the stream.
func (f *tail) readFrames(c *cursor) (log.Frames, error) {
	defer f.BeginRead().End()
	frames, err := f.node.ReadReady(f.topic.Name, c.partition, c.next, firstRead, f.Buffer, true, false)
	f.Buffer = frames.Bytes()
	return frames, err
}

// textBytes estimates the size of records as JSON.
func textBytes(frames log.Frames) int { return frames.SizeBytes() * 3 / 2 }

// read is like readFrames, but also reserves the memory to send the records.
func (f *tail) read(c *cursor) (log.Frames, error) {
	frames, err := f.readFrames(c)
	if err != nil || frames.Empty() {
		return frames, err
	}
	size := textBytes(frames)
	if f.TryReserve(size) {
		return frames, nil
	}
	if err := f.Reserve(size); err != nil {
		return log.Frames{}, err
	}
	return f.readFrames(c)
}

// fill reads the log once and writes the records to the stream, with a flush whenever the buffer is full. open is false
// if the stream has ended.
func (f *tail) fill(c *cursor) (found, open bool, err error) {
	var downloads <-chan struct{}
	if c.unread != nil {
		downloads = f.node.Downloads()
	}
	frames, err := f.read(c)
	if deleted := f.node.StillHas(f.topic.Name, f.topic.ID); deleted != nil {
		return false, true, deleted
	}
	c.unread = nil
	if tiered.IsPending(err) { // the stream stays open, and serves the other partitions
		c.unread = err
		if downloads != nil { // otherwise arrived is closed, and the next round asks for the channel before it reads
			c.arrived = downloads
		}
		return false, true, nil
	}
	if err != nil {
		if p, gone := f.node.Partition(f.topic.Name, c.partition); gone == nil && p.Deleted(c.next) > 0 {
			return false, true, c.gone(p.First)
		}
		return false, true, err
	}
	if err := f.form.Decoder.Prepare(frames, c.next, math.MaxInt); err != nil {
		return false, true, err
	}
	records := frames.Records(c.next)
	for {
		record, ok := records.Next()
		if !ok {
			c.next = max(c.next, frames.Next()) // past hidden records
			return found, true, records.Err()
		}
		if !f.send(c, record.Offset, func(dst []byte) []byte { return f.form.Append(dst, record, c.partition) }) {
			return true, false, nil
		}
		found = true
	}
}

// send adds the record at an offset, after a flush if the buffer is full. It returns false if the stream has ended.
func (f *tail) send(c *cursor, offset log.Offset, record func(dst []byte) []byte) bool {
	if f.Full() && !f.Flush() {
		return false
	}
	c.next = offset + 1
	f.setID()
	f.Unnumbered(record)
	return true
}
