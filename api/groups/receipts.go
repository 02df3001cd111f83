package groups

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strings"

	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

// A receipt names one lease. It is the URL-safe base64 of these fields, whose numbers are uvarints:
//
//	topic ID | partition | offset | copy | attempt | lease | topic "/" group | CRC-32 of all that (4 bytes)
//
// It grants nothing, so it is not signed.

// AppendReceipt appends the receipt for a job.
func AppendReceipt(dst []byte, q work.Queue, j *work.Job) []byte {
	b := make([]byte, 0, 128)
	for _, n := range [...]uint64{
		q.TopicID, uint64(j.Partition), uint64(j.Offset), uint64(j.Copy), uint64(j.Attempt), uint64(j.Lease),
	} {
		b = binary.AppendUvarint(b, n)
	}
	b = append(append(append(b, q.Topic...), '/'), q.Group...)
	return base64.RawURLEncoding.AppendEncode(dst, binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

// ParseReceipt is the reverse of AppendReceipt. ok is false if the receipt is damaged.
func ParseReceipt(text string) (q work.Queue, j work.Job, ok bool) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	end := len(b) - crc32.Size
	if err != nil || end < 0 || crc32.ChecksumIEEE(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return q, j, false
	}
	b, ok = b[:end], true
	next := func(most uint64) uint64 {
		n, size := binary.Uvarint(b)
		b, ok = b[max(0, size):], ok && size > 0 && n <= most
		return n
	}
	q.TopicID = next(math.MaxUint64)
	j = work.Job{
		Partition: int32(next(math.MaxInt32)), Offset: log.Offset(next(math.MaxInt64 - 1)),
		Copy: uint32(next(math.MaxUint32)), Attempt: int(next(math.MaxInt32)), Lease: uint32(next(math.MaxUint32)),
	}
	q.Topic, q.Group, _ = strings.Cut(string(b), "/")
	return q, j, ok && bus.ValidTopic(q.Topic) && bus.ValidTopic(q.Group)
}
