package introspect

import (
	"fmt"
	"slices"
	"strings"

	"leat/connectors/sources/cdc"
	"leat/queries/source"
)

// maxAbsent limits the withheld tables that are remembered although the schemas do not have them at present. A restore
// creates them again, and only their names tell which they are.
const maxAbsent = 1000

// schemaTable is a table or a partition in the schemas of a source.
type schemaTable struct {
	cdc.Place
	Root cdc.Place // of a partition
}

// withholding decides which tables discovery leaves out because of their data; see cdc.Withheld.
type withholding struct {
	except   []string
	followed map[string]bool   // IDs and names
	ids      map[string]string // of the tables of the schemas, by their names

	earlier map[string]cdc.Withheld // by ID, and also by name if no table has the ID
	absent  []cdc.Withheld
	present []cdc.Withheld
	// excepted has a present table for each value of Withheld.Except.
	excepted map[string]string
}

func newWithholding(s cdc.Source, tables []schemaTable, followed map[string]bool) *withholding {
	w := &withholding{
		except: s.Except, followed: followed, ids: map[string]string{}, earlier: map[string]cdc.Withheld{},
		excepted: map[string]string{},
	}
	exists := map[string]bool{}
	for _, t := range tables {
		w.ids[t.Name], exists[t.ID] = t.ID, true
	}
	for _, e := range s.Withheld {
		// A table with a column that is left out stays withheld whatever happens to "except".
		latest, known := w.earlier[e.ID]
		if known && (latest.Except == "" || e.Except != "") || e.Except != "" && !w.excepts(e.Except) {
			continue
		}
		w.earlier[e.ID] = e
		if _, taken := w.earlier[e.Name]; !exists[e.ID] && !taken && e.Name != e.Except {
			w.earlier[e.Name] = e
			if w.ids[e.Name] == "" && len(w.absent) < maxAbsent {
				w.absent = append(w.absent, e)
			}
		}
	}
	return w
}

func (w *withholding) excepts(table string) bool {
	return slices.ContainsFunc(w.except, parseName(table).matches)
}

// reasonOf returns why a table is withheld by itself. ok is false if it is not.
func (w *withholding) reasonOf(t cdc.Place) (reason cdc.Withheld, ok bool) {
	if t.ID == "" || w.followed[t.ID] || w.followed[t.Name] {
		return reason, false
	}
	if reason, ok = w.earlier[t.ID]; !ok {
		reason, ok = w.earlier[t.Name]
	}
	if reason.Original == "" && w.excepts(t.Name) {
		return cdc.Withheld{Except: t.Name}, true
	}
	return reason, ok
}

// decide withholds a table if "except" matches it or its root, or if one of them has been withheld before.
func (w *withholding) decide(t schemaTable) (_ cdc.Withheld, withheld bool) {
	reason, ok := w.reasonOf(t.Place)
	if !ok && !w.followed[t.ID] {
		reason, ok = w.reasonOf(t.Root)
	}
	if !ok {
		return reason, false
	}
	if reason.Except != "" && (w.excepted[reason.Except] == "" || reason.Except == t.Name) {
		w.excepted[reason.Except] = t.Name
	}
	return w.add(t.Name, reason), true
}

func (w *withholding) add(name string, reason cdc.Withheld) cdc.Withheld {
	reason.ID, reason.Name = w.ids[name], name
	w.present = append(w.present, reason)
	return reason
}

// isUnchanged reports whether a table is the one that had its name when the schemas were listed. Otherwise a withheld
// table may just have taken that name.
func (w *withholding) isUnchanged(c *class) bool {
	return w.ids[c.Name] == fmt.Sprint(c.OID, ":", c.Creator)
}

// namesakes returns the values of Withheld.Except that a table may be a copy of, sorted. Those are the names in its
// schema that are words of its own name, such as keys for keys_new. The columns alone do not tell, because orders is
// not a copy of orders_archive.
func (w *withholding) namesakes(table string) (names []string) {
	own := parseName(table)
	for name := range w.excepted {
		if n := parseName(name); n.Schema == own.Schema && strings.Contains("_"+own.Table+"_", "_"+n.Table+"_") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// hasMostColumns reports whether a table has more than half of the columns of another one, which may be nil.
func (c *class) hasMostColumns(of *class) bool {
	return of != nil &&
		2*len(of.columnNames(func(a attribute) bool { return c.column(a.Name).Name != "" })) > len(of.Columns)
}

// withheldWarning says why a table that "except" does not match is not followed.
func withheldWarning(t cdc.Withheld) source.Problem {
	message := fmt.Sprintf(`%s is a copy, a former partition or the new name of %s, which "except" leaves out: list it `+
		`in "tables" to follow it`, t.Name, t.Except)
	if t.Except == "" {
		message = fmt.Sprintf("%s looks like a copy of %s, and had the column %s while that was left out there: list it "+
			`in "tables" with the columns that it should have`, t.Name, t.Original, t.Column)
	}
	return source.Problem{Table: t.Name, Message: message, Warning: true}
}
