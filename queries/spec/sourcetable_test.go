package spec

import (
	"encoding/json"
	"slices"
	"testing"
)

// TestStoredDeclaredTypes: a writer in SQL is stored as in release 0.5. Other declared types are beside the row.
func TestStoredDeclaredTypes(t *testing.T) {
	t.Parallel()
	const row = `"row":[{"kinds":128,"fields":[{"name":"code","type":2},{"name":"again","type":2},` +
		`{"name":"note","type":3}]},{"kinds":34},{"kinds":34}]`
	for _, c := range []struct {
		rest   string
		hasSQL bool
		want   []string
	}{
		{``, false, []string{"", "", ""}},
		{`,"declared":{"again":"character(4)","code":"character(4)"}`, false, []string{"character(4)", "character(4)", ""}},
		{`,"sql_types":["name","name","text"]`, true, []string{"name", "name", "text"}},
	} {
		stored := `{"name":"w","id":"7",` + row + c.rest + `}`
		var w Writer
		if err := json.Unmarshal([]byte(stored), &w); err != nil {
			t.Fatal(err)
		}
		var declared []string
		for _, f := range w.Row.Fields {
			declared = append(declared, f.Type.Declared)
		}
		if !slices.Equal(declared, c.want) || w.HasSQL != c.hasSQL {
			t.Errorf("%s: the declared types are %q, and HasSQL is %t", c.rest, declared, w.HasSQL)
		}
		if again, err := json.Marshal(w); err != nil || string(again) != stored {
			t.Errorf("%s: it is stored as %s, error %v", c.rest, again, err)
		}
	}
}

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
