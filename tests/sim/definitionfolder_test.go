package sim_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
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

// folder has random definitions in dependency order.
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
