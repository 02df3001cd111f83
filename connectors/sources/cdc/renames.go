package cdc

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// A renamed table keeps its name in the entry, and the run of the source follows it, see Place. So the entry still
// has the name if an online migration later gives it to another table. An edit can give the topic to the new name.

// storedTables returns what the runs of a source have stored about its tables, or the zero value for a new table.
func (d *driver) storedTables(tables []source.TableEntry) ([]store.Table, error) {
	stored := make([]store.Table, len(tables))
	for i, t := range tables {
		topic, exists := d.host.Topics.Topic(t.Topic)
		if at, located := d.host.Topics.Locate(t.Topic, 0); exists && located && topic.Owned {
			var err error
			if stored[i], _, err = store.LoadTable(d.host.Docs, at.Shard, topic); err != nil {
				return nil, err
			}
		}
	}
	return stored, nil
}

// askDatabase calls Database.Discover for some of the tables of a source, which have to be the first ones.
func (d *driver) askDatabase(ctx context.Context, e *entry, tables int) (Discovery, error) {
	if err := d.host.CheckConnection(&e.Spec.Spec); err != nil {
		return Discovery{}, err
	}
	s, err := d.source(ctx, e)
	if err != nil {
		return Discovery{}, err
	}
	stored, err := d.storedTables(e.Tables[:tables])
	if err != nil {
		return Discovery{}, err
	}
	s.Tables = s.Tables[:tables]
	found, err := d.db.Discover(ctx, s, stored)
	return found, source.ConnectionError(e.Spec.Connection, err)
}

// locate sets c.places, and gives c.next the tables that the old spec withholds, so that the edit does not release
// them. If the database cannot be asked, it leaves it to Database.Check to explain why.
func (d *driver) locate(ctx context.Context, c *checked, old *entry) error {
	known, _, err := d.withLastDiscovery(old)
	if err != nil {
		return err
	}
	c.next.Withheld = known.Withheld
	if found, err := d.askDatabase(ctx, known, len(old.Tables)); err == nil {
		c.places, c.next.Withheld = make(map[string]Place, len(old.Tables)), found.Withheld
		for i, t := range old.Tables {
			c.places[t.Topic] = found.Places[i]
		}
	}
	return nil
}

// currentName returns the name that a table of the old entry has in the database now. It is t.Name if the table is
// gone.
func (c *checked) currentName(t source.TableEntry) string {
	if name := c.places[t.Topic].Name; name != "" {
		return name
	}
	return t.Name
}

// mayTakeOver reports whether a table may get the topic of a table of the old entry that has another name. The refusal
// protects a table that still exists under its name from being replaced by mistake.
func (c *checked) mayTakeOver(t, former source.TableEntry) bool {
	place, located := c.places[former.Topic]
	return located && (place.Name != former.Name || place.Moved == t.Name) ||
		slices.ContainsFunc(c.next.Tables, func(other source.TableEntry) bool { return other.Name == former.Name })
}

// renamedWarning returns the warning for the table with an index, which has another name now.
func (e *entry) renamedWarning(i int, name string) string {
	t, element, edit := e.Tables[i], e.specOf(i), `replace its element of "tables" by`
	if e.discovered(i) {
		edit = `add to "tables"`
	}
	element.Table, element.As = name, strings.TrimPrefix(t.Topic, bus.SourceTopic(e.Spec.Name, ""))
	return fmt.Sprintf("table %s has been renamed to %s. Topic %q follows it, but will switch to any table that takes "+
		"the old name. To make the new name permanent, use %s and %s %s", t.Name, name, t.Topic,
		howto.EditSource.For(e.Spec.Name), edit, bus.EncodeDoc(element))
}
