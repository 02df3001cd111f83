package operators

import (
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
)

// stripe encodes several output rows of a Project together, one member after the other. The values of a member usually
// have the same kind, and none has to wait for the length of another. So this is faster than encoding row by row.
type stripe struct {
	project  *Project
	computed []dataflow.Expr   // of the members that are not columns of the batch
	values   codecs.Columns    // the results of computed
	all      [stripeRows]int32 // the rows of values
	texts    [stripeRows][]byte
	pause    int // rows that are left to the caller after a failure
}

const (
	stripeRows = 32
	// pausedRows limits the share of the rows that are evaluated twice because their stripe has failed.
	pausedRows = 16 * stripeRows
	// maxStripeRowBytes limits a row of a stripe. Its last value counts without escapes, which make a text at most six
	// times as long. So such a row is always shorter than MaxRowBytes.
	maxStripeRowBytes = MaxRowBytes / 256
)

func newStripe(p *Project) *stripe {
	s := &stripe{project: p}
	for _, m := range p.members {
		if _, isColumn := m.Expr.(dataflow.Column); !isColumn {
			s.computed = append(s.computed, m.Expr)
		}
	}
	for i := range s.all {
		s.all[i] = int32(i)
	}
	return s
}

// encode returns the texts of the first rows, without their closing braces. They are valid until the next call. It
// returns nil if one of these rows is long, fails or is not to be written, and for a while after that. The caller then
// encodes all rows one by one.
func (s *stripe) encode(b *dataflow.Batch, rows []int32) [][]byte {
	if s.pause <= 0 {
		if texts := s.tryEncode(b, rows[:min(len(rows), stripeRows)]); texts != nil {
			return texts
		}
		s.pause = pausedRows
	}
	s.pause -= len(rows)
	return nil
}

func (s *stripe) tryEncode(b *dataflow.Batch, rows []int32) [][]byte {
	texts := s.texts[:len(rows)]
	for i, row := range rows {
		if op := b.OpAt(int(row)); op != dataflow.Upsert && op != dataflow.Replace {
			return nil
		}
		texts[i] = texts[i][:0]
	}
	if len(s.computed) > 0 && !s.compute(b, rows) {
		return nil
	}
	values, anyNested := s.values.Cols, false
	for i, label := range s.project.labels {
		var nested, ok bool
		if c, isColumn := s.project.members[i].Expr.(dataflow.Column); isColumn {
			nested, ok = label.AppendColumn(texts, &b.Columns.Cols[c], rows, maxStripeRowBytes)
		} else {
			nested, ok = label.AppendColumn(texts, &values[0], s.all[:], maxStripeRowBytes)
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

// compute sets s.values. It goes row by row, because the work of expressions is limited for each row.
func (s *stripe) compute(b *dataflow.Batch, rows []int32) (ok bool) {
	s.values.Reshape(len(rows), len(s.computed))
	for i, row := range rows {
		b.BeginRow()
		bytes := 0
		for k, e := range s.computed {
			v, err := e.Eval(b, int(row))
			bytes += len(v.Str)
			if err != nil || bytes > maxStripeRowBytes {
				return false
			}
			s.values.Cols[k].Set(i, b.Detach(v))
		}
	}
	return true
}

// release drops the values of the last batch, and returns the memory that is kept.
func (s *stripe) release() (bytes int) {
	s.values.Reset(0, 0)
	bytes = len(s.computed) * stripeRows * int(unsafe.Sizeof(codecs.Value{}))
	for i := range s.texts {
		bytes += cap(s.texts[i])
	}
	return bytes
}
