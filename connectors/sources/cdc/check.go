package cdc

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// checked is the result of checking a spec against the database.
type checked struct {
	next     *entry
	found    descriptions     // of the tables that were checked
	places   map[string]Place // of the tables of the old entry, by topic; nil if the database has not been asked
	problems []source.Problem
	notes    []source.Problem // see Findings
}

// descriptions has the columns and keys of tables, by their topics.
type descriptions map[string]store.Table

func (d *driver) Check(ctx context.Context, draft, old *source.Entry, all bool) (source.Checked, error) {
	c, err := d.check(ctx, draft, entryOf(old), all)
	if err != nil {
		return source.Checked{}, err
	}
	return source.Checked{Entry: c.next.stored(), Problems: c.problems, Notes: c.notes, Tables: c.found}, nil
}

// check returns the entry for a spec. old is the current one, or nil. Unless all is set or an option changes, the
// database is not asked about tables that the source follows already, so that a table can be removed whatever has
// happened to the others.
func (d *driver) check(ctx context.Context, draft *source.Entry, old *entry, all bool) (*checked, error) {
	next := withListedTables(draft, old)
	s := next.Spec.selection
	c := &checked{next: next, found: descriptions{}}
	var option string // one that changes
	if old != nil {
		option = old.Spec.changedOption(s)
	}
	whole := all || old == nil || option != ""
	var indexes []int // of the tables that the database is asked about
	for i, t := range next.Tables {
		if whole || t.Topic == "" || t.Request > old.Requests || !d.described(t.Topic) {
			indexes = append(indexes, i)
		}
	}
	discovers := s.Schemas != nil && (whole || !old.Spec.Same(s))
	if old != nil && (indexes != nil || discovers) {
		if err := d.locate(ctx, c, old); err != nil {
			return nil, err
		}
	}
	if indexes != nil || whole {
		if err := d.ask(ctx, c, indexes, old); err != nil {
			return nil, err
		}
	}
	// A remedy may have to name all tables, as the SQL for a new publication does.
	if len(indexes) < len(next.Tables) && source.Refusal(fault.Unprocessable, c.problems) != nil {
		return d.check(ctx, draft, old, true)
	}
	if option != "" {
		c.problems = append(c.problems, source.Problem{
			Pointer: "/" + option, Message: fmt.Sprintf("%q changes, so all tables are copied again", option), Warning: true,
		})
	}
	d.checkTopics(c, old)
	if old != nil && old.Spec.Schemas != nil {
		d.keepDiscovered(c, old)
	}
	if discovers {
		if err := d.discover(ctx, c, old); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// withListedTables returns a copy of a draft in which the tables that old lists too are filled in. It lacks discovered
// tables. old may be nil.
func withListedTables(draft *source.Entry, old *entry) *entry {
	next := entryOf(draft)
	next.Tables = make([]source.TableEntry, len(next.Spec.Tables))
	if old == nil {
		return next
	}
	for i, t := range next.Spec.Tables {
		at := slices.IndexFunc(old.Spec.Tables, func(was TableSpec) bool { return was.Table == t.Table && was.As == t.As })
		if at < 0 {
			continue
		}
		next.Tables[i] = old.Tables[at]
		if !t.sameRows(old.Spec.Tables[at]) {
			next.Requests++
			next.Tables[i].Request = next.Requests
		}
	}
	return next
}

// ask checks tables against the database, and fills in those of c.next that are new.
func (d *driver) ask(ctx context.Context, c *checked, indexes []int, old *entry) error {
	s := &c.next.Spec
	if err := d.host.CheckConnection(&s.Spec); err != nil {
		return source.Refusal(fault.Unprocessable, []source.Problem{{Pointer: "/" + s.Kind, Message: err.Error()}})
	}
	asked, err := d.source(ctx, c.next)
	if err != nil {
		return err
	}
	asked.Tables = nil
	if old == nil {
		asked.Token = ""
	}
	stored, err := d.storedTables(c.next.Tables)
	if err != nil {
		return err
	}
	var renames []source.Problem
	for _, i := range indexes {
		t := c.next.Tables[i]
		name := c.currentName(t)
		table := s.Tables[i].table(cmp.Or(name, s.Tables[i].Table))
		table.Detail = stored[i].Detail
		asked.Tables = append(asked.Tables, table)
		if name != t.Name {
			renames = append(renames,
				source.Problem{Table: t.Name, Pointer: tablePointer(i), Message: c.next.renamedWarning(i, name), Warning: true})
		}
	}
	findings, err := d.db.Check(ctx, asked)
	if err != nil {
		return source.ConnectionError(s.Connection, err)
	}
	c.problems, c.notes = slices.Clone(findings.Problems), findings.Notes
	for n, i := range indexes {
		var found Found
		if n < len(findings.Tables) {
			found = findings.Tables[n]
		}
		for k := range c.problems {
			if p := &c.problems[k]; p.Table != "" && (p.Table == found.Name || p.Table == asked.Tables[n].Name) {
				p.Pointer = tablePointer(i)
			}
		}
		if found.Name == "" {
			if source.Refusal(fault.Unprocessable, c.problems) == nil {
				c.problem(i, "the database has no table %s", s.Tables[i].Table)
			}
			continue
		}
		t := &c.next.Tables[i]
		if t.Topic == "" {
			*t = c.next.newTable(s.Tables[i], found, old)
		}
		c.found[t.Topic] = found.Table
	}
	c.problems = append(c.problems, renames...)
	return nil
}

// newTable returns the entry for a table that the spec did not list in this spelling before. If it gets the
// topic of a table with another name, the run finds out whether that is the same table, and copies it otherwise.
func (e *entry) newTable(s TableSpec, found Found, old *entry) source.TableEntry {
	topic := bus.SourceTopic(e.Spec.Name, cmp.Or(s.As, source.TopicPart(found.Short)))
	t := source.TableEntry{Name: found.Name, Topic: topic}
	if old == nil {
		return t
	}
	for i, have := range old.Tables {
		if have.Topic == t.Topic && s.sameRows(old.specOf(i)) {
			t.Request = have.Request
			return t
		}
	}
	e.Requests++
	t.Request = e.Requests
	return t
}

func (c *checked) problem(table int, format string, args ...any) {
	c.problems = append(c.problems, source.Problem{
		Table: c.next.Spec.Tables[table].Table, Pointer: tablePointer(table), Message: fmt.Sprintf(format, args...),
	})
}

// checkTopics adds a problem for each table that cannot get its topic.
func (d *driver) checkTopics(c *checked, old *entry) {
	for i, t := range c.next.Tables {
		if t.Topic == "" {
			continue
		}
		example := TableSpec{Table: c.next.Spec.Tables[i].Table, As: "NAME"}
		rename := "choose another name with " + string(bus.EncodeDoc(example))
		otherTable := func(other source.TableEntry) bool { return other.Topic == t.Topic && other.Name != t.Name }
		protected := func(other source.TableEntry) bool { return otherTable(other) && !c.mayTakeOver(t, other) }
		earlier := c.next.Tables[:i]
		switch topic, exists := d.host.Topics.Topic(t.Topic); {
		case slices.ContainsFunc(earlier, func(other source.TableEntry) bool { return other.Name == t.Name }):
			c.problem(i, "table %s is listed twice", t.Name)
		case slices.ContainsFunc(earlier, otherTable):
			c.problem(i, "table %s would get the topic %q like another table: %s", t.Name, t.Topic, rename)
		case old != nil && slices.ContainsFunc(old.Tables, protected):
			c.problem(i, "topic %q has the rows of another table: first remove that table from the source, give it "+
				"another topic in the same edit, or %s", t.Topic, rename)
		case len(t.Topic) > bus.MaxTopicName:
			c.problem(i, "the name of the topic for table %s would have more than %d bytes: %s", t.Name, bus.MaxTopicName,
				rename)
		case exists && !topic.Owned:
			c.problem(i, "topic %q already exists: delete it, or %s", t.Topic, rename)
		}
	}
}
