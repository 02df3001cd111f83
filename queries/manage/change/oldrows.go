package change

import (
	"fmt"
	"slices"

	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// SQL reads the rows that a query wrote before an edit with the new columns, by name.
// Running groups are written again, and other rows stay.

// hasEndlessGroups reports whether rows are groups that never end, or are selected from such groups, as in a total.
func hasEndlessGroups(rows *relation.Node) bool {
	if groups, is := rows.Op.(relation.Aggregate); is {
		return groups.Window.Endless()
	}
	return slices.ContainsFunc(rows.Inputs, hasEndlessGroups)
}

// retypedRowsWarning returns a warning if an edit gives columns other types, and the existing rows stay as they are.
func retypedRowsWarning(old, edited *catalogue.Query) spec.Warnings {
	retyped := retypedColumns(old, edited)
	if retyped == nil || hasEndlessGroups(edited.Parsed.Rows) {
		return nil
	}
	return spec.Warnings{fmt.Sprintf(`the rows that were written before this edit keep their old values, which SQL now `+
		`reads with another type in %s: give such a column a new name`, spec.QuotedList(retyped))}
}

// retypedColumns returns the columns of a statement that an edit gives a type which is not just a wider one.
func retypedColumns(old, edited *catalogue.Query) (names []string) {
	if old.Parsed == nil || edited.Parsed == nil || old.Parsed.Statement == nil || edited.Parsed.Statement == nil {
		return nil
	}
	for _, after := range edited.Parsed.Statement.Columns {
		for _, before := range old.Parsed.Statement.Columns {
			if both, ok := before.Type.Widened(after.Type); before.Name == after.Name && (!ok || both != after.Type) {
				names = append(names, after.Name)
			}
		}
	}
	return names
}
