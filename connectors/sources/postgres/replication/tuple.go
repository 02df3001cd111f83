package replication

import "slices"

// Tuple is a row in a message. It refers to the memory of that message.
type Tuple struct {
	Texts [][]byte // each column's value as text; nil for NULL, and for the columns listed in Tuple.Unchanged
	// Unchanged has the indexes of the columns that Postgres has not sent, because their values are stored out of line
	// (TOAST) and the update did not change them.
	Unchanged []int
}

func (t *Tuple) reset() { t.Texts, t.Unchanged = t.Texts[:0], t.Unchanged[:0] }

// FillFrom copies the values of the columns in t.Unchanged from oldRow, where possible. Postgres sends all columns of
// the old row if the replica identity is FULL, and otherwise only the key.
func (t *Tuple) FillFrom(oldRow *Tuple) {
	t.Unchanged = slices.DeleteFunc(t.Unchanged, func(i int) bool {
		t.Texts[i] = oldRow.Texts[i]
		return t.Texts[i] != nil
	})
}

// Hide removes each column i for which hidden[i] is true. It does nothing unless the row has len(hidden) columns, so an
// empty row stays empty.
func (t *Tuple) Hide(hidden []bool) {
	if len(t.Texts) != len(hidden) {
		return
	}
	texts, unchanged, rest := t.Texts[:0], t.Unchanged[:0], t.Unchanged
	for i, text := range t.Texts {
		if len(rest) > 0 && rest[0] == i {
			rest = rest[1:]
			if !hidden[i] {
				unchanged = append(unchanged, len(texts))
			}
		}
		if !hidden[i] {
			texts = append(texts, text)
		}
	}
	t.Texts, t.Unchanged = texts, unchanged
}
