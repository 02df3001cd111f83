package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/parquetfile"
	"leat/queries/sink"
)

// A Parquet column whose type the spec or the plan gives refuses the values that do not fit it. These are found while
// a file is encoded, so batches without them are encoded only once.
//
// So does an inferred column, unless it has numbers and can be widened. With "on_error", its values go to
// parquetfile.Rest instead.

var errUnfit = errors.New("a value does not fit its column")

// unfitRows collects the rows that have such a value.
type unfitRows struct {
	typed   map[string]bool   // the columns whose types are not inferred
	reasons map[string]string // by the text of the row

	writer *writer
	probe  *parquetfile.Schema // a copy of the columns that finds the wider types; nil with "on_error"

	wider   *parquetfile.Schema // a copy of the columns whose numbers have been widened for the rows so far
	isWider bool                // it differs from the columns
}

func (t *writer) newUnfitRows(ctx context.Context) (*unfitRows, error) {
	if t.format != formatParquet {
		return nil, nil
	}
	planned, err := t.plannedFields(ctx)
	u := &unfitRows{typed: map[string]bool{}, reasons: map[string]string{}, writer: t, wider: t.newProbe()}
	if t.OnRefusal != sink.DeadLetter {
		u.probe = t.newProbe()
	}
	for _, f := range slices.Concat(planned, t.fieldsInFiles(t.columns)) {
		isInferred := f.Type == nil || f.Type.Contains(func(part *codecs.Type) bool { return !part.Known() })
		u.typed[f.Name] = !isInferred && !slices.Contains(t.partitionBy, f.Name)
	}
	return u, err
}

// note reports whether a row has to be refused because of its members in rest. u may be nil.
func (u *unfitRows) note(row, rest []byte) (isUnfit bool) {
	if u == nil {
		return false
	}
	codecs.EachPart(rest, func(name, value []byte) {
		if u.writer.saved.Widens && !u.typed[string(name)] && !slices.Contains(u.writer.saved.Narrow, string(name)) &&
			!slices.Contains(u.writer.partitionBy, string(name)) {
			member := slices.Concat(codecs.AppendJSONText([]byte("{"), name), []byte(":"), value, []byte("}"))
			u.isWider = u.wider.WidenNumbers(member) || u.isWider
		}
		if !isUnfit && u.typed[string(name)] {
			isUnfit = true
			u.reasons[string(row)] = fmt.Sprintf("field %q: %s does not fit its column", name, codecs.Excerpt(string(value)))
		}
	})
	return isUnfit || u.isWider || u.probe != nil && u.noteInferred(row, rest)
}

// noteInferred is note for the columns with inferred types. The reason has the declaration that the row needs.
func (u *unfitRows) noteInferred(row, rest []byte) (isUnfit bool) {
	u.probe.Widen(rest)
	var declarations []string
	for _, c := range u.probe.Fields {
		if c.TooNarrow() {
			name := memberOf(c.Name, u.writer.Sink.Changes, u.writer.saved.AddsKey)
			declarations = append(declarations, string(codecs.AppendJSONString(nil, name))+": "+c.Declaration())
		}
	}
	if declarations == nil {
		return false
	}
	u.reasons[string(row)] = `it does not fit the inferred types: declare "columns": {` +
		strings.Join(declarations, ", ") + "} in the sink" + writeAgain
	u.probe = u.writer.newProbe()
	return true
}

// newProbe returns a copy of the columns as the files have them, without what Widen has found.
func (t *writer) newProbe() *parquetfile.Schema {
	var own func(c *parquetfile.Column) *parquetfile.Column
	own = func(c *parquetfile.Column) *parquetfile.Column {
		twin := &parquetfile.Column{Name: c.Name, Type: c.Type, Precision: c.Precision, Scale: c.Scale}
		for _, f := range c.Fields {
			twin.Fields = append(twin.Fields, own(f))
		}
		return twin
	}
	return &parquetfile.Schema{Column: *own(&t.saved.Columns.Column)}
}

// refuseUnfit removes the unfit rows from all files of a batch and turns them into dead letters, if the policy allows
// that. A repeated attempt finds the same rows. It changes nothing and returns errUnfit if a row needs wider numbers.
func (t *writer) refuseUnfit(ctx context.Context, b *fileBatch, encode fileEncoder, u *unfitRows) error {
	var refused []sink.Skip
	fitting := make([][][]byte, len(b.files))
	for k, file := range b.files {
		clear(u.reasons)
		if _, err := encode(file); err != nil && !errors.Is(err, errUnfit) {
			return err
		}
		for i, row := range file.rows {
			if reason, isUnfit := u.reasons[string(row)]; isUnfit {
				refused = append(refused, sink.Skip{Offset: file.offsets[i] - t.saved.Base, Reason: reason})
			} else {
				fitting[k] = append(fitting[k], row)
			}
		}
	}
	if u.isWider {
		return errUnfit
	}
	for k, file := range b.files {
		file.rows = fitting[k]
	}
	clear(u.reasons)
	slices.SortFunc(refused, func(a, b sink.Skip) int { return cmp.Compare(a.Offset, b.Offset) })
	if err := t.Refuse(refused[0]); err != nil {
		return err
	}
	for _, row := range refused {
		if t.saved.LastSkip == nil || row.Offset > t.saved.LastSkip.Offset {
			t.saved.Skipped, t.saved.LastSkip = t.saved.Skipped+1, &row
		}
	}
	return t.WriteLetters(ctx, refused)
}
