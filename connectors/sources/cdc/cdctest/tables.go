package cdctest

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"

	"leat/connectors/sources/cdc"
	"leat/queries/source"
	"leat/queries/source/store"
)

// tables returns the IDs of the tables, by their short names. The result must not be changed.
func (k *Kind) tables() map[string]string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ids == nil {
		k.ids = map[string]string{"customers": "1", "keyless": "2", "order lines": "3", "orders": "4", "sales.orders": "5"}
	}
	return k.ids
}

// Rename renames a table. It creates one if from is "", and drops one if to is "". Only one goroutine may call it.
func (k *Kind) Rename(from, to string) {
	ids := maps.Clone(k.tables())
	ids[to] = cmp.Or(ids[from], rand.Text())
	delete(ids, from)
	delete(ids, "")
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ids = ids
}

// describe returns what Check says about a table if it exists.
func describe(name string) cdc.Found {
	found := cdc.Found{Short: strings.TrimPrefix(name, "public.")}
	found.Name, found.Key, found.Columns = found.Short, []string{"id"}, []store.Column{{Name: "id", Type: store.Int}}
	if !strings.Contains(found.Name, ".") {
		found.Name = "public." + found.Name
	}
	return found
}

func (k *Kind) place(t cdc.Trace) (p cdc.Place) {
	for name, id := range k.tables() {
		if id == t.ID {
			p = cdc.Place{Name: describe(name).Name, ID: id, Moved: describe(name).Name}
		}
	}
	if id := k.tables()[describe(t.Name).Short]; id != "" {
		p.Name, p.ID = t.Name, id
	}
	return p
}

// noteName stores where a table is at the beginning of a run.
func (k *Kind) noteName(name string, w *store.TableWriter) {
	t := w.Table()
	p := k.place(cdc.TraceOf(name, t))
	t.Name, t.ID, t.Renamed = name, p.ID, p.Name
	if p.Name == name {
		t.Renamed = ""
	}
	w.Describe(t)
}

// Discover implements cdc.Database. It begins to withhold the table secret if Except has it, and the table backup if
// the first table excludes a column.
func (k *Kind) Discover(
	ctx context.Context, s cdc.Source, stored []store.Table,
) (found cdc.Discovery, err error) {
	named := map[string]bool{}
	for _, t := range s.Tables {
		named[t.Name] = true
	}
	for i := range stored {
		t := cdc.TraceOf(s.Tables[i].Name, stored[i])
		p := k.place(t)
		if p.Name != t.Name && named[p.Name] {
			p.Name, p.ID = "", ""
		}
		found.Places = append(found.Places, p)
	}
	found.Absent = slices.Clone(s.Schemas)
	for _, name := range slices.Sorted(maps.Keys(k.tables())) {
		t := describe(name)
		found.Absent = slices.DeleteFunc(found.Absent, func(s string) bool { return strings.HasPrefix(t.Name, s+".") })
		switch id := k.tables()[name]; {
		case slices.ContainsFunc(found.Places, func(p cdc.Place) bool { return p.Name == t.Name }):
		case slices.ContainsFunc(s.Withheld, func(w cdc.Withheld) bool { return w.ID == id }),
			name == "secret" && slices.Contains(s.Except, name), name == "backup" && len(s.Tables[0].Exclude) > 0:
			found.Withheld = append(found.Withheld, cdc.Withheld{ID: id, Name: t.Name})
		case !k.Covers(s, t.Name):
		case name == "keyless":
			found.Problems = append(found.Problems,
				source.Problem{Table: t.Name, Message: "no key", SQL: "add a key;", Warning: true})
		default:
			found.Tables = append(found.Tables, t)
		}
	}
	return found, k.begin(ctx, "Discover", s)
}

// Covers implements cdc.Database. The elements of Except are whole names.
func (*Kind) Covers(s cdc.Source, table string) bool {
	schema, name, _ := strings.Cut(table, ".")
	return slices.Contains(s.Schemas, schema) && !slices.Contains(s.Except, name) && !slices.Contains(s.Except, table)
}
