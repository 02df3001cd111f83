package operators

import (
	"slices"
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
)

// columnarEncoder encodes a group of output rows of a Project, one member after the other. That is faster than encoding
// row by row, because the values of a member usually have the same kind, and the processor can write to several
// rows at the same time.
type columnarEncoder struct {
	project  *Project
	computed []dataflow.Expr     // of the members that are not columns of the batch
	values   codecs.Columns      // the results of computed
	all      [columnarRows]int32 // the rows of values
	texts    [columnarRows][]byte
	pause    int // rows to skip before it tries again after a failure
}

const (
	columnarRows = 32
	// pausedRows limits the share of the rows that are evaluated twice because their group has failed.
	pausedRows = 16 * columnarRows
	// maxColumnarRowBytes limits each row of a group. Its last value counts without escapes, which make a text at most
	// six times as long. So such a row is always shorter than MaxRowBytes.
	maxColumnarRowBytes = MaxRowBytes / 256
)

func newColumnarEncoder(p *Project) *columnarEncoder {
	e := &columnarEncoder{project: p}
	for _, m := range p.members {
		if _, isColumn := m.Expr.(dataflow.Column); !isColumn {
			e.computed = append(e.computed, m.Expr)
		}
	}
	for i := range e.all {
		e.all[i] = int32(i)
	}
	return e
}

// encode returns the texts of the first rows, without their closing braces. They are valid until the next call. It
// returns nil if one of these rows is long, fails or is not to be written, and for a while after that. The caller then
// encodes all rows one by one.
func (e *columnarEncoder) encode(b *dataflow.Batch, rows []int32) [][]byte {
	if e.pause <= 0 {
		if texts := e.tryEncode(b, rows[:min(len(rows), columnarRows)]); texts != nil {
			return texts
		}
		e.pause = pausedRows
	}
	e.pause -= len(rows)
	return nil
}

func (e *columnarEncoder) tryEncode(b *dataflow.Batch, rows []int32) [][]byte {
	texts := e.texts[:len(rows)]
	for i, row := range rows {
		if op := b.OpAt(int(row)); op != dataflow.Upsert && op != dataflow.Replace {
			return nil
		}
		texts[i] = texts[i][:0]
	}
	if len(e.computed) > 0 && !e.compute(b, rows) {
		return nil
	}
	values, anyNested := e.values.Cols, false
	for i, label := range e.project.labels {
		var nested, ok bool
		if c, isColumn := e.project.members[i].Expr.(dataflow.Column); isColumn {
			nested, ok = e.appendColumn(label, texts, &b.Columns.Cols[c], rows)
		} else {
			nested, ok = e.appendColumn(label, texts, &values[0], e.all[:len(rows)])
			values = values[1:]
		}
		if !ok {
			return nil
		}
		anyNested = anyNested || nested
	}
	for i := 0; anyNested && i < len(texts); i++ {
		if codecs.NestsDeeper(append(texts[i], '}'), MaxRowDepth) {
			return nil
		}
	}
	return texts
}

// appendColumn is codecs.JSONLabel.AppendColumn, with the details of the cells if the Project keeps them.
func (e *columnarEncoder) appendColumn(
	label codecs.JSONLabel, texts [][]byte, c *codecs.Column, rows []int32,
) (nested, ok bool) {
	isNested := func(row int32) bool { return c.Kinds[row] == codecs.Object || c.Kinds[row] == codecs.Array }
	mayHaveDetails := func(row int32) bool { return isNested(row) || c.Value(int(row)).Detail() != 0 }
	if !e.project.details || !slices.ContainsFunc(rows, mayHaveDetails) {
		return label.AppendColumn(texts, c, rows, maxColumnarRowBytes)
	}
	for i, row := range rows {
		if len(texts[i])+len(c.Strs[row]) > maxColumnarRowBytes {
			return false, false
		}
		texts[i] = codecs.AppendDetailed(label.Append(texts[i]), c.Value(int(row)))
	}
	return slices.ContainsFunc(rows, isNested), true
}

// compute sets e.values. It goes row by row, because the work of expressions is limited for each row.
func (e *columnarEncoder) compute(b *dataflow.Batch, rows []int32) (ok bool) {
	e.values.Reshape(len(rows), len(e.computed))
	for i, row := range rows {
		b.BeginRow()
		bytes := 0
		for k, expr := range e.computed {
			v, err := expr.Eval(b, int(row))
			bytes += len(v.Str)
			if err != nil || bytes > maxColumnarRowBytes {
				return false
			}
			e.values.Cols[k].Set(i, b.Detach(v))
		}
	}
	return true
}

// release drops the values of the last batch, and returns the memory that is kept.
func (e *columnarEncoder) release() (bytes int) {
	e.values.Reset(0, 0)
	bytes = len(e.computed) * columnarRows * int(unsafe.Sizeof(codecs.Value{}))
	for i := range e.texts {
		bytes += cap(e.texts[i])
	}
	return bytes
}
