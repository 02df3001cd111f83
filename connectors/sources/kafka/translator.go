package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/connectors/kafkaconn"
	"leat/internal/fault"
	"leat/queries/source"
)

const (
	keySuffix   = "-key"
	valueSuffix = "-value"

	// replicationLag is how long an instance of a registry may lack a schema that another one has registered.
	replicationLag = 1500 * time.Millisecond
)

// idTable maps the schema IDs of Kafka's registry to the local ones, or to 0 for schemas that cannot be used here.
// It is immutable.
type idTable struct{ keys, values map[uint32]uint32 }

// translator copies the schemas of one topic. All tasks of a node share it. Registration is idempotent and in the
// order of the versions, so the translators of several nodes need no coordination.
type translator struct {
	host       *source.Host
	mirror     *mirror
	connection string
	remote     *kafkaconn.Registry // nil if this node lacks it
	local      *registry.Registry
	table      atomic.Pointer[idTable]

	turn     chan struct{}             // has an element while table and subjects are being changed
	subjects map[string]*copiedSubject // by suffix
}

// copiedSubject is what has been copied of a subject.
type copiedSubject struct {
	// numbers and lastID show whether the subject has changed. Numbers are reused after a permanent deletion.
	numbers  []int
	lastID   int
	refusals map[int]error // by the ID of each handled version; nil if it is registered
	unusable error         // the refusal of the latest version
}

func (d *driver) translatorOf(e *source.Entry, m *mirror) *translator {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.translators[m.id]; t != nil {
		return t
	}
	t := &translator{
		host: d.host, mirror: m, connection: e.Spec.Connection, local: d.cluster.Registry, turn: make(chan struct{}, 1),
		subjects: map[string]*copiedSubject{
			keySuffix: {refusals: map[int]error{}}, valueSuffix: {refusals: map[int]error{}},
		},
	}
	if connection, err := d.connections.Get(t.connection); err == nil {
		t.remote = connection.Registry()
	}
	t.table.Store(&idTable{map[uint32]uint32{}, map[uint32]uint32{}})
	d.translators[m.id] = t
	return t
}

func errNoRegistry(connection string) error {
	return fmt.Errorf("the node has no registry for Kafka %q: start every node with --kafka-registry %[1]s=URL",
		connection)
}

// update copies the new versions of both subjects, and then calls more. Both change a copy of the table.
func (t *translator) update(ctx context.Context, more func(*idTable) error) error {
	if t.remote == nil {
		return errNoRegistry(t.connection)
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	table := &idTable{maps.Clone(t.table.Load().keys), maps.Clone(t.table.Load().values)}
	defer t.table.Store(table)
	if err := t.copySubject(ctx, keySuffix, table.keys); err != nil {
		return err
	}
	if err := t.copySubject(ctx, valueSuffix, table.values); err != nil {
		return err
	}
	return more(table)
}

// copySubjects copies the new versions of both subjects. The error is Unprocessable if a latest one cannot be used.
func (t *translator) copySubjects(ctx context.Context) error {
	return t.update(ctx, func(*idTable) error {
		return cmp.Or(t.subjects[valueSuffix].unusable, t.subjects[keySuffix].unusable)
	})
}

// resolve looks for the IDs of a lookup. Those that the table lacks afterwards were unknown to the registry.
func (t *translator) resolve(ctx context.Context, l *lookup) error {
	find := func(table *idTable) error { return t.copyOthers(ctx, l.values, table.values) }
	if err := t.update(ctx, find); err != nil || !l.deservesRetry(t.table.Load()) {
		return err
	}
	if !t.host.Node.Sleep(ctx, replicationLag) {
		return ctx.Err()
	}
	return t.update(ctx, find)
}

func (t *translator) copySubject(ctx context.Context, suffix string, ids map[uint32]uint32) error {
	subject, copied := t.mirror.remote+suffix, t.subjects[suffix]
	numbers, err := t.remote.Numbers(ctx, subject, true)
	if err != nil || len(numbers) == 0 {
		return err
	}
	if slices.Equal(numbers, copied.numbers) {
		last, err := t.remote.Version(ctx, subject, numbers[len(numbers)-1], true)
		if err == nil && last.Schema.ID == copied.lastID {
			return nil
		}
	}
	versions, err := t.remote.Versions(ctx, subject)
	if err != nil || len(versions) == 0 {
		return err
	}
	var seen []int
	for _, v := range versions {
		seen = append(seen, v.Number)
		if v.Deleted && suffix == valueSuffix { // it must not become the latest version; copyOthers finds it if needed
			continue
		}
		if _, handled := copied.refusals[v.Schema.ID]; !handled {
			id, err := t.register(ctx, suffix, v.Schema)
			if err != nil && !isUnusable(err) {
				return err
			}
			ids[uint32(v.Schema.ID)], copied.refusals[v.Schema.ID] = id, err
		}
		copied.unusable = copied.refusals[v.Schema.ID]
	}
	copied.numbers, copied.lastID = seen, versions[len(versions)-1].Schema.ID
	return nil
}

// copyOthers copies the schemas that ids lacks, if the registry knows them.
func (t *translator) copyOthers(ctx context.Context, wanted []uint32, ids map[uint32]uint32) error {
	for _, id := range wanted {
		if _, known := ids[id]; known {
			continue
		}
		schema, err := t.remote.Schema(ctx, int(id), t.mirror.remote+valueSuffix)
		if fault.KindOf(err) == fault.NotFound {
			continue
		}
		var local uint32
		if err == nil {
			local, err = t.register(ctx, formats.OtherSuffix, schema)
		}
		if err != nil && !isUnusable(err) {
			return err
		}
		ids[id] = local
	}
	return nil
}

// isUnusable reports whether an error is about the schema itself, so that waiting does not help.
func isUnusable(err error) bool {
	code := fault.CodeOf(err)
	return code == registry.CodeInvalidSchema || code == registry.CodeSchemaTooLarge || code == registry.CodeInvalidSubject
}

// register adds a schema to a subject of the mirror, and returns its local ID. Its references become imports.
func (t *translator) register(ctx context.Context, suffix string, schema *registry.Schema) (_ uint32, err error) {
	ctx, cancel := context.WithTimeout(ctx, source.StepTime)
	defer cancel()
	m, draft := t.mirror, registry.Draft{Type: schema.Type, Text: schema.Text, Copied: true}
	if draft.Needs, err = t.addImports(ctx, &draft, schema, map[string]bool{}); err != nil {
		return 0, err
	}
	// The subjects of a removed topic must not come back.
	if e, err := t.host.Catalogue.Latest(ctx, m.id.source); err != nil || m.id.indexIn(e) < 0 {
		return 0, cmp.Or(err, source.ChangedError(m.id.source))
	}
	v, err := t.local.Register(ctx, m.local+suffix, draft)
	if err != nil {
		if isUnusable(err) {
			t.host.Node.Logger.Warn("sources: a schema cannot be used", "topic", m.local, "id", schema.ID, "err", err)
		}
		return 0, fmt.Errorf("copy schema %d of Kafka's registry: %w", schema.ID, err)
	}
	return uint32(v.Schema.ID), nil
}

// addImports adds what a schema refers to, directly or not, and returns the names of its direct references.
func (t *translator) addImports(
	ctx context.Context, draft *registry.Draft, of *registry.Schema, seen map[string]bool,
) (names []string, _ error) {
	for _, reference := range of.References {
		names = append(names, reference.Name)
		if seen[reference.Name] {
			continue
		}
		seen[reference.Name] = true
		v, err := t.remote.Version(ctx, reference.Subject, reference.Version, true)
		if err != nil {
			return nil, err
		}
		needs, err := t.addImports(ctx, draft, v.Schema, seen)
		if err != nil {
			return nil, err
		}
		draft.Imports = append(draft.Imports, registry.Imported{Name: reference.Name, Text: v.Schema.Text, Needs: needs})
	}
	return names, nil
}
