package postgres

import (
	"maps"
	"slices"

	"leat/queries/source/store"
)

// enumLabels has the labels of the enums in the columns of a table.
type enumLabels struct {
	System  string                       `json:"system"`  // the server's system identifier
	Columns map[string]map[uint32]string `json:"columns"` // label texts, by column name and label OID
}

// reviewLabels appends the newly renamed or removed enum labels to store.Table.LabelChanges, so that the queries that
// use such a label can stop.
func (rv *reviewer) reviewLabels(t *table) {
	was := t.detail.Enums
	if len(t.seen.Columns) == 0 || len(t.seen.Enums) == 0 && was.Columns == nil {
		return
	}
	now := enumLabels{System: rv.progress.position.Origin.System, Columns: map[string]map[uint32]string{}}
	for _, c := range t.seen.Columns {
		if e := t.seen.Enums[c.Number]; e != nil {
			now.Columns[c.Name] = map[uint32]string{}
			e.AddLabels(now.Columns[c.Name])
		}
	}
	if was.System == now.System && maps.EqualFunc(was.Columns, now.Columns, maps.Equal) {
		return
	}
	t.detail.Enums = now
	t.describe(func(d *store.Table) {
		d.LabelChanges = slices.Concat(d.LabelChanges, labelChanges(was, now, d.LabelChanges))
	})
}

// labelChanges returns the labels that were renamed, removed or restored between the states was and now. The parameter
// earlier lists the changes recorded so far.
//
// A label counts as removed if its column has switched to another enum type that lacks it. Applications do that to
// remove or rename a value within a transaction.
func labelChanges(was, now enumLabels, earlier []store.LabelChange) (changes []store.LabelChange) {
	formerTexts := map[uint32]string{}
	if was.System == now.System { // in another server, the same OID may be that of another label
		for _, labels := range was.Columns {
			maps.Copy(formerTexts, labels)
		}
	}
	for _, column := range slices.Sorted(maps.Keys(now.Columns)) {
		before, after := was.Columns[column], now.Columns[column]
		textsBefore, textsAfter := slices.Sorted(maps.Values(before)), slices.Sorted(maps.Values(after))
		var renamed []string
		for _, oid := range slices.Sorted(maps.Keys(after)) {
			text := after[oid]
			isRemoval := func(c store.LabelChange) bool { return c.Removed && c.Column == column && c.From == text }
			if former, known := formerTexts[oid]; known && former != text {
				changes = append(changes, store.LabelChange{Column: column, From: former, To: text})
				renamed = append(renamed, former)
			}
			if slices.ContainsFunc(earlier, isRemoval) && !slices.Contains(textsBefore, text) {
				changes = append(changes, store.LabelChange{Column: column, From: text, To: text})
			}
		}
		for _, text := range textsBefore {
			if _, exists := slices.BinarySearch(textsAfter, text); !exists && !slices.Contains(renamed, text) {
				changes = append(changes, store.LabelChange{Column: column, From: text, To: text, Removed: true})
			}
		}
	}
	return changes
}
