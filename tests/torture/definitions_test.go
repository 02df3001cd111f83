package torture

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"leat/internal/testenv"
)

// definition is a table or a view with the columns k and v, and perhaps x.
type definition struct {
	name, kind string // the kind of a view may also be "spec"
	hasX       bool
	gone       bool
	// Of a table.
	keyed, wide bool
	options     string
	// Of a view. usesX means that it reads the column x of its first input.
	inputs         [2]*definition
	form, constant int
	usesX          bool
	comment        string
}

// folder has random definitions, each after those that it reads.
type folder struct {
	r    *rand.Rand
	all  []*definition
	kept int // the first ones are never removed
}

func newFolder(r *rand.Rand) *folder {
	f := &folder{r: r}
	for _, name := range []string{"plain", "shop.keyed", "shop.more"} {
		f.all = append(f.all, &definition{name: name, kind: "TABLE", keyed: name == "shop.keyed", hasX: r.IntN(2) == 0})
	}
	for range 6 {
		f.add()
	}
	f.kept = len(f.all) - 2
	return f
}

func (f *folder) add() {
	kind := []string{"VIEW", "VIEW", "MATERIALIZED VIEW", "MATERIALIZED VIEW", "spec"}[f.r.IntN(5)]
	d := &definition{name: fmt.Sprint([]string{"v", "mart.v"}[f.r.IntN(2)], len(f.all)), kind: kind}
	f.all = append(f.all, d)
	f.connect(len(f.all) - 1)
}

// connect gives a view another form and other inputs.
func (f *folder) connect(at int) {
	d := f.all[at]
	earlier := slices.DeleteFunc(slices.Clone(f.all[:at]), func(other *definition) bool { return other.gone })
	for i := range d.inputs {
		d.inputs[i] = earlier[max(f.r.IntN(len(earlier)), f.r.IntN(len(earlier)))] // so that there are long chains
	}
	d.form, d.constant, d.usesX = f.r.IntN(4), f.r.IntN(5), f.r.IntN(2) == 0 && d.inputs[0].hasX
}

// edit changes some definitions, and then those that would no longer fit.
func (f *folder) edit() {
	for i, d := range f.all {
		switch f.r.IntN(9) {
		case 0, 1:
			d.hasX = !d.hasX
		case 2:
			d.wide, d.constant = true, d.constant+1
		case 3:
			d.comment = fmt.Sprint("/* ", f.r.IntN(100), " */ ")
			d.options = fmt.Sprintf(" WITH (idle_timeout = '%ds')", 1+f.r.IntN(9))
		case 4:
			d.gone = d.gone || i >= f.kept
		case 5:
			d.inputs[0] = nil
		}
		if d.kind == "TABLE" || d.gone {
			continue
		}
		if d.inputs[0] == nil || d.inputs[0].gone || d.inputs[1].gone {
			f.connect(i)
		}
		d.usesX = d.inputs[0].hasX && (d.usesX || f.r.IntN(3) == 0)
	}
	f.add()
}

func (d *definition) selecting() string {
	v, x := fmt.Sprint("a.v + ", d.constant), ""
	if d.usesX {
		v += " + coalesce(a.x, 100)"
	}
	if d.hasX {
		x = ", 7 AS x"
	}
	return "SELECT " + d.comment + fmt.Sprintf([]string{
		"a.k, (%s)::bigint AS v%s FROM %s a WHERE a.k <> %[5]d",
		"a.k %% 3 AS k, sum(%s)::bigint AS v%s FROM %s a GROUP BY 1 HAVING count(*) > %[5]d - 9",
		"a.k, max(%s + b.v)::bigint AS v%s FROM %s a JOIN %s b ON a.k = b.k GROUP BY 1 HAVING count(*) > %d - 9",
		"a.k, (%s)::bigint AS v%s FROM %s a WHERE a.k IN (SELECT k + %[5]d %% 2 FROM %[4]s)",
	}[d.form], v, x, d.inputs[0].name, d.inputs[1].name, d.constant%5)
}

// definitionFile is a file of POST /definitions.
type definitionFile struct {
	Path string `json:"path"`
	Text string `json:"text"`
}

// files returns the definitions in files whose order says nothing about their dependencies.
func (f *folder) files() (files []definitionFile) {
	for _, d := range f.all {
		path, text := fmt.Sprintf("%d/%s.sql", f.r.IntN(10), d.name), ""
		switch {
		case d.gone:
			continue
		case d.kind == "spec":
			path, text = "queries/"+d.name+".json", fmt.Sprintf("{ // a spec\n\"name\": %q, \"sql\": %q}\n", d.name, d.selecting())
		case d.kind != "TABLE":
			text = fmt.Sprintf("CREATE %s %s AS %s", d.kind, d.name, d.selecting())
		default:
			columns := map[bool]string{false: "k int, v int", true: "k int, v bigint"}[d.wide]
			columns += map[bool]string{true: ", x int"}[d.hasX] + map[bool]string{true: ", PRIMARY KEY (k)"}[d.keyed]
			text = fmt.Sprintf("CREATE TABLE %s (%s)%s", d.name, columns, d.options)
		}
		files = append(files, definitionFile{path, text})
	}
	return append(files, definitionFile{"schemas.sql", "CREATE SCHEMA mart; CREATE SCHEMA shop"},
		definitionFile{"topics/plain.json", `{"partitions": 3, "ttl_ms": 0}`})
}

// applyFiles repeats the request until the cluster has all definitions. It fails the test if they are refused.
func applyFiles(t *testing.T, c *client, files []definitionFile, parameters url.Values) (changes int) {
	t.Helper()
	body, _ := json.Marshal(map[string]any{"files": files})
	parameters.Set("wait_ms", "2000")
	testenv.Succeeds(t, "the definitions are applied", func() error {
		var result struct {
			Changes    []any
			Rebuilding []string
		}
		a := c.call(t.Context(), "POST", "/definitions", parameters, string(body))
		if a.status == 422 {
			t.Fatalf("%s\nare refused: %s", body, a.body)
		}
		if a.status != 200 || a.read(&result) != nil || len(result.Rebuilding) > 0 {
			return fmt.Errorf("%d %s, %v", a.status, a.body, a.err)
		}
		changes = len(result.Changes)
		return nil
	})
	return changes
}

func exportFiles(t *testing.T, c *client) []definitionFile {
	t.Helper()
	var exported struct{ Files []definitionFile }
	if a := c.call(t.Context(), "GET", "/definitions", nil, ""); a.status != 200 || a.read(&exported) != nil {
		t.Fatalf("export: %d %s, %v", a.status, a.body, a.err)
	}
	return exported.Files
}

// answerOf returns the rows of a statement and its notices.
func answerOf(t *testing.T, c *client, statement string) (text string) {
	t.Helper()
	testenv.Succeeds(t, statement, func() error {
		var result struct {
			Rows    json.RawMessage
			Notices []string
		}
		a := c.call(t.Context(), "POST", "/sql", nil, statement)
		if a.status != 200 || a.read(&result) != nil || strings.Contains(fmt.Sprint(result.Notices), "behind") {
			return fmt.Errorf("%d %s, %v", a.status, a.body, a.err)
		}
		// Why a view is empty depends on the changes that it has seen, and so on the time at which it began.
		isAboutEmpty := func(notice string) bool { return strings.Contains(notice, " is empty: ") }
		text = fmt.Sprintf("%s%q", result.Rows, slices.DeleteFunc(result.Notices, isAboutEmpty))
		return nil
	})
	return text
}

// keepReading reads views through all nodes until stop is called. No read may fail.
func (f *fleet) keepReading(t *testing.T, views []*definition) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	c := f.dial(t)
	c.spread = true
	var reader sync.WaitGroup
	reader.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			name := views[i%len(views)].name
			if a := c.call(t.Context(), "POST", "/sql", nil, "TABLE "+name); a.status != 200 {
				t.Errorf("read %s: %d %s, %v", name, a.status, a.body, a.err)
			}
		}
	})
	return func() {
		cancel()
		reader.Wait()
	}
}

// TestDefinitions edits random definitions in a cluster, every second time while a node is killed. After each edit, the
// export makes an empty node with the same export, and all views have the rows that the new ones have there.
// LEAT_FAULT_ROUNDS is the number of edits.
func TestDefinitions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, f := testenv.Rand(t), startFleet(t, 3)
	definitions, c, inserts := newFolder(r), f.dial(t), "SELECT 1"
	applyFiles(t, c, definitions.files(), url.Values{})
	for round := range variable(t, "LEAT_FAULT_ROUNDS", 4) {
		for _, table := range definitions.all[:3] {
			insert := fmt.Sprintf("INSERT INTO %s (k, v) VALUES (%d, %d), (%d, 1)", table.name, r.IntN(4), r.IntN(50), 4+r.IntN(4))
			inserts += "; " + insert
			answerOf(t, c, insert)
		}
		definitions.edit()
		files, victim := definitions.files(), r.IntN(len(f.nodes))
		if round%2 == 0 {
			stop := f.keepReading(t, definitions.all[:definitions.kept])
			applyFiles(t, c, files, url.Values{"prune": {"1"}})
			stop()
		} else {
			body, _ := json.Marshal(map[string]any{"files": files})
			c.call(t.Context(), "POST", "/definitions", url.Values{"prune": {"1"}, "wait_ms": {fmt.Sprint(r.IntN(300))}}, string(body))
			f.kill(victim)
			applyFiles(t, c, files, url.Values{"prune": {"1"}})
			f.start(t)
		}
		if changes := applyFiles(t, c, files, url.Values{"prune": {"1"}, "dry_run": {"1"}}); changes != 0 {
			t.Fatalf("round %d: %d changes are left", round, changes)
		}
		definitions.compareWithNew(t, c, inserts)
	}
}

func (f *folder) compareWithNew(t *testing.T, c *client, inserts string) {
	empty := start(t, t.TempDir())
	defer empty.Kill()
	other, exported := dial(t, empty.url), exportFiles(t, c)
	applyFiles(t, other, exported, url.Values{})
	if again := exportFiles(t, other); !slices.Equal(exported, again) {
		t.Fatalf("the export\n%v\nhas become\n%v", exported, again)
	}
	answerOf(t, other, inserts)
	for _, d := range f.all {
		if d.gone {
			continue
		}
		statement := "SELECT * FROM " + d.name + " ORDER BY k, v"
		if got, want := answerOf(t, c, statement), answerOf(t, other, statement); got != want {
			t.Fatalf("%s has\n%s\nbut a new one has\n%s\nwith %v", d.name, got, want, exported)
		}
	}
}
