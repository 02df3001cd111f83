package change

import (
	"bytes"
	"encoding/json"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// rejectComparison finds the records that a new version has left out, as late rows or dead letters, and its
// predecessor has not. The predecessor is ahead, so it has logged a record by the time that the new version does.
//
// The comparison reads the new logs once, in chunks. It searches the old logs for each chunk, outward from the last
// match, until it has found all of its records or has seen both logs. So any order of the records gives the right
// result, and the usual one, which is about the same in both versions, takes linear time.
type rejectComparison struct {
	topics    bus.Topics
	old, next string // the IDs of the versions
	chunkSize int    // limits len(pending), apart from the records of one read
	// perRow means that the old version may have used one row of a record and left out another, so it matters how often a
	// record is in the logs.
	perRow bool

	read    [2]log.Offset            // how far the new logs have been read; indexed like rejectLogs
	near    [2]log.Offset            // the last match in each old log
	pending map[string]pendingReject // the part of the chunk that has not been found, by placeOf
	todo    []searchRange            // the parts of the old logs that have not been searched for it

	further int64   // the rows that the old logs lack
	trimmed int64   // the rows that had been trimmed from the old logs at the end of the last search
	example *reject // one of further, or else a row without a place; nil if there is neither
	// incomplete means that some rows could not be compared, because they were trimmed or have no place.
	incomplete bool
}

var rejectLogs = [2]output.Log{output.Late, output.Dead}

// rejectChunkSize takes about 16 MiB.
const rejectChunkSize = 100_000

type pendingReject struct {
	rows int32
	log  uint8 // an index of rejectLogs
	at   log.Offset
}

type searchRange struct {
	log      int // an index of rejectLogs
	from, to log.Offset
}

// reject is a late row or a dead letter.
type reject struct {
	output.Reject
	isLate bool
}

// String names the record or the row, and says why it was left out.
func (r *reject) String() string {
	const maxRowBytes = 200
	what, why := "the row "+output.Truncate(string(r.Value), maxRowBytes), r.Operator+": "+r.Reason
	if r.Offset != nil && r.Partition != nil {
		what = fmt.Sprintf("the record at offset %d in partition %d of topic %q", *r.Offset, *r.Partition, r.Topic)
	}
	if r.isLate {
		why = "it is late"
	}
	return fmt.Sprintf("%s (%s)", what, why)
}

func decodeReject(record []byte, of int) *reject {
	r := &reject{isLate: rejectLogs[of] == output.Late}
	_ = json.Unmarshal(record, &r.Reject) // the fields of a damaged record stay empty
	return r
}

// placeOf returns the beginning of an encoded output.Reject, which has its topic, partition and offset. It returns nil
// for a row that has no offset. That includes the rows that a sink has refused, and the negative offsets of the rows
// that a view has kept, which differ between two readers.
func placeOf(record []byte) []byte {
	_, rest, _ := bytes.Cut(record, []byte(`,"offset":`))
	digits := len(rest) - len(bytes.TrimLeft(rest, "0123456789"))
	if digits == 0 {
		return nil
	}
	return record[:len(record)-len(rest)+digits]
}

// hasFurther reports whether the new version has left out more rows than the trimmed part of the old logs can explain.
func (c *rejectComparison) hasFurther() bool { return c.further > c.trimmed }

// advance continues the comparison for about maxBytes of the logs. It reports whether it has compared all that the new
// logs had at the call. It ignores the rows for which isNeeded is false; isNeeded may be nil.
func (c *rejectComparison) advance(maxBytes int, isNeeded func(*reject) bool) (done bool, err error) {
	logs, err := c.partitions(c.next)
	for size := 0; err == nil && maxBytes > 0; maxBytes -= size {
		size = 0
		switch {
		case len(c.pending) > 0 && len(c.todo) > 0:
			size, err = c.search()
		case len(c.pending) > 0:
			err = c.endSearch()
		case c.read[0] < logs[0].Next:
			size, err = c.load(0, logs[0], isNeeded)
		case c.read[1] < logs[1].Next:
			size, err = c.load(1, logs[1], isNeeded)
		default:
			return true, nil
		}
	}
	if fault.KindOf(err) == fault.OutOfRange { // a log has just been trimmed, which the next call notices
		return false, nil
	}
	return false, err
}

// partitions returns the logs of a version. They are empty if it has not created them.
func (c *rejectComparison) partitions(id string) (logs [2]bus.Partition, err error) {
	for i, of := range rejectLogs {
		if logs[i], err = c.topics.Partition(of.Topic(id), 0); err != nil && fault.KindOf(err) != fault.NotFound {
			return logs, err
		}
	}
	return logs, nil
}

// scan calls visit for the records of one read of a log, and returns the offset after them and their size.
func (c *rejectComparison) scan(
	id string, r searchRange, visit func(log.Offset, []byte),
) (end log.Offset, size int, err error) {
	topic := rejectLogs[r.log].Topic(id)
	end, err = output.Scan(c.topics, topic, r.from, r.to, output.ReadBytes, new([]byte),
		func(first log.Offset, values, _ [][]byte) {
			for i, record := range values {
				size += len(record)
				visit(first+log.Offset(i), record)
			}
		})
	if err == nil && end == r.from && r.from < r.to {
		err = fault.New(fault.Unavailable, "not_ready", "%s cannot be read from offset %d yet", topic, end)
	}
	return end, size, err
}

// load reads the next chunk of a new log, and plans the search for it.
func (c *rejectComparison) load(of int, p bus.Partition, isNeeded func(*reject) bool) (size int, err error) {
	from, chunk := max(c.read[of], p.First), map[string]pendingReject{}
	add := func(at log.Offset, record []byte) {
		place := placeOf(record)
		switch {
		case isNeeded != nil && !isNeeded(decodeReject(record, of)):
		case place != nil:
			chunk[string(place)] = pendingReject{chunk[string(place)].rows + 1, uint8(of), at}
		default:
			c.incomplete = true
			if c.example == nil {
				c.example = decodeReject(record, of)
			}
		}
	}
	c.incomplete = c.incomplete || p.First > c.read[of]
	for from < p.Next && len(chunk) < c.chunkSize && size < maxComparedBytes {
		end, n, err := c.scan(c.next, searchRange{of, from, p.Next}, add)
		if err != nil {
			return size, err
		}
		from, size = end, size+n
	}
	old, err := c.partitions(c.old)
	if err == nil {
		c.read[of], c.pending = from, chunk
		c.todo = append(outward(of, old[of], c.near[of]), outward(1-of, old[1-of], c.near[1-of])...)
	}
	return size, err
}

// outward covers a log with ranges that grow with their distance from an offset, nearest first.
func outward(of int, p bus.Partition, near log.Offset) (ranges []searchRange) {
	low := min(max(near, p.First), p.Next)
	for high, step := low, log.Offset(1024); low > p.First || high < p.Next; step *= 2 {
		after, before := searchRange{of, high, min(high+step, p.Next)}, searchRange{of, max(low-step, p.First), low}
		ranges, low, high = append(ranges, after, before), before.from, after.to
	}
	return ranges
}

// search removes the records that the next read of an old log has from c.pending.
func (c *rejectComparison) search() (size int, err error) {
	r := &c.todo[0]
	p, err := c.topics.Partition(rejectLogs[r.log].Topic(c.old), 0)
	if err != nil {
		return 0, err
	}
	r.from = max(r.from, p.First)
	r.from, size, err = c.scan(c.old, *r, func(at log.Offset, record []byte) {
		place := placeOf(record)
		found, isPending := c.pending[string(place)]
		if !isPending {
			return
		}
		c.near[r.log] = at
		if found.rows--; found.rows > 0 && c.perRow {
			c.pending[string(place)] = found
		} else {
			delete(c.pending, string(place))
		}
	})
	if r.from >= r.to {
		c.todo = c.todo[1:]
	}
	return size, err
}

// endSearch counts the rows of the chunk that the old logs lack. The example is the first one, or the last one if the
// earlier ones may have been trimmed.
func (c *rejectComparison) endSearch() error {
	old, err := c.partitions(c.old)
	if err != nil {
		return err
	}
	needsExample := !c.hasFurther()
	c.trimmed = int64(old[0].First + old[1].First)
	var chosen pendingReject
	var record []byte
	for place, p := range c.pending {
		c.further++
		if c.perRow {
			c.further += int64(p.rows - 1)
		}
		if chosen.rows == 0 || (p.at < chosen.at) == (c.trimmed == 0) {
			chosen, record = p, append(append(record[:0], place...), '}')
		}
	}
	c.pending = nil
	if r, exists := output.RecordAt(c.topics, rejectLogs[chosen.log].Topic(c.next), 0, chosen.at); exists {
		record = r.Value // with its reason
	}
	if needsExample {
		c.example = decodeReject(record, int(chosen.log))
	}
	return nil
}
