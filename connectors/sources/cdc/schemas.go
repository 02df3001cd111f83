package cdc

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/source"
)

// A source with "schemas" has the tables that its spec lists, and after them those that it has discovered in these
// schemas. Its Database follows both alike. This file finds the tables when a spec is stored, and discovery.go later.

// discovered reports whether the table with an index is one that the spec does not list.
func (e *entry) discovered(i int) bool { return i >= len(e.Spec.Tables) }

// specOf returns the element of "tables" for the table with an index, or the zero value if it was discovered.
func (e *entry) specOf(i int) TableSpec {
	if e.discovered(i) {
		return TableSpec{}
	}
	return e.Spec.Tables[i]
}

// keepDiscovered appends the discovered tables of old that the new spec still covers. They stay even if they have been
// dropped or cannot be followed at present, so that an edit does not delete the topics of unrelated tables.
func (d *driver) keepDiscovered(c *checked, old *entry) {
	before, after, listed := old.source(0), Source{Schemas: c.next.Spec.Schemas, Except: c.next.Spec.Except}, c.next.Tables
	for _, t := range old.Tables[len(old.Spec.Tables):] {
		now := c.currentName(t)
		switch {
		case slices.ContainsFunc(listed, func(l source.TableEntry) bool {
			return l.Topic == t.Topic || l.Name == t.Name || l.Name == now
		}):
			continue
		case d.db.Covers(after, t.Name):
			if d.db.Covers(before, now) && !d.db.Covers(after, now) { // the edit leaves it out by its new name
				continue
			}
		case d.db.Covers(after, now): // the edit has the new name of its schema
			t.Name = now
		default:
			continue
		}
		c.next.Tables = append(c.next.Tables, t)
	}
	if len(c.next.Tables) > source.MaxTables {
		c.problems = append(c.problems, source.Problem{Pointer: "/tables", Message: fmt.Sprintf("a source can have up to %d "+
			`tables, and would have %d with those of its schemas: leave some out with "except"`, source.MaxTables,
			len(c.next.Tables))})
	}
}

// discover appends the tables of the schemas that c.next does not have yet. old is the current entry, or nil.
func (d *driver) discover(ctx context.Context, c *checked, old *entry) error {
	next, listed := c.next, len(c.next.Spec.Tables)
	// The tables that have been discovered before are examined again, because the publication may be another one.
	found, err := d.askDatabase(ctx, next, listed)
	if err != nil {
		if source.Refusal(fault.Unprocessable, c.problems) != nil { // these explain it better
			return nil
		}
		return err
	}
	kept := map[string]bool{}
	for _, t := range next.Tables[listed:] {
		kept[c.currentName(t)] = true
	}
	for _, w := range found.Withheld {
		if kept[w.Name] && w.Except != "" { // it stays followed, although it looks like a copy of a table in "except"
			found.Problems = slices.DeleteFunc(found.Problems, func(p source.Problem) bool { return p.Table == w.Name })
		}
	}
	next.Withheld = slices.DeleteFunc(found.Withheld, func(w Withheld) bool { return kept[w.Name] })
	found.Tables = slices.DeleteFunc(found.Tables, func(f Found) bool { return kept[f.Name] })
	found.Unexamined = slices.DeleteFunc(found.Unexamined, func(name string) bool { return kept[name] })
	for _, schema := range found.Absent {
		c.problems = append(c.problems, source.Problem{
			Pointer: fmt.Sprint("/schemas/", slices.Index(next.Spec.Schemas, schema)), Message: absentSchema(schema),
			Warning: old != nil && slices.Contains(old.Spec.Schemas, schema),
		})
	}
	admitted, problems := d.admit(next, old, found)
	for _, f := range admitted {
		t := next.newTable(TableSpec{}, f, old)
		next.Tables, c.found[t.Topic] = append(next.Tables, t), f.Table
		if old != nil && slices.ContainsFunc(old.Tables[:len(old.Spec.Tables)], func(was source.TableEntry) bool {
			return c.currentName(was) == t.Name
		}) {
			problems = append(problems, source.Problem{Table: t.Name, Warning: true, Message: fmt.Sprintf(
				`"tables" no longer has %s, but it is followed with all columns because of its schema: `+
					`add it to "except" to remove it`, t.Name)})
		}
	}
	for _, p := range problems {
		p.Pointer = "/schemas"
		c.problems = append(c.problems, p)
	}
	return nil
}

func absentSchema(name string) string {
	return fmt.Sprintf(`the database has no schema %s: create it, or correct its name in "schemas"`, name)
}

// admit returns the discovered tables that can be added to an entry, and the problems of all others. old is the
// current entry, or nil.
func (d *driver) admit(e, old *entry, found Discovery) (admitted []Found, problems []source.Problem) {
	for _, p := range found.Problems {
		followed := slices.ContainsFunc(e.Tables, func(t source.TableEntry) bool { return t.Name == p.Table })
		if p.Warning && p.Table != "" && !followed {
			p.Message = fmt.Sprintf(`table %s is not followed (add it to "except" if that is intended): %s`, p.Table,
				p.Message)
		}
		problems = append(problems, p)
	}
	holders := map[string]string{} // the names of tables, by their topics
	if old != nil {
		for _, t := range old.Tables {
			holders[t.Topic] = t.Name
		}
	}
	var beyond []string
	for _, f := range found.Tables {
		name := bus.SourceTopic(e.Spec.Name, source.TopicPart(f.Short))
		var clash string
		switch topic, exists := d.host.Topics.Topic(name); {
		case holders[name] != "" && holders[name] != f.Name || e.Owns(name):
			clash = fmt.Sprintf("another table has the topic %q", name)
		case exists && !topic.Owned:
			clash = fmt.Sprintf("topic %q already exists", name)
		case len(e.Tables)+len(admitted) >= source.MaxTables:
			beyond = append(beyond, f.Name)
		default:
			admitted, holders[name] = append(admitted, f), f.Name
		}
		if clash != "" {
			problems = append(problems, source.Problem{Table: f.Name, Warning: true, Message: fmt.Sprintf("table %s is not "+
				`followed, because %s: add %s to "tables", or the table to "except"`, f.Name, clash,
				bus.EncodeDoc(TableSpec{Table: f.Name, As: "NAME"}))})
		}
	}
	if beyond = append(beyond, found.Unexamined...); len(beyond) > 0 {
		problems = slices.Insert(problems, 0, source.Problem{Warning: true, Message: fmt.Sprintf("a source can have "+
			`up to %d tables, so table %s and %d more are not followed: leave tables out with "except", or divide them among `+
			"several sources", source.MaxTables, beyond[0], len(beyond)-1)})
	}
	return admitted, problems
}
