package sim_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// definition is a table or a view with the columns k and v, and perhaps x.
type definition struct {
	name, kind string // of SQL, or "spec", "source", or "total" for a running total of the events
	hasX       bool
	gone       bool
	// Of a table.
	keyed, wide bool
	options     string
	// Of the table of the source: the name of its enum column, and the number of labels.
	enum   string
	labels int
	// Of a view. usesX means that it reads the column x of its first input.
	inputs         [2]*definition
	form, constant int
	usesX          bool
	comment        string
}

// folder has random definitions in dependency order.
type folder struct {
	r    *rand.Rand
	all  []*definition
	kept int // the first ones are never removed

	source, total *definition
	database      database
	alerts        alerts
}

func newFolder(r *rand.Rand) *folder {
	f := &folder{r: r}
	for _, name := range []string{"plain", "shop.keyed", "shop.more"} {
		f.all = append(f.all, &definition{name: name, kind: "TABLE", keyed: name == "shop.keyed", hasX: r.IntN(2) == 0})
	}
	f.source = &definition{name: "db.orders", kind: "source", enum: "level", labels: 3}
	f.total = &definition{name: "total", kind: "total"}
	f.all = append(f.all, f.total, f.source)
	f.database.commit(r, f.source)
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

// migrate changes the table of the source. Only a disruptive migration removes, renames or retypes columns.
func (f *folder) migrate(disruptive bool) {
	d := f.source
	d.labels += f.r.IntN(2)
	d.wide = d.wide || disruptive && f.r.IntN(2) == 0
	d.hasX = d.hasX && !disruptive || f.r.IntN(2) == 0
	if disruptive && f.r.IntN(2) == 0 {
		d.enum += "_r"
	}
	f.database.commit(f.r, d)
}

// edit changes some definitions, and then those that would no longer fit. A disruptive edit also renames views, so that
// reads may fail until it has been applied.
func (f *folder) edit(disruptive bool) {
	f.migrate(disruptive)
	f.alerts.name += min(f.r.IntN(3), 1)
	f.alerts.key += f.r.IntN(2)
	for i, d := range f.all {
		if disruptive && (d == f.total || d.inputs[1] != nil && f.r.IntN(3) == 0) {
			d.name += "_r"
		}
		if d == f.source || d == f.total {
			continue
		}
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
	if enum := d.inputs[0].enum; enum != "" {
		v += fmt.Sprintf(" + CASE WHEN a.%s > 'l1' THEN 1000 ELSE 0 END", enum)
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
	files = append(f.alerts.files(), definitionFile{"highest.sql",
		"CREATE MATERIALIZED VIEW highest AS SELECT max(" + f.source.enum + ") AS label FROM db.orders"})
	for i, d := range f.all {
		path, text := fmt.Sprintf("%d/%s.sql", f.r.IntN(10), d.name), ""
		switch {
		case d.gone:
			continue
		case d == f.source:
			path, text = "sources/db.json", `{"name": "db", "postgres": "crm", "tables": ["orders"]}`
		case d == f.total:
			text = "CREATE MATERIALIZED VIEW " + d.name + " AS SELECT id % 4 AS k, sum(v) AS v FROM events GROUP BY 1"
		case d.kind == "MATERIALIZED VIEW" && (d.form == 1 || d.form == 2): // k is its key
			text = fmt.Sprintf("CREATE %s %s WITH (sink.kv = 'kv%d', sink.key = 'k') AS %s", d.kind, d.name, i, d.selecting())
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

// variant returns the files with at most one small change, which may or may not affect a definition.
func (f *folder) variant() []definitionFile {
	changes := [][2]string{
		{"CREATE TABLE ", "create table if not exists "}, {"k int,", "k   integer,"}, {"CREATE VIEW", "CREATE OR REPLACE VIEW"},
		{"CREATE MAT", "-- a note\nCREATE MAT"}, {`"tables": [`, `"tables":  [`}, {"\n", "\r\n"}, {" AS SELECT", "\nAS\n  SELECT"},
		{"k int,", "k int DEFAULT 1,"}, {"a.v + ", "a.v - "}, {"a.v + ", "a.v +  "}, {"?key=", "?key=0"}, {"// a spec", "// a query"},
		{`"partitions": 3`, `"partitions": 4`}, {`"ttl_ms": 0`, `"ttl_ms": 0, "max_bytes": 0`}, {`"batch": 1`, `"batch": 2`},
		{`"name": "page`, `"name": "pager`},
	}
	change, files := changes[f.r.IntN(len(changes))], f.files()
	for _, i := range f.r.Perm(len(files)) {
		if strings.Contains(files[i].Text, change[0]) {
			files[i].Text = strings.Replace(files[i].Text, change[0], change[1], 1)
			break
		}
	}
	return files
}
