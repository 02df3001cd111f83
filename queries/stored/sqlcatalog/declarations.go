package sqlcatalog

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// A declaration is the document sql-table/{name} of the metadata shard. It is written as a change of the catalogue of
// queries, so that it conflicts with a query or another declaration that takes its name at the same time.
const (
	declarationPrefix  = "sql-table/"
	declarationVersion = 3 // with Bindings; otherwise 2 is written if the declaration HasRecordOptions, or else 1
)

// document is the stored form of a declaration.
type document struct {
	Version int `json:"version"`
	sqltable.Definition
}

// The limits of declarations, which each node keeps in memory.
const (
	maxDeclarations     = 10_000
	maxDeclarationBytes = 256 << 10
	maxPartitions       = 256
)

func decode(doc bus.Doc) (*sqltable.Definition, error) {
	d, err := bus.DecodeDoc[document](doc)
	if err != nil {
		return nil, err
	}
	if d.Version > declarationVersion {
		return nil, fault.New(fault.Unavailable, "not_ready", "%q was declared by a later release: upgrade this node",
			d.Name)
	}
	return &d.Definition, nil
}

// declaration returns a copy of a declaration, nil if there is none.
func (c *Catalog) declaration(name string) (*sqltable.Definition, error) {
	doc, err := c.config.Docs.Doc(bus.MetaShard, declarationPrefix+name)
	if err != nil || doc.Version == 0 {
		return nil, err
	}
	return decode(doc)
}

// allow returns an error unless the caller may read both the name of a declaration and its topic.
func (c *Catalog) allow(ctx context.Context, d *sqltable.Definition) error {
	return cmp.Or(authz.CheckTable(ctx, d.Name), authz.CheckTable(ctx, cmp.Or(d.Topic, d.Name)))
}

// Declaration returns the declared table or view with a name, nil if there is none.
func (c *Catalog) Declaration(ctx context.Context, name string) (*sqltable.Definition, error) {
	d, err := c.declaration(name)
	if d == nil {
		return nil, err
	}
	if err := c.allow(ctx, d); err != nil {
		return nil, err
	}
	return d, nil
}

// Declarations returns the declared tables and views that the caller may read, sorted by name. If one cannot be
// decoded, it returns the others and an error.
func (c *Catalog) Declarations(ctx context.Context) (list []*sqltable.Definition, err error) {
	docs, err := c.config.Docs.Docs(bus.MetaShard, declarationPrefix)
	for _, doc := range docs {
		if d, bad := decode(doc); bad != nil {
			err = bad
		} else if c.allow(ctx, d) == nil {
			list = append(list, d)
		}
	}
	return list, err
}

// DeclaredMembers returns the members that tables declare for the records of a topic, whoever the caller is.
func (c *Catalog) DeclaredMembers(topic string) (members []sqltable.Member, _ error) {
	docs, err := c.config.Docs.Docs(bus.MetaShard, declarationPrefix)
	for _, doc := range docs {
		d, bad := decode(doc)
		if bad == nil && d.Kind == sqltable.Declared && d.Topic == topic { // one that cannot be decoded reads no topic
			members = append(members, d.Members()...)
		}
	}
	return members, err
}

func checkName(name string) error {
	if bus.ValidTopic(name) {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InvalidName, "%q is not a valid name", codecs.Excerpt(name)).
		WithHint("A name has 1 to %d of the characters A-Z a-z 0-9 . _ - and does not begin with . or -.", spec.MaxTopicName)
}

// IsTooLarge reports whether a declaration, including its bindings, exceeds the size that can be stored.
func IsTooLarge(d *sqltable.Definition) bool { return len(bus.EncodeDoc(d)) > maxDeclarationBytes }

// Prepare checks the declaration of a table or a view, and returns what Put has to store. It creates the topic of a
// table if that is missing. If the declaration is not stored, that topic remains, and another attempt declares it like
// any other. With replace, the declaration may take the place of one of its kind. names is as for Resolver.
func (c *Catalog) Prepare(
	ctx context.Context, names plan.Names, given *sqltable.Definition, replace bool,
) (*sqltable.Definition, error) {
	d := new(*given)
	if d.Kind == sqltable.Declared {
		d.Topic = cmp.Or(d.Option("topic"), d.Name)
	}
	if err := cmp.Or(checkName(d.Name), checkName(cmp.Or(d.Topic, d.Name)), c.allow(ctx, d), d.Check()); err != nil {
		return nil, err
	}
	if IsTooLarge(d) {
		return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a declaration can have at most %d KiB",
			maxDeclarationBytes>>10)
	}
	if err := c.checkFree(d, replace); err != nil || d.Kind != sqltable.Declared {
		return d, err
	}
	return (&lookup{c, ctx, names}).prepareTopic(d)
}

// Put adds a result of Prepare to a change of the catalogue of queries. It adds nothing if that is stored already.
func (c *Catalog) Put(t *bus.Txn, d *sqltable.Definition, replace bool) error {
	if err := c.checkFree(d, replace); err != nil {
		return err
	}
	version := 1
	if d.Bindings != nil {
		version = declarationVersion
	} else if d.HasRecordOptions() {
		version = 2
	}
	doc := bus.Doc{Key: declarationPrefix + d.Name, Value: bus.EncodeDoc(document{version, *d})}
	stored, err := c.config.Docs.Doc(bus.MetaShard, doc.Key)
	if !bytes.Equal(stored.Value, doc.Value) {
		t.Puts = append(t.Puts, doc)
	}
	return err
}

// checkFree returns an error if a declaration would hide another table.
func (c *Catalog) checkFree(d *sqltable.Definition, replace bool) error {
	taken := sqlstate.Errorf(sqlstate.DuplicateTable, "relation %q already exists", d.Name)
	switch there, err := c.declaration(d.Name); {
	case err != nil, there != nil && replace && there.Kind == d.Kind:
		return err
	case there != nil:
		return taken
	}
	_, isTopic := c.config.Topics.Topic(d.Name)
	if _, err := c.config.Queries.Find(d.Name); err == nil && !isTopic {
		return taken.WithHint("It is a query, which DROP MATERIALIZED VIEW removes.")
	}
	if isTopic && d.Topic != d.Name {
		return taken.WithHint("It is a topic.")
	}
	if t, _ := c.config.Topics.Topic(d.Topic); t.Owned {
		return taken.WithHint("The table of a source has the columns of its database.")
	}
	if schema, _, ok := strings.Cut(d.Name, "."); ok && kindPrefixes[schema] != "" && !isTopic {
		return sqlstate.Errorf(sqlstate.InvalidSchemaName, "the schema %q is reserved", schema)
	}
	docs, err := c.config.Docs.Docs(bus.MetaShard, declarationPrefix)
	if len(docs) >= maxDeclarations {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "the limit of %d tables and views has been reached",
			maxDeclarations)
	}
	return err
}

// prepareTopic checks a table against its topic, which it creates if necessary, and returns what is to be stored.
func (l *lookup) prepareTopic(given *sqltable.Definition) (*sqltable.Definition, error) {
	partitions, err := takePartitions(given)
	found := &sqltable.Definition{Kind: sqltable.Topic, Topic: given.Topic}
	t, exists := l.config.Topics.Topic(given.Topic)
	if err == nil && exists {
		found, err = l.topic(t, sqltable.Request{Given: given})
	}
	if err != nil {
		return nil, err
	}
	found.Name, found.Kind, found.Rows = given.Name, sqltable.Declared, 0
	found.MadeTopic, found.Dropped = given.MadeTopic, given.Dropped
	if found.CanonicalKeys, err = l.hasCanonicalKeys(given, exists); err != nil {
		return nil, err
	}
	d, err := found.With(given)
	if err == nil {
		err = l.names.CheckTable(l.ctx, d)
	}
	if err != nil || exists {
		return d, err
	}
	var settings bus.TopicSettings
	settings.Retention.Cleanup = CleanupFor(d.Key != nil, d.Options["event_time"] != nil)
	t, err = l.config.Topics.CreateTopicWith(l.ctx, d.Topic, partitions, bus.Murmur2, settings)
	d.MadeTopic = t.ID
	if fault.KindOf(err) == fault.Conflict { // somebody else has just created it
		d.MadeTopic, d.CanonicalKeys, err = 0, false, nil
	}
	return d, err
}

// hasCanonicalKeys returns CanonicalKeys for a table. All tables over a topic have to give a row the same record key,
// so a stored declaration decides if there is one. A topic that exists without one may have records with any keys.
func (c *Catalog) hasCanonicalKeys(given *sqltable.Definition, topicExists bool) (bool, error) {
	if given.Key == nil || !topicExists && !given.CanonicalKeys {
		return false, nil
	}
	docs, err := c.config.Docs.Docs(bus.MetaShard, declarationPrefix)
	for _, doc := range docs {
		if d, bad := decode(doc); bad == nil && d.Topic == given.Topic && (d.CanonicalKeys || d.NeedsCanonicalKeys()) {
			return d.CanonicalKeys, nil
		}
	}
	return !topicExists, err
}

// CleanupFor returns the policy of the topic that is created for a table.
func CleanupFor(hasKey, hasEventTime bool) bus.Cleanup {
	if hasKey && !hasEventTime { // as_of needs the earlier versions of a row
		return bus.CleanupCompact
	}
	return ""
}

// takePartitions checks the names of the options of a table, and removes the one that only concerns a new topic.
func takePartitions(d *sqltable.Definition) (int32, error) {
	known := append(spec.TableOptions(), "partitions")
	for _, name := range slices.Sorted(maps.Keys(d.Options)) {
		if !slices.Contains(known, name) {
			return 0, sqlstate.Errorf(sqlstate.InvalidParameterValue, "unrecognized parameter %q%s", name,
				codecs.Meant(name, known)).WithHint("A table has %s.", strings.Join(known, ", "))
		}
	}
	n, err := strconv.Atoi(cmp.Or(d.Option("partitions"), string(d.Options["partitions"]), "1"))
	if err != nil || n < 1 || n > maxPartitions {
		return 0, sqlstate.Errorf(sqlstate.InvalidParameterValue, `"partitions" must be a number from 1 to %d`,
			maxPartitions)
	}
	d.Options = maps.Clone(d.Options)
	delete(d.Options, "partitions")
	return int32(n), nil
}

// Undeclare removes a declaration, and the topic if that was created with it. unread returns an error if a topic must
// not be deleted. Queries that name a view keep their copy of it.
func (c *Catalog) Undeclare(ctx context.Context, name string, unread func(topic string) error) error {
	if err := authz.CheckTable(ctx, name); err != nil {
		return err
	}
	// The topic goes first, so that the statement can be repeated after a failure.
	return c.config.Queries.ChangeSlowly(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		d, err := c.Declaration(ctx, name)
		if d == nil {
			return true, cmp.Or(err, error(sqlstate.Errorf(sqlstate.UndefinedTable, "table %q does not exist", name)))
		}
		if topic, ok := c.config.Topics.Topic(d.Topic); ok && topic.ID == d.MadeTopic {
			if err = unread(d.Topic); err == nil {
				err = c.config.Topics.DeleteTopic(ctx, d.Topic)
			}
		}
		t.Deletes = []string{declarationPrefix + name}
		return false, err
	})
}
