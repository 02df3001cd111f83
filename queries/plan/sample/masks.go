package sample

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/operators/masks"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// CheckMasks returns an error if the last records show that a mask misses its field, and the place of that mask.
func (s *Source) CheckMasks(ctx context.Context, r Reader, list []lower.Mask) (*spec.Node, error) {
	columns := s.sampler(ctx, r.Last)([]codecs.Path{codecs.NewPath()})
	for _, m := range list {
		if err := checkMask(m, columns); err != nil {
			return m.At, err
		}
	}
	return nil, nil
}

// checkMask checks a mask against a column of whole records, which may be nil.
func checkMask(m lower.Mask, columns *codecs.Columns) error {
	var meant masks.Path
	occurs := false
	for row := 0; columns != nil && row < columns.Rows; row++ {
		record := columns.Cols[0].Value(row)
		if err := m.Check(record); err != nil {
			return err
		}
		found, similar := m.Find(record, masks.Resembles)
		occurs = occurs || found
		if meant == nil {
			meant = similar
		}
		if meant == nil && !occurs {
			meant = elsewhere(m.Mask, record, nil)
		}
	}
	if occurs || meant == nil || m.MayAdd {
		return nil
	}
	return m.Mistake(meant)
}

// elsewhere returns a field of v with the name of the masked one, at another place. If that is in an array, it
// returns the array, because "select" cannot name the parts of its elements. at is the path of v.
func elsewhere(m masks.Mask, v codecs.Value, at masks.Path) masks.Path {
	if v.Kind != codecs.Object && v.Kind != codecs.Array || len(at) > codecs.MaxPathSteps {
		return nil
	}
	for name, part := range v.Parts() {
		if v.Kind == codecs.Array {
			if part.Kind == codecs.Object && elsewhere(m, part, at) != nil {
				return at
			}
			continue
		}
		path := append(slices.Clip(at), name)
		if m.Names(path) {
			continue
		}
		if name == m.Path[len(m.Path)-1] {
			return path
		}
		if found := elsewhere(m, part, path); found != nil {
			return found
		}
	}
	return nil
}
