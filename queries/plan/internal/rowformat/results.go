package rowformat

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/suggest"
	"leat/queries/expr"
	"leat/queries/spec"
)

// WholeIdentity is the hidden member of results with all of the identity of a row, by which the table of the reader
// keeps it. The members of the identity would not do, because they may all be null, or there may be none.
const WholeIdentity = "(identity)"

// PresentRows knows the types in the envelopes that other queries read.
type PresentRows interface {
	// PresentRow returns the present type of the rows of a query. It fails if the query has another version now.
	// allVersions is that of plan.Names.
	PresentRow(ctx context.Context, w *spec.Writer, allVersions bool) (*codecs.Type, error)
}

// resultFormat is the codecs.Format of the results of another query: JSON whose values get their types back.
type resultFormat struct {
	writer *spec.Writer
	row    *codecs.Type
	// If the types of the writer evolve, they are looked up when the first records are decoded, because only then the
	// writer is sure to have read a change that has them.
	rows    PresentRows // nil if they do not
	present atomic.Pointer[codecs.Type]

	allVersions bool // see PresentRows
}

// Results returns the format of the results of a query. rows may be nil. If present is set, rows is asked at once, and
// not only when records are decoded.
func Results(ctx context.Context, w *spec.Writer, rows PresentRows, present, allVersions bool) codecs.Format {
	// Each source has a copy, because the type of an expression depends on whether its operands share their types.
	f := &resultFormat{writer: w, row: spec.AsStored(w.Row), allVersions: allVersions}
	if w.Evolves || allVersions {
		f.rows = rows
	}
	if present {
		_ = f.lookUp(ctx) // without them, the types are those that were known when the reader was created
	}
	return f
}

// lookUp sets present, if that is possible and has not been done.
func (f *resultFormat) lookUp(ctx context.Context) error {
	if f.rows == nil || f.present.Load() != nil {
		return nil
	}
	row, err := f.rows.PresentRow(ctx, f.writer, f.allVersions)
	switch {
	case fault.Retryable(err) || ctx.Err() != nil:
		return err
	case err != nil: // the writer can no longer run, but its rows can be read
		row = f.row
	}
	f.present.Store(row)
	return nil
}

// String implements codecs.Format.
func (f *resultFormat) String() string { return "the rows of query " + f.writer.Name }

// Pin implements codecs.Format.
func (f *resultFormat) Pin() string { return "" }

// TypeAt implements codecs.Format. Earlier releases have written a float that is not finite as null.
func (f *resultFormat) TypeAt(path codecs.Path) (*codecs.Type, error) {
	t, err := presentType(f.typeIn, f.row, f.present.Load(), path)
	if err == nil && t.Possible().Has(codecs.Float) {
		t = t.WithExtra(codecs.Kinds(codecs.Null))
	}
	return t, err
}

func (f *resultFormat) typeIn(row *codecs.Type, path codecs.Path) (*codecs.Type, error) {
	w, name := f.writer, ""
	if steps := path.Steps(); len(steps) == 1 {
		name = steps[0].Member
	}
	if name == WholeIdentity && w.Table || slices.Contains(w.Key, spec.KeyMember{Name: name}) {
		return codecs.UnknownType(), nil
	}
	t, err := row.At(f.stored(path))
	if steps := f.stored(path).Steps(); err != nil && w.Members != nil && !slices.Contains(w.Members, steps[0].Member) {
		err = fmt.Errorf("%q is not a field of the rows of query %q, which have %s%s", expr.PathText(path), w.Name,
			strings.Join(w.Members, ", "), suggest.DidYouMean(steps[0].Member, w.Members))
	} else if err != nil {
		err = fmt.Errorf("in query %q, %w", w.Name, err)
	}
	return t, err
}

// stored returns the path at which the JSON of a row has a field. A row that is grouped by the path a.b has a member
// with the name "a.b".
func (f *resultFormat) stored(path codecs.Path) codecs.Path {
	steps := path.Steps()
	for n := len(steps); n > 1 && f.writer.Grouped; n-- {
		text := codecs.NewPath(steps[:n]...).String()
		if i := slices.IndexFunc(f.writer.Key, func(k spec.KeyMember) bool { return k.Path == text }); i >= 0 {
			return codecs.NewPath(append([]codecs.Step{{Member: f.writer.Key[i].Name}}, steps[n:]...)...)
		}
	}
	// A member with a dotted name, such as "a.b", can also occur outside the key, in rows that a later stage passes on.
	// It can be nested too, because a join has the rows of its sides as objects.
	return codecs.NewPath(joinDottedNames(f.row, steps)...)
}

// joinDottedNames returns the steps of a path into objects of a type. Where an object has no member a, but one with the
// name "a.b", one step to that member replaces the steps a and b. Of several such members, it takes the longest.
func joinDottedNames(t *codecs.Type, steps []codecs.Step) []codecs.Step {
	if len(steps) < 2 {
		return steps
	}
	find := func(name string) int {
		return slices.IndexFunc(t.Fields, func(field codecs.TypeField) bool { return field.Name == name })
	}
	i, rest := find(steps[0].Member), steps[1:]
	for n := len(steps); n > 1 && i < 0; n-- {
		i, rest = find(codecs.NewPath(steps[:n]...).String()), steps[n:]
	}
	if i < 0 || steps[0].IsIndex {
		return steps
	}
	return append([]codecs.Step{{Member: t.Fields[i].Name}}, joinDottedNames(t.Fields[i].Type, rest)...)
}

// Decoder implements codecs.Format.
func (f *resultFormat) Decoder(paths []codecs.Path) codecs.FramedDecoder {
	d := &resultDecoder{format: f}
	for _, path := range paths {
		d.paths = append(d.paths, f.stored(path))
	}
	d.use(f.row)
	return d
}

// resultDecoder implements codecs.FramedDecoder for a resultFormat.
type resultDecoder struct {
	*jsoncodec.Typed
	format *resultFormat
	paths  []codecs.Path
	row    *codecs.Type // that Typed was made for
	// times has the type of each column in which times may have a fraction that is no part of a key, and otherwise nil.
	times []*codecs.Type
}

// use sets the type of the rows. A NaN that comes from a database or from SQL stays a text, as it is in its table.
func (d *resultDecoder) use(row *codecs.Type) {
	d.row, d.Typed = row, jsoncodec.NewTyped(d.paths, row)
	if !d.format.writer.Evolves {
		d.ReadFloatNames()
	}
	d.times = make([]*codecs.Type, len(d.paths))
	for i, path := range d.paths {
		w := d.format.writer
		isKey := w.HasInKey(path.String()) || w.HasInKey(ColumnName(path))
		if t, _ := row.At(path); !isKey && !w.HasSQL && t.Contains((*codecs.Type).IsFineTime) {
			d.times[i] = t
		}
	}
}

// Decode implements codecs.Decoder.
func (d *resultDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	bad := d.Typed.Decode(values, into)
	for column, t := range d.times {
		for row, cells := 0, &into.Cols[column]; t != nil && row < len(values); row++ {
			if cells.Kinds[row] != codecs.Int {
				cells.Set(row, t.WholeTimes(cells.Value(row), d.format.writer.HasFractions))
			}
		}
	}
	return bad
}

// Prepare implements codecs.FramedDecoder.
func (d *resultDecoder) Prepare(ctx context.Context, _ [][]byte) error {
	err := d.format.lookUp(ctx)
	if present := d.format.present.Load(); present != nil && present != d.row {
		d.use(present)
	}
	return err
}

// Misfits implements codecs.FramedDecoder.
func (d *resultDecoder) Misfits() []string { return nil }

// WhyUnstamped explains why some results of a query have no event time, and how to get one.
func WhyUnstamped(query string) string {
	return fmt.Sprintf(`an earlier release has stored these results without event times; %s computes them again`,
		howto.RestartQuery.For(query))
}
