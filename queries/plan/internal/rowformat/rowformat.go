// Package rowformat has the formats of the records that Leat writes itself: the results of a query, and the rows of the
// table of a source. Both are JSON, and their decoders give the values their types back.
package rowformat

import (
	"leat/codecs"
	"leat/codecs/temporal"
)

// presentType returns the type at a path of rows whose type has changed from pinned to present, which may be nil. The
// query has been checked against pinned, and older rows still have that type. So its paths and kinds remain possible.
func presentType(
	typeIn func(*codecs.Type, codecs.Path) (*codecs.Type, error), pinned, present *codecs.Type, path codecs.Path,
) (*codecs.Type, error) {
	t, err := typeIn(pinned, path)
	if err != nil || present == nil {
		return t, err
	}
	now, err := typeIn(present, path)
	if err != nil {
		return t, nil
	}
	if temporal.HasDate(t.Logical) && !temporal.HasDate(now.Logical) { // see expr.Changes.FieldKinds
		now = now.WithExtra(codecs.Kinds(codecs.Int))
	}
	return now.WithExtra(t.Cells()), nil
}
