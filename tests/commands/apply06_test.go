package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestApplyLeavesOutOptionalFiles adds invalid files of the types that release 0.6 skipped to a valid folder.
func TestApplyLeavesOutOptionalFiles(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	const proto = `syntax = "proto3"; message Bill { int64 total = 1; }`
	d.write("subjects/taken.avsc", `"int"`)
	d.want(0, "applied 1", "apply", "DIR")
	d.write("subjects/taken.avsc", "{", "subjects/valid.avsc", `"int"`)
	d.want(1, "refused", "apply", "DIR") // release 0.6 refused a folder without *.sql and *.json too
	d.write("subjects/taken.avsc", "", "subjects/valid.avsc", "")
	for i, c := range []struct{ path, text string }{
		{"subjects/bill.proto", `syntax = "proto3"; import "company/money.proto"; message Bill { company.Money total = 1; }`},
		{"subjects/bill.proto", "message {"},
		{"subjects/bill.proto", "// \xff\xfe\x00\x00\xd8"},
		{"subjects/bill.avsc", `{"type": "record", "name": "Bill", "fields": [{"name": "total", "type": "company.Money"}]}`},
		{"subjects/taken.avsc", `"company.Count"`},
		{"subjects/valid.proto", proto},
		{"subjects/notes.jsonc", `{"owner": "billing"}`},
		{"topics/template.jsonc", `{"partitions": "${N}"}`},
		{"sources/db.jsonc", `{"name": "db", "postgres": "missing", "tables": ["t"]}`},
		{"queries/draft.jsonc", `{"name": "draft", "source": {"topic": "missing"}}`},
		{"queries/draft.jsonc", "\xff\xfe\x00\xd8"},
		{"old/queries/draft.jsonc", "{}"},
		{"topics/wide.jsonc", `{"partitions": 1}`},
		{"topics/wide.jsonc", "{"},
		{"subjects/valid.jsonc", "{"},
	} {
		d.write(c.path, c.text, "subjects/valid.avsc", `"int"`,
			"a.sql", fmt.Sprintf("CREATE TABLE wide (v int) WITH (partitions = 2); CREATE TABLE t%d (v int)", i))
		d.want(4, fmt.Sprintf("file %q is left out", c.path), "diff", "DIR", "--prune")
		d.want(0, fmt.Sprintf("create table t%d\n", i), "apply", "DIR", "--prune")
		d.write(c.path, "")
		d.want(0, "no changes", "diff", "DIR") // the valid schema has been registered
	}
	if err := os.Symlink("missing", filepath.Join(d.dir, "subjects/link.proto")); err != nil {
		t.Fatal(err)
	}
	d.want(0, `"subjects/link.proto" is left out`, "apply", "DIR")
	d.write("subjects/bill.avsc", "{", "b.sql", "CREATE VIEW v AS TABLE missing")
	d.want(1, "refused", "apply", "DIR")
}

func TestApplyLeavesOutSchemasOfALargeFolder(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := newDeployment(t)
	d.write("a.sql", heatTable, "subjects/vendor/all.proto", strings.Repeat(" ", 17<<20))
	d.want(0, "applied 1", "apply", "DIR")
}

func TestPruneKeepsTheQueryOfAnInvalidFile(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("a.sql", heatTable, "queries/q.jsonc", `{"name": "hot", "source": {"topic": "heat"}}`)
	d.want(0, "applied 2", "apply", "DIR")
	for _, text := range []string{"{", "\xff\xfe\x00\xd8", `{"name": "renamed"}`} {
		d.write("queries/q.jsonc", text)
		d.want(1, "DIR/queries/q.jsonc:1: ", "apply", "DIR", "--prune")
		d.want(0, `"queries/q.jsonc" is left out`, "apply", "DIR")
	}
	d.want(0, "", "query", "show", "hot")
}

// TestApplyRefusesInvalidEdits: a pipeline must not succeed if it has failed to change an existing object.
func TestApplyRefusesInvalidEdits(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	for _, c := range []struct{ path, text, edit string }{
		{"subjects/taken.avsc", `"int"`, `"boolean"`},
		{"queries/q.jsonc", `{"name": "q", "source": {"topic": "heat"}}`, `{"name": "q", "source": {"topic": "missing"}}`},
		{"topics/wide.jsonc", `{"partitions": 2}`, `{"partitions": 1}`},
		{"queries/typo.jsonc", `{"name": "typo", "source": {"topic": "heat"}}`, `{"name": "typo" "source": {"topic": "heat"}}`},
		{"topics/typo.jsonc", `{"partitions": 2}`, `{"partitions": 2, "tll_ms": 1000}`},
		{"subjects/typo.jsonc", `{"versions": [{"schema": "\"int\""}]}`, "{"},
	} {
		d.write("a.sql", heatTable, c.path, c.text)
		d.want(0, "applied", "apply", "DIR")
		d.write(c.path, c.edit)
		d.want(1, "DIR/"+c.path+":1: ", "apply", "DIR")
		d.write(c.path, c.text)
	}
}

func TestApplyReplacesAQueryByAnother(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	write := func(high, all string) {
		d.write("a.sql", heatTable+`CREATE TABLE alerts (v int); CREATE TABLE copies (v int);
			CREATE MATERIALIZED VIEW `+all+` WITH (sink.topic = 'copies') AS TABLE heat`)
		name, filter, _ := strings.Cut(high, ":")
		d.write("queries/q.json", fmt.Sprintf(`{"name": %q, "source": {"topic": "heat"}, "filter": %q, "sink": {"topic": "alerts"}}`,
			name, filter))
	}
	const values = "SELECT string_agg(v::text, ' ' ORDER BY v) FROM "
	write("high:v > 0", "first")
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (5), (-5)")
	d.await(values+"alerts", "\n5\n")
	d.await(values+"copies", "\n-5 5\n")
	d.want(0, "", "query", "pause", "high")
	write("low:v < 0", "second")
	d.want(4, "drop query high\n", "diff", "DIR", "--prune", "--allow-loss")
	d.want(4, "same query under a new name, use --from-now", "diff", "DIR", "--prune")
	d.want(0, "second (renamed from first)\ndrop query high\ncreate query low\n", "apply", "DIR", "--prune")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (-7)")
	d.await(values+"alerts", "\n-7 -5 5\n")
	d.await(values+"copies", "\n-7 -5 5\n")
}

func TestQueriesWithoutResultsMaySwapNames(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	writeCopies(d, "a", "b")
	d.want(0, "applied", "apply", "DIR")
	writeCopies(d, "b", "a")
	d.want(0, "applied 2", "apply", "DIR", "--prune")
}
