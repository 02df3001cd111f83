package snapshot

import (
	"context"
	"errors"
	"maps"
	"math/bits"
	"slices"
	"sort"

	"leat/log"
	"leat/log/bus"
	"leat/queries/spec/sqltable"
)

// The index of a table with a key knows which records are the present rows. So a scan can read just those, as if the
// table had no key, and need not keep any row in memory.

// ErrNotIndexed is returned by Run, before any row, if the index cannot tell the present rows of a table with Present.
var ErrNotIndexed = errors.New("the present rows of a table are not indexed")

// MayBeIndexed reports whether the present rows of a table can usually be found with an index.
func (t Table) MayBeIndexed() bool {
	return t.Changes && t.Kind != sqltable.Query && t.hasPlainRecords() &&
		!slices.ContainsFunc(t.keyColumns(), func(column int) bool {
			key := t.Columns[column].Type
			return !hasOneNotation(key, nil) || key.IsNumber() && !key.IsInteger() // such as NaN
		})
}

// offsetSet is a sparse bitmap. The word with the number n has the offsets from 64n on. No word is 0.
type offsetSet map[log.Offset]uint64

func (s offsetSet) add(at log.Offset) { s[at/64] |= 1 << (at % 64) }

func (s offsetSet) remove(at log.Offset) {
	if s[at/64] &^= 1 << (at % 64); s[at/64] == 0 {
		delete(s, at/64)
	}
}

// presentRows has the offsets of the present rows of a partition at one moment. A run sees these rows numbered from 0,
// because a read returns consecutive offsets only. It is immutable.
type presentRows struct {
	words []presentWord // ascending
	count log.Offset
}

type presentWord struct {
	base   log.Offset // the offset of the lowest bit
	bits   uint64
	before log.Offset // the number of rows in the earlier words
}

func newPresentRows(set offsetSet) (r presentRows) {
	for _, n := range slices.Sorted(maps.Keys(set)) {
		r.words = append(r.words, presentWord{base: n * 64, bits: set[n], before: r.count})
		r.count += log.Offset(bits.OnesCount64(set[n]))
	}
	return r
}

// presentCursor is at one of the presentRows.
type presentCursor struct {
	bits uint64 // of the current word, without those of earlier rows; 0 at the end
	base log.Offset
	rest []presentWord
}

// seek returns a cursor at the row with a number, which has to be below count.
func (r *presentRows) seek(number log.Offset) presentCursor {
	i := sort.Search(len(r.words), func(i int) bool { return r.words[i].before > number }) - 1
	c := presentCursor{r.words[i].bits, r.words[i].base, r.words[i+1:]}
	for range number - r.words[i].before {
		c.next()
	}
	return c
}

func (c *presentCursor) offset() log.Offset { return c.base + log.Offset(bits.TrailingZeros64(c.bits)) }

func (c *presentCursor) next() {
	if c.bits &= c.bits - 1; c.bits == 0 && len(c.rest) > 0 {
		c.bits, c.base, c.rest = c.rest[0].bits, c.rest[0].base, c.rest[1:]
	}
}

// presentPartition serves the present rows of a partition to one run. Its reads do not overlap.
type presentPartition struct {
	presentRows
	stored []byte // the buffer for reads of the log
	rows   log.Block
}

// read returns up to maxBytes of rows, starting at row from.
func (p *presentPartition) read(from log.Offset, maxBytes int, buf []byte, read readFunc) (log.Frames, error) {
	if from >= p.count {
		return log.Frames{}, nil
	}
	c := p.seek(from)
	frames, err := read(c.offset(), maxBytes, p.stored)
	if err != nil {
		return log.Frames{}, err
	}
	p.stored = frames.Bytes()
	p.rows.Reset()
	records := frames.Records(c.offset())
	for c.bits != 0 {
		offset, _, value, ok := records.NextValue()
		if !ok || offset > c.offset() {
			break
		}
		if offset == c.offset() {
			p.rows.Add(nil, value)
			c.next()
		}
	}
	if err := records.Err(); err != nil {
		return log.Frames{}, err
	}
	if p.rows.Count == 0 {
		return log.Frames{}, errChanged("records were deleted")
	}
	return log.MemoryFrames(buf, from, 0, p.rows), nil
}

// servePresent makes a run read only the present rows of a table.
func (r *Reader) servePresent(ctx context.Context, t *topics, table Table) error {
	topic := t.frozen[table.Topic]
	if topic == nil { // the run reports that the topic is gone
		return nil
	}
	if slices.ContainsFunc(topic.partitions, func(at bus.Partition) bool { return at.First > 0 }) {
		return ErrNotIndexed // the plan for a table warns that it lacks rows
	}
	if !table.Pending.isRegular(table) {
		return ErrNotIndexed
	}
	var sets []offsetSet
	err := r.indexes.use(ctx, r.config.Topics, table, topic, func(x *index) error {
		if !x.reaches(topic) {
			return ErrNotIndexed
		}
		for p, at := range topic.partitions {
			sets = append(sets, x.presentAt(p, at.Next))
		}
		for key := range table.Pending.keys() {
			if at, exists := x.find([]byte(key), topic); exists {
				sets[at.partition].remove(at.offset)
			}
		}
		return nil
	})
	for i := 0; i < len(sets) && err == nil; i++ { // lookups need not wait for the sorting
		t.present[table.Topic] = append(t.present[table.Topic], presentPartition{presentRows: newPresentRows(sets[i])})
	}
	return err
}
