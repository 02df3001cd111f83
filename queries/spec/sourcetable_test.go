package spec

import (
	"encoding/json"
	"testing"
)

// TestStoredTable: the widths of columns are a part of their types, and are stored beside them as in release 0.4.
func TestStoredTable(t *testing.T) {
	t.Parallel()
	const stored = `{"topic":"shop.t","name":"public.t","key":["code"],"row":[{"kinds":128,"fields":[` +
		`{"name":"code","type":2},{"name":"note","type":3}]},{"kinds":34},{"kinds":34}],"padded":{"code":3}}`
	var table SourceTable
	if err := json.Unmarshal([]byte(stored), &table); err != nil {
		t.Fatal(err)
	}
	if code, note := table.Row.Fields[0].Type, table.Row.Fields[1].Type; code.Width != 3 || note.Width != 0 {
		t.Errorf("the widths are %d and %d, want 3 and 0", code.Width, note.Width)
	}
	if again, err := json.Marshal(table); err != nil || string(again) != stored {
		t.Errorf("it is stored as %s, error %v", again, err)
	}
}
