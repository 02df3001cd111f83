package parquetfile

import (
	"fmt"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/parquet-go/parquet-go"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// chunkValues is about the number of values that are given to the library at once.
const chunkValues = 8 << 10

// rowGroup collects rows, and then splits them into columns. From start until running is done, it belongs to its
// goroutine, which writes only to memory.
type rowGroup struct {
	text    []byte // of all rows
	ends    []int  // of each row in text
	pages   *parquet.ConcurrentRowGroupWriter
	running sync.WaitGroup
	err     error
	misfits Misfits
	rests   []restOfRow

	root    *node
	leaves  []*leaf
	rest    *leaf  // nil if there is none
	values  int    // estimate for the leaves
	memory  []byte // of the values of the leaves that are not part of text; if it grows, they keep the old memory
	objects uint64 // number of objects that have been read
	misfit  bool   // a part of the current member does not fit
	left    []byte // the members of the current row that do not fit, each after a comma
}

// restOfRow is a row with its value in the column Rest.
type restOfRow struct{ row, rest []byte }

// lay creates the columns. It returns their description for the library, and layout.unordered.
func (g *rowGroup) lay(s *Schema, o Options) (columns *group, unordered [][]string) {
	var l layout
	g.root = &node{Column: &s.Column}
	columns = l.addFields(g.root, nil, func(name string) bool { return slices.Contains(o.Without, name) })
	if o.Rest || len(l.leaves) == 0 { // a file needs a column
		n, described := l.add(&Column{Type: JSON}, []string{Rest}, 1, 0)
		g.rest, columns.fields = n.leaves[0], append(columns.fields, groupField{described, Rest})
	}
	g.leaves = l.leaves
	return columns, l.unordered
}

func (g *rowGroup) add(row []byte) (full bool) {
	if len(row) > cap(g.text)-len(g.text) { // append would copy a large text far more often
		g.text = slices.Grow(g.text, len(row)+min(3*len(g.text), groupBytes-len(g.text)))
	}
	g.text = append(g.text, row...)
	g.ends = append(g.ends, len(g.text))
	return len(g.ends) >= groupRows || len(g.text) >= groupBytes
}

func (g *rowGroup) start() {
	g.running.Go(func() {
		defer func() {
			if cause := recover(); cause != nil {
				g.err = fmt.Errorf("encode a row group: %v\n%s", cause, debug.Stack())
			}
		}()
		g.err = g.encode()
	})
}

// encode turns the rows into pages.
func (g *rowGroup) encode() error {
	from := 0
	for i, end := range g.ends {
		if err := g.row(g.text[from:end]); err != nil {
			return err
		}
		g.values, from = g.values+max(len(g.leaves), (end-from)/32), end
		if g.values < chunkValues && i+1 < len(g.ends) {
			continue
		}
		for k, column := range g.pages.ColumnWriters() {
			l := g.leaves[k]
			if _, err := column.WriteRowValues(l.values); err != nil {
				return err
			}
			l.values = l.values[:0]
		}
		g.values, g.memory = 0, g.memory[:0]
	}
	return g.pages.Flush()
}

// row adds the values of a row to the leaves.
func (g *rowGroup) row(row []byte) error {
	g.left = g.left[:0]
	g.object(g.root, row, jsontext.SkipSpace(row, 0), 0)
	switch {
	case len(g.left) > 0 && g.rest == nil:
		return ErrMisfit
	case len(g.left) > 0:
		g.misfits.Rows++
		rest := slices.Concat([]byte("{"), g.left[1:], []byte("}"))
		g.rests = append(g.rests, restOfRow{row, rest})
		g.rest.add(parquet.ByteArrayValue(rest), 0, 1)
	case g.rest != nil:
		g.rest.add(parquet.Value{}, 0, 0)
	}
	return nil
}

// value adds the value at b[i] to the leaves of a column. repeated is the repetition level of their first values.
func (g *rowGroup) value(n *node, b []byte, i, repeated int) (end int) {
	switch {
	case i >= len(b) || b[i] == 'n':
	case n.fields == nil:
		v, end, exact := g.scalar(n.Column, b, i)
		g.misfit = g.misfit || !exact
		if v.IsNull() {
			n.leaves[0].add(v, repeated, n.defined-1)
		} else {
			n.leaves[0].add(v, repeated, n.defined)
		}
		return end
	case b[i] == '{' && n.Type == Struct:
		return g.object(n, b, i, repeated)
	case b[i] == '[' && n.Type == List, b[i] == '{' && n.Type == Map:
		return g.elements(n, b, i, repeated)
	default:
		g.misfit = true
	}
	n.fill(repeated, n.defined-1)
	return skip(b, i)
}

// fill adds a null or an empty list, which is a level without a value in each leaf.
func (n *node) fill(repeated, defined int) {
	for _, l := range n.leaves {
		l.add(parquet.Value{}, repeated, defined)
	}
}

// undo removes the last value of a column.
func (n *node) undo() {
	for _, l := range n.leaves {
		last := len(l.values) - 1
		for l.values[last].RepetitionLevel() > n.repeated {
			last--
		}
		l.values = l.values[:last]
	}
}

func (g *rowGroup) object(n *node, b []byte, i, repeated int) (end int) {
	g.objects++
	number, likely := g.objects, 0
	for i = first(b, i); more(b, i); i = next(b, end) {
		field, value := n.member(b, i, likely)
		if field < 0 || n.fields[field] == nil || n.fields[field].elsewhere {
			end = skip(b, value)
			g.misfit = g.misfit || value < len(b) && b[value] != 'n'
		} else {
			f := n.fields[field]
			if f.seen == number { // the last member with a name counts
				f.undo()
			}
			f.seen, end = number, g.value(f, b, value, repeated)
		}
		likely = field + 1
		if g.misfit && n == g.root {
			name, _ := nameAt(b, i)
			g.left, g.misfit = append(append(g.left, ','), b[i:end]...), false
			g.misfits.Member = codecs.Excerpt(string(name))
		}
	}
	for _, f := range n.fields {
		if f != nil && f.seen != number {
			f.fill(repeated, n.defined)
		}
	}
	return after(b, i)
}

// elements adds the elements of a List or the members of a Map.
func (g *rowGroup) elements(n *node, b []byte, i, repeated int) (end int) {
	if i = first(b, i); !more(b, i) {
		n.fill(repeated, n.defined)
	}
	clear(n.keys)
	for ; more(b, i); i, repeated = next(b, end), n.repeated+1 {
		if n.Type == Map {
			var key []byte
			key, i = nameAt(b, i)
			if _, twice := n.keys[view(key)]; twice { // readers refuse such a map
				g.misfit, end = true, skip(b, i)
				continue
			}
			n.keys[view(key)] = struct{}{}
			n.leaves[0].add(parquet.ByteArrayValue(key), repeated, n.defined+1)
		}
		end = g.value(n.fields[0], b, i, repeated)
	}
	return after(b, i)
}
