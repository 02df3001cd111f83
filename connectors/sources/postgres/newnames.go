package postgres

import (
	"encoding/json"
	"slices"

	"leat/connectors/sources/postgres/introspect"
	"leat/queries/source/store"
)

// newNames returns a map from the former names of renamed columns to their present names, for store.Table.NewNames.
// stored is the table's last stored description, and now is its new definition.
func newNames(stored store.Table, now shape) map[string]string {
	if slices.EqualFunc(stored.Columns, now.Columns, func(a store.Column, b introspect.Column) bool {
		return a.Name == b.Name
	}) {
		return stored.NewNames
	}
	var last detail
	if json.Unmarshal(stored.Detail, &last) != nil || last.Shape.OID != now.OID { // the attnums belong to another table
		return nil
	}
	byNumber, successor := map[int16]string{}, map[string]string{}
	for _, c := range now.Columns {
		byNumber[c.Number] = c.Name
	}
	for _, c := range last.Shape.Columns {
		successor[c.Name] = byNumber[c.Number]
	}
	for former, name := range stored.NewNames {
		successor[former] = successor[name]
	}
	for _, c := range now.Columns {
		delete(successor, c.Name)
	}
	for former, name := range successor {
		if name == "" { // the column has been dropped
			delete(successor, former)
		}
	}
	return successor
}
