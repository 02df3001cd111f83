package source

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/source/store"
)

// Accepted describes a spec without problems.
type Accepted struct {
	Name     string    `json:"name"`
	Topics   []string  `json:"topics"` // in the order of the tables
	Warnings []Problem `json:"warnings"`
	// Notes is advice that needs no action now, such as what a later migration has to observe. Nearly every spec gets
	// some, so they are not warnings. Only Validate has any.
	Notes []Problem `json:"notes,omitempty"`
	// Tables has the columns and keys that the tables will have, by their topics. Only Validate has any.
	Tables map[string]store.Table `json:"-"`
	// Existed means that there was a source of this name before the call.
	Existed bool `json:"-"`
}

// checked is the result of checking a spec against the database.
type checked struct {
	next     *entry
	found    descriptions     // of the tables that were checked
	places   map[string]Place // of the tables of the old entry, by topic; nil if the database has not been asked
	problems []Problem
	notes    []Problem // see Findings
}

// descriptions has the columns and keys of tables, by their topics.
type descriptions map[string]store.Table

func (c *checked) accepted(existed bool) Accepted {
	return Accepted{
		Name: c.next.Spec.Name, Topics: append([]string{}, c.next.topics()...), Warnings: warningsOf(c.problems),
		Existed: existed,
	}
}

// Validate checks all tables of a spec and changes nothing. If the source exists, the spec is checked as a change of
// it. The error is Unprocessable "invalid_source", with the member problems.
func (m *Manager) Validate(ctx context.Context, s Spec) (Accepted, error) {
	old, err := m.catalogue.latest(ctx, s.Name)
	if err != nil {
		return Accepted{}, err
	}
	c, err := m.check(ctx, s, old, true)
	if err != nil {
		return Accepted{}, err
	}
	a := c.accepted(old != nil)
	a.Notes, a.Tables = c.notes, c.found
	return a, nil
}

// Create creates a source. When it returns, the topics exist and their tables are described. If the source exists with
// the same spec, that is not an error; with another one, the error is Conflict "source_exists". Other errors are those
// of Validate.
func (m *Manager) Create(ctx context.Context, s Spec) (Accepted, error) {
	return m.put(ctx, s, func(old, _ *entry) error {
		if old.Spec.same(&s) {
			return nil
		}
		return fault.New(fault.Conflict, "source_exists", "source %q exists with another spec: change it with "+
			"%s, or choose another name", s.Name, howto.ReplaceSource.For(s.Name))
	}, nil)
}

// Put is like Create, but changes the tables and options if the source exists. The topics of removed tables are
// deleted. Unless force is set, the error is Conflict "source_has_readers" if queries read them.
func (m *Manager) Put(ctx context.Context, s Spec, force bool) (Accepted, error) {
	return m.put(ctx, s, nil, func(old, next *entry) error {
		if force {
			return nil
		}
		return m.checkUnread(slices.DeleteFunc(old.topics(), next.owns))
	})
}

// put stores a spec. If the source exists, before and after may refuse the change; they are called before and after
// the spec is checked, and may be nil.
func (m *Manager) put(ctx context.Context, s Spec, before, after func(old, next *entry) error) (Accepted, error) {
	var c *checked
	var previous *entry
	e, err := m.catalogue.change(ctx, s.Name, func(old *entry) (_ *entry, err error) {
		previous = old
		if old.live() && before != nil {
			if err := before(old, nil); err != nil {
				return nil, err
			}
		}
		if c, err = m.check(ctx, s, old, false); err != nil {
			return nil, err
		}
		if old == nil {
			return c.next, nil
		}
		if old.Spec.same(&s) {
			return old, nil
		}
		if after != nil {
			err = after(old, c.next)
		}
		return c.next, err
	})
	if err != nil {
		return Accepted{}, err
	}
	if err := m.provide(ctx, e, c.found); err != nil {
		if e != previous {
			m.undo(ctx, e, previous, err)
		}
		return Accepted{}, err
	}
	if previous != nil {
		err = m.deleteTopics(ctx, s.Name)
	}
	return c.accepted(previous != nil), err
}

// undo takes back a change whose topics could not be created. If the cause passes by itself, the change stays, and the
// run of the source completes it. previous is nil if the source was new.
func (m *Manager) undo(ctx context.Context, e, previous *entry, cause error) {
	if !isLasting(cause) {
		return
	}
	_, err := m.catalogue.alter(ctx, e.Spec.Name, func(now *entry) (bool, error) {
		if now.revision != e.revision {
			return false, nil
		}
		if previous == nil {
			now.Deletion = &deletion{}
		} else {
			now.Spec, now.Tables, now.Withheld = previous.Spec, previous.Tables, previous.Withheld
		}
		return true, nil
	})
	if err == nil && previous == nil {
		m.awaitDeletion(ctx, e)
	}
}

// isLasting reports whether an error of provide, which may be nil, would come again.
func isLasting(err error) bool {
	kind := fault.KindOf(err)
	return err != nil && (kind == fault.Conflict || kind == fault.Exhausted || kind == fault.Invalid)
}

// check returns the entry for a spec. old is the current one, or nil. Unless all is set or an option changes, the
// database is not asked about tables that the source follows already, so that a table can be removed whatever has
// happened to the others.
func (m *Manager) check(ctx context.Context, s Spec, old *entry, all bool) (*checked, error) {
	next, err := m.nextEntry(s, old)
	if err != nil {
		return nil, err
	}
	c := &checked{next: next, found: descriptions{}}
	var option string // one that changes
	if old != nil {
		option = old.Spec.changedOption(&s)
	}
	whole := all || old == nil || option != ""
	var indexes []int // of the tables that the database is asked about
	for i, t := range next.Tables {
		if whole || t.Topic == "" || t.Request > old.Requests || !m.described(t.Topic) {
			indexes = append(indexes, i)
		}
	}
	discovers := s.Schemas != nil && (whole || !old.Spec.same(&s))
	if old != nil && (indexes != nil || discovers) {
		if err := m.locate(ctx, c, old); err != nil {
			return nil, err
		}
	}
	if indexes != nil || whole {
		if err := m.ask(ctx, c, indexes, old); err != nil {
			return nil, err
		}
	}
	// A remedy may have to name all tables, as the SQL for a new publication does.
	if len(indexes) < len(next.Tables) && refusal(fault.Unprocessable, c.problems) != nil {
		return m.check(ctx, s, old, true)
	}
	if option != "" {
		c.problems = append(c.problems, Problem{
			Pointer: "/" + option, Message: fmt.Sprintf("%q changes, so all tables are copied again", option), Warning: true,
		})
	}
	m.checkTopics(c, old)
	if old != nil && old.Spec.Schemas != nil {
		m.keepDiscovered(c, old)
	}
	if discovers {
		if err := m.discover(ctx, c, old); err != nil {
			return nil, err
		}
	}
	return c, refusal(fault.Unprocessable, c.problems)
}

// nextEntry returns the entry for a spec. It lacks discovered tables, and only the tables that old lists too are
// filled in.
func (m *Manager) nextEntry(s Spec, old *entry) (*entry, error) {
	tables := make([]tableEntry, len(s.Tables))
	if old == nil {
		return &entry{
			Spec: s, Tables: tables, Token: strings.ToLower(rand.Text()[:16]), CreatedMs: m.node.Clock.Now().UnixMilli(),
			Shard: m.config.Docs.NewShard(s.Name),
		}, nil
	}
	if old.Deletion != nil {
		return nil, errDeleting(s.Name)
	}
	if !old.Spec.sameDatabase(&s) {
		return nil, refusal(fault.Unprocessable, []Problem{{Pointer: "/" + s.Kind, Message: fmt.Sprintf(
			"%q of source %q cannot be changed: delete the source first, or create one with another name. If only the "+
				"address of the database has changed, change it in --%s and restart the nodes",
			s.Kind, s.Name, old.Spec.Kind)}})
	}
	next := *old
	for i, t := range s.Tables {
		at := slices.IndexFunc(old.Spec.Tables, func(was TableSpec) bool { return was.Table == t.Table && was.As == t.As })
		if at < 0 {
			continue
		}
		tables[i] = old.Tables[at]
		if !t.sameRows(old.Spec.Tables[at]) {
			next.Requests++
			tables[i].Request = next.Requests
		}
	}
	next.Spec, next.Tables, next.Shard = s, tables, m.catalogue.shardOf(old)
	return &next, nil
}

// ask checks tables against the database, and fills in those of c.next that are new.
func (m *Manager) ask(ctx context.Context, c *checked, indexes []int, old *entry) error {
	s := &c.next.Spec
	kind, err := m.connected(s)
	if err != nil {
		return refusal(fault.Unprocessable, []Problem{{Pointer: "/" + s.Kind, Message: err.Error()}})
	}
	asked, err := m.catalogue.source(ctx, c.next)
	if err != nil {
		return err
	}
	asked.Tables = nil
	if old == nil {
		asked.Token = ""
	}
	stored, err := m.storedTables(c.next.Tables)
	if err != nil {
		return err
	}
	var renames []Problem
	for _, i := range indexes {
		t := c.next.Tables[i]
		name := c.currentName(t)
		table := s.Tables[i].table(cmp.Or(name, s.Tables[i].Table))
		table.Detail = stored[i].Detail
		asked.Tables = append(asked.Tables, table)
		if name != t.Name {
			renames = append(renames,
				Problem{Table: t.Name, Pointer: tablePointer(i), Message: c.next.renamedWarning(i, name), Warning: true})
		}
	}
	findings, err := kind.Check(ctx, asked)
	if err != nil {
		return databaseError(s.Connection, err)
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
			if refusal(fault.Unprocessable, c.problems) == nil {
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
func (e *entry) newTable(s TableSpec, found Found, old *entry) tableEntry {
	t := tableEntry{Name: found.Name, Topic: bus.SourceTopic(e.Spec.Name, cmp.Or(s.As, topicPart(found.Short)))}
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
	c.problems = append(c.problems, Problem{
		Table: c.next.Spec.Tables[table].Table, Pointer: tablePointer(table), Message: fmt.Sprintf(format, args...),
	})
}

// checkTopics adds a problem for each table that cannot get its topic.
func (m *Manager) checkTopics(c *checked, old *entry) {
	for i, t := range c.next.Tables {
		if t.Topic == "" {
			continue
		}
		example := TableSpec{Table: c.next.Spec.Tables[i].Table, As: "NAME"}
		rename := "choose another name with " + string(bus.EncodeDoc(example))
		otherTable := func(other tableEntry) bool { return other.Topic == t.Topic && other.Name != t.Name }
		protected := func(other tableEntry) bool { return otherTable(other) && !c.mayTakeOver(t, other) }
		earlier := c.next.Tables[:i]
		switch topic, exists := m.config.Topics.Topic(t.Topic); {
		case slices.ContainsFunc(earlier, func(other tableEntry) bool { return other.Name == t.Name }):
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
			c.problem(i, "topic %q exists already: delete it, or %s", t.Topic, rename)
		}
	}
}

// described reports whether a topic of a source exists, and the description of its table too.
func (m *Manager) described(name string) bool {
	topic, exists := m.config.Topics.Topic(name)
	at, located := m.config.Topics.Locate(name, 0)
	if !exists || !located || !topic.Owned {
		return false
	}
	doc, err := m.config.Docs.Doc(at.Shard, store.TableKey(topic.Source(), topic.ID))
	return err == nil && doc.Version != 0
}

// provide creates the topics of a source and the descriptions of their tables, where they are missing. The run of the
// source adds the columns that found lacks.
func (m *Manager) provide(ctx context.Context, e *entry, found descriptions) error {
	for _, t := range e.Tables {
		if m.described(t.Topic) {
			continue
		}
		topic, err := m.config.Topics.CreateOwned(ctx, t.Topic, e.Shard)
		if err != nil {
			return err
		}
		table, key := found[t.Topic], store.TableKey(e.Spec.Name, topic.ID)
		table.Name, table.Topic, table.State, table.Request = t.Name, t.Topic, store.Waiting, t.Request
		_, err = bus.RetryMoving(ctx, func() (bus.TxnResult, error) {
			return m.config.Docs.Transact(ctx, bus.Txn{
				Shard: m.catalogue.shardOf(e), Fence: &bus.Fence{Key: key},
				Puts: []bus.Doc{{Key: key, Value: bus.EncodeDoc(table)}},
			})
		})
		if err != nil && !bus.IsFenced(err) {
			return err
		}
	}
	return m.config.Topics.Barrier(ctx, m.catalogue.shardOf(e), e.topics()...)
}

// A run waits for provide in the call that has changed its source, because only that call knows the columns. It takes
// over if the call has made no progress for provideTime, as after a crash.
const (
	provideTime = 2 * time.Second
	providePoll = 5 * time.Millisecond
)

// awaitTopics returns once all topics of a source exist and their tables are described.
func (m *Manager) awaitTopics(ctx context.Context, e *entry) error {
	for _, t := range e.Tables {
		for until := m.node.Clock.Now().Add(provideTime); !m.described(t.Topic); {
			if m.node.Clock.Now().After(until) {
				if err := m.checkCurrent(ctx, e); err != nil {
					return err
				}
				return m.provide(ctx, e, nil)
			}
			if !m.node.Sleep(ctx, providePoll) {
				return ctx.Err()
			}
		}
	}
	return nil
}
