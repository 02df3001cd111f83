package sourcetable

import (
	"encoding/json"
	"slices"
	"testing"

	"leat/queries/source/store"
	"leat/queries/spec"
)

func TestStoredTableHasLabels(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(Describe("shop.t", &store.Table{
		Columns: []store.Column{{Name: "level", Type: store.Text, Family: store.FamilyEnum}, {Name: "note", Type: store.Text}},
		Enums:   map[string]store.Enum{"level": {Labels: []store.Label{{Text: "low", Order: 1}, {Text: "high", Order: 2}}}},
	}))
	if err != nil {
		t.Fatal(err)
	}
	var table spec.SourceTable
	if err := json.Unmarshal(text, &table); err != nil {
		t.Fatal(err)
	}
	level, note := table.Row.Fields[0].Type.Enum, table.Row.Fields[1].Type.Enum
	if level == nil || !slices.Equal(level.Symbols, []string{"low", "high"}) || note != nil {
		t.Errorf("%s: %v and %v", text, level, note)
	}
}
