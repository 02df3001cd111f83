package sample

import (
	"bytes"
	"context"

	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
)

// Copies is how many times the records of a sample are in memory: as they are stored, and decoded.
const Copies = 2

const (
	// maxSampleBytes is the size of the values at which a sample ends.
	maxSampleBytes = 8 << 20
	// maxSampleRecords limits a sample of short values.
	maxSampleRecords = 100_000
	// backgroundBytes is the memory for the samples of warnings if a context has no meter.
	backgroundBytes = 4 << 20
	// forecastBytes is the size from which a sample reserves all that it expects to need.
	forecastBytes = 128 << 10
	recordBytes   = 128 // of a log.Record without its data
)

type meterKey struct{}

// leasedMeter is a meter that may be used only until a context ends, because a plan can outlive its request and still
// has the values of that context.
type leasedMeter struct {
	memory.Meter
	until context.Context
}

// WithMeter returns a context whose samples count in m, which has to be safe for concurrent use. They share one
// reservation, because a sample is dropped before the next one is taken.
func WithMeter(ctx context.Context, m memory.Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, leasedMeter{m, ctx})
}

// Release returns the memory of the samples that were taken with ctx.
func Release(ctx context.Context) { meterOf(ctx).Release() }

func meterOf(ctx context.Context) memory.Meter {
	if m, ok := ctx.Value(meterKey{}).(leasedMeter); ok && m.until.Err() == nil {
		return m.Meter
	}
	return memory.Uncounted(backgroundBytes)
}

// NewReader returns a reader whose samples count in the meter of ctx. records is nil if there are none.
func NewReader(ctx context.Context, topics bus.TopicReader, records output.Reader) Reader {
	return Reader{topics: topics, records: records, memory: meterOf(ctx)}
}

// collection is a sample that is being read. It copies records, so that they do not keep their read buffers.
type collection struct {
	Reader
	topic string
	// expected is the number of records that a sample for inferring types is going to have. Such a sample waits for its
	// memory, because a smaller one could change a query. If it is 0, the sample ends early when memory is short.
	expected int

	taken      []log.Record
	valueBytes int
	bytes      int // of taken
	full       bool
	buf        []byte
}

// read reads a partition once, and takes up to most records. It returns the offset after the last one.
func (c *collection) read(p int32, from log.Offset, maxBytes, most int) (next log.Offset) {
	frames, err := c.readFrames(p, &from, maxBytes)
	if err != nil {
		return from
	}
	cursor := frames.Records(from)
	for r, ok := cursor.Next(); ok && most > 0; r, ok = cursor.Next() {
		size := recordBytes + len(r.Key) + len(r.Value) + len(r.Headers) + len(r.Attributes)
		if c.expected > 0 {
			r, size = log.Record{Offset: r.Offset, TimeMs: r.TimeMs, Value: r.Value}, recordBytes+len(r.Value)
		} else if !c.hasRoom(size) {
			c.full = true
			break
		}
		r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
		r.Headers, r.Attributes = bytes.Clone(r.Headers), bytes.Clone(r.Attributes)
		c.taken = append(c.taken, r)
		c.bytes += size
		c.valueBytes += len(r.Value)
		from, most = r.Offset+1, most-1
	}
	c.full = c.full || c.valueBytes >= maxSampleBytes || len(c.taken) >= maxSampleRecords
	return from
}

// readUpTo is like read, but reads as often as it takes, up to the offset end.
func (c *collection) readUpTo(p int32, from, end log.Offset, most int) (next log.Offset) {
	most += len(c.taken)
	for before := log.Offset(-1); before < from && from < end && len(c.taken) < most && !c.full; {
		before, from = from, c.read(p, from, maxBytes/4, most-len(c.taken))
	}
	return from
}

// hasRoom reserves the memory for another record of a sample that may end early.
func (c *collection) hasRoom(size int) bool {
	if len(c.taken) == 0 {
		return c.memory.TryReserve(size)
	}
	return c.bytes < maxSampleBytes && c.memory.ReserveSpare(c.bytes+size)
}

// readFrames reads a partition. If the sample waits for its memory, it reserves that for the records too. It
// moves from past records that have just been deleted.
func (c *collection) readFrames(p int32, from *log.Offset, maxBytes int) (log.Frames, error) {
	read := func() (log.Frames, error) {
		defer c.memory.BeginRead()()
		frames, at, err := output.ReadRemaining(c.topics, c.records, c.topic, p, *from, maxBytes, c.buf)
		*from, c.buf = at, frames.Bytes()
		return frames, err
	}
	frames, err := read()
	if err != nil || c.expected == 0 {
		return frames, err
	}
	need := c.bytes + frames.SizeBytes()
	if need > forecastBytes && c.bytes <= forecastBytes { // otherwise many samples could each get a part, and wait
		cursor := frames.Records(*from)
		r, _ := cursor.Next()
		need = max(need, min(c.expected*(recordBytes+len(r.Value)), maxSampleBytes+frames.SizeBytes()))
	}
	if c.memory.TryReserve(need) {
		return frames, nil
	}
	c.buf = nil
	if err := c.memory.Reserve(need); err != nil { // the request has ended
		c.full = true
		return log.Frames{}, err
	}
	return read()
}

func (c *collection) values() (values [][]byte) {
	for i := range c.taken {
		values = append(values, c.taken[i].Value)
	}
	return values
}
