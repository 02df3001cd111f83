package recordbatch

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log"
)

// Append appends the next records of a cursor to dst: at least one, and no more than fit into maxBytes. next is the
// offset after the last of them; it is 0 if there was no record.
//
// The records form one batch, except for those that a producer sent and that have the time of their append. A batch of
// the type LogAppendTime has one timestamp for all its records, so these need a batch for each time.
func Append(dst []byte, records *log.Cursor, maxBytes int) (out []byte, next log.Offset) {
	end := len(dst) + maxBytes
	out, next, more := appendBatch(dst, records, maxBytes)
	for more {
		whole, before := len(out), *records
		var after log.Offset
		if out, after, more = appendBatch(out, records, end-whole); len(out) > end {
			*records = before
			return out[:whole], next
		}
		next = after
	}
	return out, next
}

// appendBatch is like Append for one batch. more reports that it ended at a record that needs another batch.
func appendBatch(dst []byte, records *log.Cursor, maxBytes int) (out []byte, next log.Offset, more bool) {
	start := len(dst)
	var base log.Offset
	var firstMs, maxMs int64
	count, appendTime := int32(0), false
	for {
		before := *records
		r, ok := records.Next()
		if !ok {
			break
		}
		ms := r.TimestampMs()
		if count == 0 {
			base, firstMs, maxMs, appendTime = r.Offset, ms, ms, r.Attributes.LackTimestamp()
			dst = append(dst, make([]byte, headerBytes)...)
		} else if r.Attributes.LackTimestamp() != appendTime || appendTime && ms != firstMs {
			*records, more = before, true
			break
		}
		whole := len(dst)
		dst = appendRecord(dst, &r, ms-firstMs, int64(r.Offset-base))
		if count > 0 && (len(dst)-start > maxBytes || r.Offset-base > math.MaxInt32) {
			dst, *records = dst[:whole], before
			break
		}
		count, next, maxMs = count+1, r.Offset+1, max(maxMs, ms)
	}
	if count == 0 {
		return dst, 0, false
	}
	b := dst[start:]
	header := kmsg.RecordBatch{
		FirstOffset: int64(base), Length: int32(len(b) - lengthEnd), PartitionLeaderEpoch: -1, Magic: magic,
		LastOffsetDelta: int32(next - base - 1), FirstTimestamp: firstMs, MaxTimestamp: maxMs,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: count,
	}
	if appendTime {
		header.Attributes = flagAppendTime
	}
	header.AppendTo(b[:0])
	setChecksum(b)
	return dst, next, more
}

func setChecksum(batch []byte) {
	binary.BigEndian.PutUint32(batch[checksumAt:], crc32.Checksum(batch[checkedFrom:], crc32.MakeTable(crc32.Castagnoli)))
}

// usualOverhead is how many bytes a record usually has besides its key, value and headers.
const usualOverhead = 8

func appendRecord(dst []byte, r *log.Record, timeDelta, offsetDelta int64) []byte {
	// The size comes first. Its own length is estimated, so that the record seldom has to be moved.
	size := len(r.Key) + len(r.Value) + len(r.Headers) + usualOverhead
	from := len(dst)
	to := from + kbin.VarintLen(int32(size))
	dst = append(slices.Grow(dst, 2*usualOverhead+size)[:to], 0)
	dst = binary.AppendVarint(binary.AppendVarint(dst, timeDelta), offsetDelta)
	dst = appendBytes(dst, r.Key, r.Key == nil)
	dst = appendBytes(dst, r.Value, r.Null())
	var null []int
	count := 0
	if len(r.Headers) > 0 {
		null = r.Attributes.Origin().NullHeaders
		for range r.Headers.All() {
			count++
		}
	}
	dst = binary.AppendVarint(dst, int64(count))
	place := 0
	for name, value := range r.Headers.All() {
		_, isNull := slices.BinarySearch(null, place)
		dst = appendBytes(appendBytes(dst, name, false), value, isNull)
		place++
	}
	var length [binary.MaxVarintLen32]byte
	return slices.Replace(dst, from, to, binary.AppendVarint(length[:0], int64(len(dst)-to))...)
}

// appendBytes appends bytes with their length in front, or null.
func appendBytes(dst, b []byte, null bool) []byte {
	if null {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}
