package recordfile

import (
	"bytes"
	"encoding/json"
	"slices"

	"leat/codecs"
)

// Cells says how the cells of a column are read, given the type that its rows are declared to have.
type Cells uint8

// The ways to read cells.
const (
	DetectedCells Cells = iota // as numbers, truth values or texts, whichever they look like
	TextCells                  // as texts, including white space, and "" in quotes as the empty text
	JSONCells                  // as JSON, or as texts if they are not valid JSON
)

// Declared returns how a column is read.
type Declared func(column string) Cells

// Declare applies a declaration to the columns of a table. It must be called before Next.
func (r *Reader) Declare(declared Declared) {
	switch file := r.records.(type) {
	case *fileSet:
		file.options.Declared = declared
		if file.current != nil {
			file.current.Declare(declared)
		}
	case *table:
		for i := range file.columns {
			c := &file.columns[i]
			c.declared = declared(c.name)
			c.text = c.text || c.declared != DetectedCells
		}
		file.chooseReadings() // texts say nothing about the decimal sign of the other columns
	}
}

// declare applies Texts, schema and Declared to a file that has just been opened.
func (o *Options) declare(r *Reader) {
	for _, name := range o.Texts {
		r.ReadAsText(name)
	}
	if t, ok := r.records.(*table); ok && o.schema != nil {
		for i := range t.columns {
			t.columns[i].setType(o.schema)
		}
		t.chooseReadings()
	}
	if o.Declared != nil {
		r.Declare(o.Declared)
	}
}

// setType applies the type that the field of the column has in a schema.
func (c *column) setType(schema *codecs.Type) {
	at := slices.IndexFunc(schema.Fields, func(f codecs.TypeField) bool { return f.Name == c.name || f.Also == c.name })
	if at < 0 || c.text {
		return
	}
	t := schema.Fields[at].Type
	if !t.Kinds.Has(codecs.String) && !t.Kinds.Has(codecs.Bytes) && t.Logical == codecs.NoLogical {
		c.typed, c.floats, c.required = true, t.Kinds.Has(codecs.Float), !t.Kinds.Nullable()
		c.forms &^= isWord
	}
}

// isBlankText reports whether a cell of the last row that has only white space is a text. Otherwise it stands for null.
func (t *table) isBlankText(column int, cell string) bool {
	if t.columns[column].declared != TextCells || slices.Contains(t.hints.Null, cell) {
		return false
	}
	return cell != "" && !t.padded || slices.Contains(t.in.quotedCells, column)
}

// appendJSONCell appends a cell of JSONCells.
func appendJSONCell(dst []byte, cell string) []byte {
	out := bytes.NewBuffer(dst)
	if json.Compact(out, []byte(cell)) != nil {
		return codecs.AppendJSONString(dst, plainText(cell))
	}
	return out.Bytes()
}
