package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestApplyRefusesInvalidFiles: a pipeline must not succeed if a definition has not been applied.
func TestApplyRefusesInvalidFiles(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("subjects/taken.avsc", `"int"`, "a.sql", heatTable, "topics/wide.json", `{"partitions": 2}`,
		"queries/q.jsonc", `{"name": "q", "source": {"topic": "heat"}}`)
	d.want(0, "applied 4", "apply", "DIR")
	d.write("b.sql", "CREATE TABLE added (v int)")
	before := d.files(".")
	for _, c := range []struct{ path, text string }{
		{"subjects/bill.proto", `syntax = "proto3"; import "company/money.proto"; message Bill { company.Money total = 1; }`},
		{"subjects/bill.proto", "message {"},
		{"subjects/bill.proto", "// \xff\xfe\x00\x00\xd8\n{"},
		{"subjects/bill.avsc", `{"type": "record", "name": "Bill", "fields": [{"name": "total", "type": "company.Money"}]}`},
		{"subjects/taken.avsc", `"company.Count"`},
		{"subjects/taken.avsc", `"boolean"`},
		{"subjects/notes.jsonc", `{"owner": "billing"}`},
		{"topics/template.jsonc", `{"partitions": "${N}"}`},
		{"topics/wide.jsonc", `{"partitions": 3}`},
		{"sources/db.jsonc", `{"name": "db", "postgres": "missing", "tables": ["t"]}`},
		{"queries/draft.jsonc", `{"name": "draft", "source": {"topic": "missing"}}`},
		{"queries/q.jsonc", "{"},
		{"queries/q.jsonc", "\xff\xfe\x00\xd8"},
		{"old/queries/draft.jsonc", "{}"},
	} {
		d.write(c.path, c.text)
		d.want(1, "DIR/"+c.path, "diff", "DIR", "--prune")
		d.want(1, "DIR/"+c.path, "apply", "DIR", "--prune", "--allow-loss")
		d.write(c.path, before[c.path])
	}
	d.want(4, "create table added", "diff", "DIR")
	if err := os.Symlink("missing", filepath.Join(d.dir, "subjects/link.proto")); err != nil {
		t.Fatal(err)
	}
	d.want(1, "DIR/subjects/link.proto", "apply", "DIR")
}

func TestApplyRefusesALargeFolder(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := newDeployment(t)
	d.write("a.sql", heatTable, "subjects/vendor/all.proto", strings.Repeat(" ", 17<<20))
	d.want(1, "body_too_large", "apply", "DIR")
}
