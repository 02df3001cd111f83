package relation

import (
	"encoding/binary"
	"fmt"
	"slices"

	"leat/codecs"
)

// ColumnID identifies the values of a column or of one of its fields, whatever their name is. IDs are compared with ==.
// The zero value stands for a name that could not be resolved.
type ColumnID struct {
	origin *byte  // its address is unique to the column that a node has defined
	field  string // the steps from that column to one of its fields, encoded so that IDs can be compared
}

func newID() ColumnID { return ColumnID{origin: new(byte)} }

// Field returns the ID of the field at a path below the column.
func (id ColumnID) Field(below codecs.Path) ColumnID {
	text := []byte(id.field)
	for _, step := range below.Steps() {
		size := uint64(len(step.Member)) << 1
		if step.IsIndex {
			size |= 1
		}
		text = append(binary.AppendUvarint(binary.AppendVarint(text, int64(step.Index)), size), step.Member...)
	}
	return ColumnID{origin: id.origin, field: string(text)}
}

// Split is the reverse of Field. It returns the column that a node has defined, and the path below it.
func (id ColumnID) Split() (column ColumnID, below codecs.Path) {
	var steps []codecs.Step
	for text := []byte(id.field); len(text) > 0; {
		index, n := binary.Varint(text)
		size, m := binary.Uvarint(text[n:])
		text = text[n+m:]
		steps = append(steps, codecs.Step{Member: string(text[:size>>1]), Index: int(index), IsIndex: size&1 != 0})
		text = text[size>>1:]
	}
	return ColumnID{origin: id.origin}, codecs.NewPath(steps...)
}

// Canonical is equal for IDs that are one column in the rows of a stage.
type Canonical string

// Canonical returns the canonical form of an ID in the stage of n. Two fields are one column if an earlier stage has
// copied them from one, and no join has stored them since.
func (n *Node) Canonical(id ColumnID) Canonical {
	own, chain := Canonical(fmt.Sprintf("%p%q", id.origin, id.field)), n.Chain()
	read := chain[len(chain)-1]
	record, path := id.Split()
	if !Is[Union](read) || record != read.Columns[0].ID || slices.ContainsFunc(chain, Is[Join]) {
		return own
	}
	origins, err := read.Origins(path)
	if err != nil {
		return own
	}
	text := []byte{'('}
	for k, o := range origins {
		switch column, is := o.Value.Column(); {
		case is:
			text = append(text, read.Inputs[k].Canonical(column)...)
		case o.Kind != FromNothing && o.Kind != FromError:
			return own
		}
		text = append(text, ',')
	}
	return Canonical(fmt.Appendf(text, ")%p", id.origin))
}
