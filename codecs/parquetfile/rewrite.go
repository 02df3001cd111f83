package parquetfile

import (
	"encoding/json"
	"errors"
	"io"
	"slices"

	"leat/codecs"
)

// WidenNumbers changes the type of each column of numbers that needs a fraction or more digits for a value of the
// column Rest, and reports whether there was one. The files that were written before then need Rewrite. No column of s
// may have Wider.
func (s *Schema) WidenNumbers(rest []byte) (changed bool) {
	s.Widen(rest)
	s.contains(func(c *Column) bool {
		if to := c.Wider; to != nil && (c.Type == Int || c.Type == Decimal) && (to.Type == Double || to.Type == Decimal) {
			c.Type, c.Precision, c.Scale, changed = to.Type, to.Precision, to.Scale, true
		}
		c.Wider = nil
		return false
	})
	return changed
}

// TakeTypes gives each column the type of its counterpart in a copy on which WidenNumbers has been called.
func (c *Column) TakeTypes(wider *Column) {
	if c.Type != wider.Type || c.Scale != wider.Scale || c.Precision != wider.Precision {
		c.Type, c.Precision, c.Scale = wider.Type, wider.Precision, wider.Scale
		if c.Wider != nil && c.Wider.Layout() == c.Layout() {
			c.Wider = nil
		}
	}
	for i, f := range c.Fields {
		f.TakeTypes(wider.Fields[i])
	}
}

// Rewrite writes the rows of a file that has the column Rest again, with the columns of s. Values in Rest move to their
// columns if they fit now. The error is ErrMisfit if another value no longer fits.
func Rewrite(out io.Writer, in Reader, s *Schema, o Options) error {
	var row []byte
	var misfit error
	wasRest := map[string]bool{}
	o.Rest, o.Misfit = true, func(row, rest []byte) {
		codecs.EachPart(rest, func(name, value []byte) {
			if !wasRest[string(name)+string(value)] {
				misfit = ErrMisfit
			}
		})
	}
	w := NewWriter(out, s, o)
	if columns := in.Without(); columns != nil {
		text, _ := json.Marshal(columns) // cannot fail
		w.SetWithout(string(text))
	}
	for {
		read, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return errors.Join(err, w.Close())
		}
		row = row[:0]
		add := func(name, value []byte) {
			row = append(append(codecs.AppendJSONText(append(row, ','), name), ':'), value...)
		}
		codecs.EachPart(read, func(name, value []byte) {
			if string(name) != Rest {
				add(name, value)
			} else if value[0] == '{' { // it is the last member, and the last one with a name counts
				codecs.EachPart(value, func(name, value []byte) {
					wasRest[string(name)+string(value)] = true
					add(name, value)
				})
			}
		})
		if err := w.Append(slices.Concat([]byte("{"), row[min(1, len(row)):], []byte("}"))); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return misfit
}
