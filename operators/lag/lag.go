// Package lag adds values of the row before to each row of the same key.
package lag

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators/held"
	"leat/operators/internal/entry"
)

// Config configures a Lag.
type Config struct {
	By         []int // columns that form the key
	Values     []int // columns of which the next row of the key gets the values
	Columns    []int // by value: the column that it is put in
	WithinMs   int64 // a row gets no values from one that is older by this or more
	Partitions int   // number of source partitions, 0 after an exchange
}

// Lag adds values of the row before to each row, in the order of package held. The first row of a key gets nulls.
type Lag struct {
	Config
	rows held.Rows
	keys map[string]*previous
	// first and last are the ends of the list of keys, in order of event time.
	first, last *previous
	bytes       int64 // memory of the keys
	changed     int64 // memory of those that no snapshot has
}

// previous has the values of the last row of a key. It is replaced, never changed, when the key has a new row.
type previous struct {
	key           string
	t             dataflow.Time
	values        []byte // see entry.AppendValue
	before, after *previous
	saved         bool // a snapshot has it
}

func (p *previous) size() int64 { return int64(len(p.key)+len(p.values)) + 160 }

// New makes a Lag without state.
func New(c Config) *Lag {
	return &Lag{
		Config: c, keys: map[string]*previous{},
		rows: held.New(held.Config{Step: "lag", By: c.By, Partitions: c.Partitions}),
	}
}

// Process implements dataflow.Operator.
func (l *Lag) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	return l.rows.Process(b, held.All{}, emitter{out, l})
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch, of one partition.
func (l *Lag) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if done, err = l.rows.Release(w, held.All{}, emitter{out, l}); done {
		l.expire(w)
	}
	return done, err
}

// emitter adds the values to the rows that it emits.
type emitter struct {
	dataflow.Emitter
	lag *Lag
}

// Emit implements dataflow.Emitter.
func (e emitter) Emit(b *dataflow.Batch) error {
	rows, err := e.lag.fill(b)
	if err == nil {
		err = e.Emitter.Emit(b)
	}
	if err != nil {
		return err // the rows come again
	}
	for _, p := range rows {
		e.lag.put(p)
	}
	return nil
}

// fill adds the values to the rows of a batch, and returns what the next rows of their keys need.
func (l *Lag) fill(b *dataflow.Batch) (rows []*previous, err error) {
	for _, c := range l.Columns {
		b.Columns.Widen(c + 1)
	}
	latest := map[string]*previous{} // of this batch
	size := 0
	for _, at := range b.Selected {
		if err := b.CheckSize(size); err != nil {
			return nil, err
		}
		key, _ := l.rows.Key(b, int(at)) // not too long: it has been computed before
		p := latest[string(key)]
		if p == nil {
			p = l.keys[string(key)]
		}
		next := &previous{key: string(key), t: b.Times[at]}
		for _, c := range l.Values {
			next.values = entry.AppendValue(next.values, b.Columns.Cols[c].Value(int(at)))
		}
		rows, latest[next.key] = append(rows, next), next
		if p != nil && p.t.Plus(l.WithinMs) <= next.t {
			p = nil
		}
		var in entry.Reader
		if p != nil {
			in.Src = p.values
		}
		size += len(next.key) + len(next.values) + len(in.Src)
		for _, c := range l.Columns {
			v := codecs.NullValue()
			if p != nil {
				v = in.Value()
			}
			b.Columns.Cols[c].Set(int(at), v)
		}
	}
	return rows, nil
}

// put sets the last row of its key. Keys are mostly put in the order of their times.
func (l *Lag) put(p *previous) {
	if old := l.keys[p.key]; old != nil {
		l.remove(old)
	}
	l.keys[p.key] = p
	p.before = l.last
	for p.before != nil && p.before.t > p.t {
		p.before = p.before.before
	}
	if p.before == nil {
		p.after, l.first = l.first, p
	} else {
		p.after, p.before.after = p.before.after, p
	}
	if p.after == nil {
		l.last = p
	} else {
		p.after.before = p
	}
	if l.bytes += p.size(); !p.saved {
		l.changed += p.size()
	}
}

func (l *Lag) remove(p *previous) {
	if p.before == nil {
		l.first = p.after
	} else {
		p.before.after = p.after
	}
	if p.after == nil {
		l.last = p.before
	} else {
		p.after.before = p.before
	}
	delete(l.keys, p.key)
	if l.bytes -= p.size(); !p.saved {
		l.changed -= p.size()
	}
}

// expire removes the keys that have no values for rows at t or later.
func (l *Lag) expire(t dataflow.Time) {
	for l.first != nil && l.first.t.Plus(l.WithinMs) <= t {
		l.remove(l.first)
	}
}

// StateBytes implements dataflow.Stateful.
func (l *Lag) StateBytes() int64 { return l.rows.StateBytes() + l.bytes }

// ChangedBytes implements dataflow.Stateful.
func (l *Lag) ChangedBytes() int64 { return l.rows.ChangedBytes() + l.changed }

// The state of a Lag is that of its rows and:
//
//	key    +-----+-----+
//	       | 'k' | key |
//	       +-----+-----+
//	value  event time of the last row of the key, i64 ^ 1<<63, then its values, see package entry
//
// Entries are never deleted: keys expire. They are written in the order of their times.
const keyEntry = 'k'

// Snapshot implements dataflow.Stateful.
func (l *Lag) Snapshot(w *dataflow.StateWriter) {
	l.rows.Snapshot(w)
	from := l.first
	if !w.Full { // the changed keys are mostly the last ones
		from = nil
		for p, left := l.last, l.changed; left > 0; p = p.before {
			if from = p; !p.saved {
				left -= p.size()
			}
		}
	}
	var key, value []byte
	for p := from; p != nil; p = p.after {
		if p.saved && !w.Full {
			continue
		}
		key = append(append(key[:0], keyEntry), p.key...)
		value = append(entry.AppendTime(value[:0], p.t), p.values...)
		w.Put(held.Group(key[1:]), key, value)
		p.saved = true
	}
	l.changed = 0
}

// Restore implements dataflow.Stateful.
func (l *Lag) Restore(e dataflow.StateEntry) error {
	if e.Deleted || len(e.Key) == 0 || e.Key[0] != keyEntry {
		return l.rows.Restore(e)
	}
	if len(e.Value) < 8 {
		return entry.ErrDamaged
	}
	p := &previous{key: string(e.Key[1:]), t: entry.ReadTime(e.Value), saved: true}
	p.values = append(p.values, e.Value[8:]...)
	in := entry.Reader{Src: p.values}
	for range l.Values {
		in.Value()
	}
	if in.Bad || len(in.Src) > 0 {
		return entry.ErrDamaged
	}
	l.expire(p.t) // the log may have many times more expired keys than live ones
	l.put(p)
	return nil
}
