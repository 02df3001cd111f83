package commands

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// sameRows reports whether two texts have the same rows in any order. A null equals a missing field, and the fields
// that a sink adds are ignored.
func sameRows(a, b string) bool {
	normal := func(text string) (rows []string) {
		for line := range strings.Lines(text) {
			var row map[string]any
			_ = json.Unmarshal([]byte(line), &row) // other lines equal no row
			for name, value := range row {
				if value == nil || strings.HasPrefix(name, "_") && name != "_rest" {
					delete(row, name)
				}
			}
			rows = append(rows, fmt.Sprintf("%#v", row))
		}
		slices.Sort(rows)
		return rows
	}
	return slices.Equal(normal(a), normal(b))
}

func TestArchiveIsReadBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	node := start(t, filepath.Join(dir, "data"), "--files", "lake="+dir)
	c := nodetest.Dial(t, node.URL)
	must := func(stdin string, args ...string) string {
		t.Helper()
		got := leat(t, stdin, map[string]string{"LEAT_SERVER": node.URL}, args...)
		if got.exit != exitOK {
			t.Fatalf("%v: %+v", args, got)
		}
		return got.out
	}
	long := strings.Repeat("long ", 60)
	present := `{"id":1,"city":"Hull","year":2021,"note":"123"}` + "\n" + `{"id":3,"city":"","year":2020,"note":""}` + "\n" +
		`{"id":4,"city":"../a b%","year":null,"note":"=1\r\n\"x\""}` + "\n" + `{"id":5,"city":"NULL","year":2020,"note":null}` + "\n" +
		`{"id":6,"city":"` + long + `","year":2020,"note":"NA"}` + "\n"
	// Row 1 moves to another folder and back, within one batch.
	changes := `{"id":1,"city":"Hull","year":2021,"note":"a"}` + "\n" + `{"id":1,"city":"York","year":2020,"note":"b"}` + "\n" +
		`{"id":2,"city":"York","year":2020,"note":"c"}` + "\n" + present
	withZip := strings.NewReplacer(`"year"`, `"zip":"7","year"`) // the folder zip=7 does not tell that this is a text
	present, changes = withZip.Replace(present), withZip.Replace(changes)
	const deletion, late = `{"id":2,"__deleted":"true"}` + "\n", `{"id":7.5,"city":"York","zip":8,"year":2020,"more":true}` + "\n"
	must("", "topic", "create", "in", "--partitions", "1")
	must(changes+deletion, "produce", "in", "-f", "-")
	sinks := map[string]string{
		"parquet": `"compression":"zstd"`, "ndjson": `"format":"ndjson"`, "csv": `"format":"csv"`,
		"ndjson.zst": `"format":"ndjson","compression":"zstd"`, "csv.gz": `"format":"csv","compression":"gzip"`,
	}
	for name, format := range sinks {
		for prefix, table := range map[string]string{"stream_": "", "table_": `,"table":{"key":"id"}`} {
			c.MustStart(t, fmt.Appendf(nil, `{"name":%q,"source":{"topic":"in"%s},"sink":{"files":"lake",%s,"every":"10ms",`+
				`"partition_by":["city","year","zip"]},"on_error":{"topic":"errors"}}`, prefix+name, table, format))
		}
	}
	spec := filepath.Join(dir, "spec.json")
	await := func(source, input, want string) {
		t.Helper()
		if err := os.WriteFile(spec, []byte(`{"name":"r","source":{"topic":"t"`+source+`}}`), 0o600); err != nil {
			t.Fatal(err)
		}
		testenv.Succeeds(t, input+" has the rows", func() error {
			if got := leat(t, "", nil, "query", "run", spec, "--input", input); !sameRows(got.out, want) {
				return fmt.Errorf("%+v", got)
			}
			return nil
		})
	}
	const asTable = `,"table":{"key":"id"}`
	for name := range sinks {
		await("", filepath.Join(dir, "stream_"+name), changes+deletion)
		await(asTable, filepath.Join(dir, "table_"+name), present)
	}
	// These changes come after the columns have been chosen.
	must(strings.Replace(changes, `"id":2`, `"id":8`, 1)+late+`{"id":8,"__deleted":"true"}`, "produce", "in", "-f", "-")
	for name := range sinks {
		table := filepath.Join(dir, "table_"+name)
		await(asTable, filepath.Join(table, "**", "*."+name), present+late)
		must("", "produce", "copy_"+name, "-f", table, "--partition", "0")
		records := filepath.Join(dir, "copy_"+name+".ndjson")
		must("", "consume", "copy_"+name, "--limit", "0", "--to", records)
		await(asTable, records, present+late)
	}
}

func TestWarningsOnIncompleteFolders(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"spec.json", "plain/a.json", "linked/a.json", "broken/a.json",
		"delta/day=1/a.parquet", "delta/_delta_log/0.json", "iceberg/metadata/v1.metadata.json", "hudi/a.json",
		"hudi/.hoodie/hoodie.properties"} {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700),
			os.WriteFile(file, []byte(`{"name":"r","source":{"topic":"t"}}`), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{"linked/more": "../plain", "broken/b.json": "gone", "plain/b.json": "a.json"} {
		if err := os.Symlink(to, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		input   string
		rows    int
		warning string
	}{
		{"plain", 2, ""},
		{"linked", 1, "linked/more"},
		{"linked/**/*.json", 1, "linked/more"},
		{"linked/*.json", 1, ""},
		{"linked/more", 2, ""},
		{"broken", 1, "broken/b.json"},
		{"broken/*.json", 1, "broken/b.json"},
		{"delta/**/*.parquet", 1, ""},
	} {
		got := leat(t, "", nil, "query", "run", filepath.Join(dir, "spec.json"), "--input", filepath.Join(dir, c.input))
		if strings.Count(got.out, "\n") != c.rows || strings.Contains(got.err, "warning:") != (c.warning != "") ||
			!strings.Contains(got.err, c.warning) {
			t.Errorf("%s gives %+v, want %d rows and the warning %q", c.input, got, c.rows, c.warning)
		}
	}
	for input, format := range map[string]string{
		"delta": "Delta Lake", "delta/*": "Delta Lake", "delta/day=1": "Delta Lake", "hudi": "Hudi", "iceberg": "Iceberg",
	} {
		got := leat(t, "", nil, "query", "run", filepath.Join(dir, "spec.json"), "--input", filepath.Join(dir, input))
		if got.out != "" || !strings.Contains(got.err, format) || !strings.Contains(got.err, "/**/*.parquet'") {
			t.Errorf("%s gives %+v, want a refusal", input, got)
		}
	}
}

// TestFolderOfSeveralRuns follows both patterns that the refusal names.
func TestFolderOfSeveralRuns(t *testing.T) {
	t.Parallel()
	const first, second, text = "q-20260305T140700_aaaaaaaa-", "q-20260305T140701_bbbbbbbb-", `{"name":"r","source":{"topic":"t"}}`
	dir := t.TempDir()
	for _, name := range []string{"spec.json", "again/" + first + "000000000000.ndjson", "again/" + second + "000000000000.ndjson",
		"further/" + first + "000000000000.ndjson", "further/" + second + "000000000001.ndjson"} {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	const newest, all = "again/**/" + second + "*", "again/**/*"
	for input, rows := range map[string]int{"again": 0, newest: 1, all: 2, "further": 2} {
		got := leat(t, "", nil, "query", "run", filepath.Join(dir, "spec.json"), "--input", filepath.Join(dir, input))
		isAdvised := strings.Contains(got.err, newest+"'") && strings.Contains(got.err, all+"'")
		if strings.Count(got.out, "\n") != rows || isAdvised != (rows == 0) {
			t.Errorf("%s gives %+v, want %d rows", input, got, rows)
		}
	}
}

// TestAmbiguousColumn: 1.204 is refused only if the query reads its column.
func TestAmbiguousColumn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	table, spec := filepath.Join(dir, "t.csv"), filepath.Join(dir, "spec.json")
	for query, want := range map[string]string{
		`"source":{"topic":"t"},"select":{"n":"n"}`: `{"n":7}`, `"source":{"topic":"t"},"select":{"q":"q"}`: "",
		`"sql":"SELECT sum(n) AS n FROM t"`: `{"n":7}`, `"sql":"SELECT sum(q) AS q FROM t"`: "", `"source":{"topic":"t"}`: "",
	} {
		if err := errors.Join(os.WriteFile(table, []byte("n;q\n7;1.204\n"), 0o600),
			os.WriteFile(spec, []byte(`{"name":"r",`+query+`}`), 0o600)); err != nil {
			t.Fatal(err)
		}
		got := leat(t, "", nil, "query", "run", spec, "--input", "t="+table)
		if strings.TrimSpace(got.out) != want || strings.Contains(got.err, "ambiguous") != (want == "") {
			t.Errorf("%s gives %+v", query, got)
		}
	}
}
