package operators

import (
	"errors"
	"fmt"
	"math"

	"leat/codecs"
	"leat/dataflow"
)

// LookupConfig configures a Lookup, which takes ownership of it.
type LookupConfig struct {
	Key dataflow.Expr // computes the key from a row; AppendLookupKey converts it to text
	// Inner drops the rows whose key is null or has no value. Otherwise they stay, and their cells
	// are Missing.
	Inner bool
	// Columns are the columns for the result: existing ones, or new ones after them.
	Columns []int
	// Tables are the tables to look in: one for batches that come through an exchange, then one for each source
	// partition.
	Tables []LookupTable
}

// LookupTable has the values of keys. One goroutine at a time uses it.
type LookupTable interface {
	// End ends a batch. Within a batch, the value of a key does not change.
	End()
	// Added returns the memory that Find has allocated in this batch.
	Added() int
	// Find returns the result for a key, a cell for each of Columns, or nil if the key has no value. The cells are
	// never changed later. The error is the reason why the value cannot be used, or wraps ErrLookupFailed.
	Find(key []byte) ([]codecs.Value, error)
}

// ErrLookupFailed means that the store could not be read. That says nothing about the row, so it is no dead letter: the
// batch fails, and is processed again when the query is retried.
var ErrLookupFailed = errors.New("look up")

// Lookup adds the value of a key to each row. A row without a value is dropped or kept, see LookupConfig.Inner. Dropped
// rows of a source batch count as filtered. A row whose key cannot be computed, or whose value cannot be used, is a
// dead letter.
//
// The value of a key may change between batches. So this is the only operator whose result for the same rows may
// change. It does not change event times.
type Lookup struct {
	LookupConfig
	keys [][]byte // by source + 1: buffer for the text of a key
}

// NewLookup makes a Lookup, which keeps no state.
func NewLookup(c LookupConfig) *Lookup {
	return &Lookup{LookupConfig: c, keys: make([][]byte, len(c.Tables))}
}

// Process implements dataflow.Operator.
func (l *Lookup) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	table := l.Tables[b.Source+1]
	for _, c := range l.Columns {
		b.Columns.Widen(c + 1)
	}
	defer table.End()
	kept, dropped, repeated := b.Selected[:0], 0, 0
	var dead []Rejected
	var recent recentKeys
	for _, row := range b.Selected {
		if err := b.CheckSize(max(table.Added(), repeated)); err != nil {
			return err
		}
		cells, err := l.find(table, &recent, b, int(row))
		switch {
		case errors.Is(err, ErrLookupFailed):
			return err
		case err != nil:
			dead = append(dead, Rejected{Row: int(row), Reason: err.Error()})
		case cells == nil && l.Inner:
			dropped++
		default:
			for i, c := range cells {
				b.Columns.Cols[l.Columns[i]].Set(int(row), c)
				if b.Source < 0 { // rows share their cells, but the dead letter of a joined row has a copy
					repeated += len(c.Str)
				}
			}
			kept = append(kept, row)
		}
	}
	b.Selected = kept
	if err := out.Emit(b); err != nil {
		return err
	}
	if b.Source >= 0 {
		out.Filtered(dropped)
	}
	Report(dead, b, out)
	return nil
}

// recentKeys has the results for some integer keys of one batch, each at the index given by its lowest bits. Rows that
// repeat such a key need neither its text nor the table.
type recentKeys [256]struct {
	key   uint64
	known bool
	cells []codecs.Value
}

func (l *Lookup) find(table LookupTable, recent *recentKeys, b *dataflow.Batch, row int) ([]codecs.Value, error) {
	b.BeginRow()
	v, err := l.Key.Eval(b, row)
	if err != nil || v.IsNull() {
		return nil, err
	}
	r := &recent[v.Num%uint64(len(recent))]
	if v.Kind == codecs.Int && r.known && r.key == v.Num {
		return r.cells, nil
	}
	key, err := AppendLookupKey(l.keys[b.Source+1], v)
	l.keys[b.Source+1] = Reusable(key)
	if err != nil {
		return nil, err
	}
	cells, err := table.Find(key)
	if v.Kind == codecs.Int && err == nil {
		r.key, r.known, r.cells = v.Num, true, cells
	}
	return cells, err
}

// AppendKey appends the text of the key that a row looks up. ok is false if it is null, or after an error.
func (c *LookupConfig) AppendKey(dst []byte, b *dataflow.Batch, row int) (key []byte, ok bool, err error) {
	b.BeginRow()
	v, err := c.Key.Eval(b, row)
	if err != nil || v.IsNull() {
		return dst, false, err
	}
	key, err = AppendLookupKey(dst, v)
	return key, err == nil, err
}

// AppendLookupKey appends the key text for a value: a string unchanged, a number or a bool as in JSON. Equal values
// have the same text. Bytes, objects and arrays have none.
func AppendLookupKey(dst []byte, v codecs.Value) ([]byte, error) {
	switch v.Kind {
	case codecs.String:
		return append(dst, v.Str...), nil
	case codecs.Float:
		switch f := v.Float(); {
		case f == 0:
			return append(dst, '0'), nil // also for -0
		case math.IsNaN(f) || math.IsInf(f, 0):
			return dst, fmt.Errorf("the lookup key cannot be %v", f)
		}
	case codecs.Bytes, codecs.Object, codecs.Array:
		return dst, errors.New("the lookup key must be a string, a number or a bool, not " + v.Kind.String())
	}
	return codecs.AppendJSON(dst, v.Canonical()), nil
}
