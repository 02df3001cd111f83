package feeds

import (
	"context"
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
)

// Chunk has consecutive records of a partition, decoded. It does not change while it has users.
type Chunk struct {
	Values  [][]byte
	Offsets []log.Offset
	Times   []dataflow.Time // append times
	Headers []log.Headers   // nil if no reader needs them
	Keys    [][]byte        // the same

	ValueBytes int // of all records

	projection *projection
	columns    codecs.Columns
	bad        []codecs.RowError
	misfits    []string
	decode     codecs.Decoder
	framed     codecs.FramedDecoder // nil if decode needs no preparation
	buf        []byte
	texts      []byte // see packTexts

	ready  chan struct{} // closed when the chunk has been loaded, or could not be
	failed bool          // it could not be loaded

	// Guarded by Cache.mu.
	from, next log.Offset // the records from, but not next; next is 0 while the chunk is being loaded
	users      int        // readers that have acquired it
	bytes      int64
	removed    bool // from feed.chunks
}

// Limits for the memory of columns. They matter if records are small, or if the readers need many different members.
const (
	maxRows  = 16 << 10
	maxCells = 1 << 20
)

// load reads and decodes the records from an offset on. It returns false if that fails, without the error: the reader
// gets the same error when it reads by itself.
func (c *Chunk) load(ctx context.Context, r *Reader) (ok bool) {
	defer func() { fault.LogPanic(r.Logger, "decoding shared records", recover()) }()
	frames, err := r.Log.Read(r.Source.Topic, r.Number, c.from, r.ReadBytes, c.buf)
	if err != nil {
		return false
	}
	c.buf = frames.Bytes()
	c.Values, c.Offsets, c.Times = c.Values[:0], c.Offsets[:0], c.Times[:0]
	c.Headers, c.Keys, c.ValueBytes = c.Headers[:0], c.Keys[:0], 0
	cursor := frames.Records(c.from)
	most := max(1, min(maxRows, maxCells/max(1, len(c.projection.paths))))
	var before log.Cursor
	for len(c.Values) < most {
		if c.projection.keys {
			before = cursor
		}
		offset, timeMs, value, more := cursor.NextValue()
		if !more {
			break
		}
		c.Values, c.Offsets, c.Times = append(c.Values, value), append(c.Offsets, offset),
			append(c.Times, dataflow.Time(timeMs))
		c.ValueBytes += len(value)
		if c.projection.headers {
			c.Headers = append(c.Headers, cursor.Headers())
		}
		if c.projection.keys {
			record, _ := before.Next()
			c.Keys = append(c.Keys, record.Key)
		}
	}
	if cursor.Err() != nil || len(c.Values) == 0 {
		return false
	}
	if c.framed != nil && c.framed.Prepare(ctx, c.Values) != nil {
		return false
	}
	c.bad, c.misfits = c.decode.Decode(c.Values, &c.columns), nil
	if c.framed != nil {
		c.misfits = c.framed.Misfits()
	}
	c.packTexts()
	return true
}

// maxPackedText is the length up to which texts are packed.
const maxPackedText = 24

// packTexts copies the short texts of each column next to each other. In the records each of them has a cache line of
// its own, which every reader would have to load.
func (c *Chunk) packTexts() {
	c.texts = c.texts[:0]
	for k := range c.columns.Cols {
		texts := c.columns.Cols[k].Strs
		for row, text := range texts {
			if len(text) > 0 && len(text) <= maxPackedText {
				c.texts = append(c.texts, text...) // if it grows, earlier texts keep the old memory
				texts[row] = unsafe.String(&c.texts[len(c.texts)-len(text)], len(text))
			}
		}
	}
}

// size is the approximate memory of the chunk.
func (c *Chunk) size() int64 {
	const row, cell = 24 + 8 + 8, 1 + 8 + 16
	return int64(cap(c.buf) + cap(c.texts) + cap(c.Values)*row + cap(c.Values)*len(c.projection.paths)*cell)
}
