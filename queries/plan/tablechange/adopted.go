package tablechange

import (
	"cmp"
	"maps"
	"slices"

	"leat/queries/plan/internal/rowformat"
	"leat/queries/spec"
)

// Adopted returns the description with which a query continues after a change of a table. readings has all ways in
// which it reads that table. Whole rows get the present columns. Otherwise the columns keep their names, so the spec
// stays valid.
func Adopted(readings []Expected, now *spec.SourceTable) spec.SourceTable {
	pinned := readings[0].Table
	t := *pinned
	now = withFormerNames(now, pinned)
	t.Row, t.NewNames = copyOfRow(pinned.Row), now.NewNames
	if slices.ContainsFunc(readings, Expected.PassesRows) {
		t.Row = copyOfRow(now.Row)
	}
	was, is := columnTypes(pinned), columnTypes(now)
	for i := range t.Row.Fields {
		f := &t.Row.Fields[i]
		present := f.Name
		if is[present] == nil {
			present = now.NewNames[f.Name]
		}
		switch before, after := was[f.Name], is[present]; {
		case before == nil || after == nil:
		case alike(before, after) && before.Width == after.Width:
			f.Type = withDigitsOfBoth(before, after).WithDeclared(after.Declared)
		default:
			f.Type = after
		}
	}
	return t
}

// withFormerNames returns a present description that also has the renames of a pinned one, as far as they still apply.
// A source forgets them when another table takes the place of its table.
func withFormerNames(now, pinned *spec.SourceTable) *spec.SourceTable {
	if len(pinned.NewNames) == 0 {
		return now
	}
	both := *now
	both.NewNames = map[string]string{}
	for former, name := range pinned.NewNames {
		name = cmp.Or(now.NewNames[name], name)
		if rowformat.Column(now.Row, former) == nil && rowformat.Column(now.Row, name) != nil {
			both.NewNames[former] = name
		}
	}
	maps.Copy(both.NewNames, now.NewNames)
	return &both
}
