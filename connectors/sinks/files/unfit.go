package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/sink"
)

// A Parquet column whose type the spec or the plan gives refuses the values that do not fit it. These are found while
// a file is encoded, so batches without them are encoded only once.

var errUnfit = errors.New("a value does not fit its column")

// unfitRows collects the rows that have such a value.
type unfitRows struct {
	typed   map[string]bool   // the columns whose types are not inferred
	reasons map[string]string // by the text of the row
}

func (t *writer) newUnfitRows(ctx context.Context) (*unfitRows, error) {
	if t.format != formatParquet {
		return nil, nil
	}
	planned, err := t.plannedFields(ctx)
	u := &unfitRows{typed: map[string]bool{}, reasons: map[string]string{}}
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
		if !isUnfit && u.typed[string(name)] {
			isUnfit = true
			u.reasons[string(row)] = fmt.Sprintf("field %q: %s does not fit its column", name, codecs.Excerpt(string(value)))
		}
	})
	return isUnfit
}

// refuseUnfit removes the unfit rows from all files of a batch and turns them into dead letters, if the policy allows
// that. A repeated attempt finds the same rows.
func (t *writer) refuseUnfit(ctx context.Context, b *fileBatch, encode fileEncoder, u *unfitRows) error {
	var refused []sink.Skip
	for _, file := range b.files {
		clear(u.reasons)
		if _, err := encode(file); err != nil && !errors.Is(err, errUnfit) {
			return err
		}
		rows := file.rows
		file.rows = nil
		for i, row := range rows {
			if reason, isUnfit := u.reasons[string(row)]; isUnfit {
				refused = append(refused, sink.Skip{Offset: file.offsets[i] - t.saved.Base, Reason: reason})
			} else {
				file.rows = append(file.rows, row)
			}
		}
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
