package running

import (
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// chunk has rows of a batch that have been evaluated, and have not been added to their groups yet.
type chunk struct {
	rows     []input
	keys     []byte
	operands aggregates.Operands // of one row after the other
	width    int                 // operands of a row
	current  grouping.Input
}

func (c *chunk) eachKey(yield func([]byte) bool) {
	for i, from := 0, 0; i < len(c.rows) && yield(c.keys[from:c.rows[i].keyEnd]); i++ {
		from = c.rows[i].keyEnd
	}
}

// input is a row of a chunk.
type input struct {
	hash   uint64
	keyEnd int    // in chunk.keys
	bytes  int    // size of the key and the texts of the operands
	reason string // why the row is a dead letter, unless it is late
	hasKey bool
}

// The limits of a chunk. It is long enough that the lock is seldom passed on.
const (
	chunkRows  = 512
	chunkBytes = 256 << 10
)

// Process implements dataflow.Operator.
func (a *Aggregate) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if b.Lane() >= a.sources {
		return fmt.Errorf("source %d of %d", b.Lane(), a.sources)
	}
	a.compute.Widen(b)
	c := a.chunks.Get().(*chunk)
	for rows := b.Selected; len(rows) > 0; rows = rows[len(c.rows):] {
		a.evaluate(c, b, rows)
		if err := a.addChunk(c, b, rows, out); err != nil {
			return err
		}
		clear(c.operands[:len(c.rows)*c.width])
	}
	c.keys = operators.Reusable(c.keys)
	a.chunks.Put(c)
	return nil
}

// evaluate fills a chunk with the first of the rows.
func (a *Aggregate) evaluate(c *chunk, b *dataflow.Batch, rows []int32) {
	rows = rows[:min(len(rows), chunkRows)]
	if c.width = a.List.Operands(); len(c.operands) < len(rows)*c.width {
		c.operands = make(aggregates.Operands, len(rows)*c.width)
	}
	c.rows, c.keys = c.rows[:0], c.keys[:0]
	for i, size := 0, 0; i < len(rows) && size < chunkBytes; i++ {
		in := input{reason: a.ComputeKey(a.compute, &c.current, b, int(rows[i]))}
		if in.hasKey = in.reason == ""; in.hasKey {
			c.keys = append(c.keys, c.current.Key...)
			c.current.Operands = c.operands[i*c.width:][:c.width]
			in.reason = a.EvaluateOperands(&c.current, b, int(rows[i]))
			in.hash, in.bytes = codecs.KeyHash(c.current.Key), len(c.current.Key)+c.current.Operands.Detach(b)
		}
		in.keyEnd = len(c.keys)
		c.rows, size = append(c.rows, in), size+in.bytes
	}
}

// addChunk adds the rows of a chunk, which are the first of the given ones, to their groups.
func (a *Aggregate) addChunk(c *chunk, b *dataflow.Batch, rows []int32, out dataflow.Emitter) error {
	a.mu.Lock()
	finished := false
	defer func() {
		if !finished && a.err == nil {
			a.err = dataflow.ErrInterrupted
		}
		a.mu.Unlock()
	}()
	if a.err != nil {
		return a.err
	}
	a.trim()
	a.ends.sorted, a.ends.walk, a.ends.walked = nil, keyed.Walk{}, false
	if a.reserve(len(c.rows)); a.loading {
		a.entries.Prefetch(c.eachKey)
	}
	used, from, before, cached := 0, 0, a.variable(), len(a.groups)
	for i := range c.rows {
		in, row := &c.rows[i], int(rows[i])
		r := rowOf{key: c.keys[from:in.keyEnd], hash: in.hash, source: uint32(max(b.Lane(), 0)), t: b.Times[row],
			operands: c.operands[i*c.width:][:c.width], takenBack: b.TakenBack != nil && b.TakenBack[row]}
		if from = in.keyEnd; a.ttl > 0 {
			r.watermark = b.Watermarks[row]
		}
		switch {
		case a.ttl > 0 && r.t < r.watermark && (a.strict || !in.hasKey || !a.isWithin(&r)):
			out.Late(b, row, r.t, r.t.Plus(int64(a.ttl)))
		case in.reason != "":
			out.Dead(b, row, in.reason)
		case in.bytes > smallRowBytes:
			if used++; a.err == nil {
				a.err = a.addLarge(&r, b)
			}
		default:
			used++
			a.add(&r)
		}
	}
	a.compact()
	a.loading = 8*(len(a.groups)-cached) > len(c.rows)
	a.unflushed += max(0, a.variable()-before)
	if finished = true; b.Source >= 0 {
		out.Used(used)
	}
	return a.err
}

// smallRowBytes is the size up to which a row is not charged, see dataflow.Batch.Charge.
const smallRowBytes = 1 << 10

// addLarge is like add, and charges what the row adds to the state.
func (a *Aggregate) addLarge(r *rowOf, b *dataflow.Batch) error {
	grown := 0
	if !a.groups[a.load(r.hash, r.key)].exists {
		grown = len(r.key)
	}
	before := a.variable()
	a.add(r)
	return b.Charge(grown + int(a.variable()-before))
}
