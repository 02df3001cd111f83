package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/connectors/kafkaconn"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/source"
)

const (
	keySuffix   = "-key"
	valueSuffix = "-value"
)

// idTable maps the schema IDs of Kafka's registry to the local ones, or to 0 for schemas that cannot be used here.
// A published table is immutable.
type idTable struct {
	keys, values map[uint32]uint32
	latest       map[string]versionStamp // by suffix: the latest version that has been copied
	plainKeys    map[int]idRange         // by the size of the keys
}

func newIDTable() *idTable {
	return &idTable{map[uint32]uint32{}, map[uint32]uint32{}, map[string]versionStamp{}, map[int]idRange{}}
}

func (t *idTable) clone() *idTable {
	return &idTable{maps.Clone(t.keys), maps.Clone(t.values), maps.Clone(t.latest), maps.Clone(t.plainKeys)}
}

// translator copies the schemas of one topic. All tasks of a node share it. Registration is idempotent and in the
// order of the versions, so the translators of several nodes agree on the local versions.
type translator struct {
	host       *source.Host
	mirror     *mirror
	connection string
	remote     *kafkaconn.Registry // nil if this node lacks it
	local      *registry.Registry
	table      atomic.Pointer[idTable] // has only translations that are stored
	keyChecks  atomic.Uint64           // counts the lookups that have begun to ask for the key subject

	turn         chan struct{} // has an element while the fields below are in use
	draft        *idTable
	stored       bus.Doc                   // the translations, as they were last loaded or saved
	subjects     map[string]*copiedSubject // by suffix
	lastKeyCheck uint64                    // the last of keyChecks that has succeeded
	deniedSince  time.Time                 // zero unless the registry has last denied the highest copied ID
}

// copiedSubject is what has been copied of a subject.
type copiedSubject struct {
	// numbers and lastID show whether the subject has changed. Numbers are reused after a permanent deletion.
	numbers  []int
	lastID   int
	refusals map[int]error // by the ID of each handled version; nil if it is registered
	unusable error         // the refusal of the latest version
	reused   error         // says that the registry has given a translated ID to another schema
}

func (d *driver) translatorOf(e *source.Entry, m *mirror) *translator {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.translators[m.id]; t != nil {
		return t
	}
	t := &translator{
		host: d.host, mirror: m, connection: e.Spec.Connection, local: d.cluster.Registry, turn: make(chan struct{}, 1),
		draft: newIDTable(),
		subjects: map[string]*copiedSubject{
			keySuffix: {refusals: map[int]error{}}, valueSuffix: {refusals: map[int]error{}},
		},
	}
	if connection, err := d.connections.Get(t.connection); err == nil {
		t.remote = connection.Registry()
	}
	t.table.Store(newIDTable())
	d.translators[m.id] = t
	return t
}

func errNoRegistry(connection string) error {
	return fmt.Errorf("the node has no registry for Kafka %q: start every node with --kafka-registry %[1]s=URL",
		connection)
}

// update calls change, which changes the draft. It then stores and publishes the draft, even if change has failed.
func (t *translator) update(ctx context.Context, change func() error) error {
	if t.remote == nil {
		return errNoRegistry(t.connection)
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := t.load(ctx); err != nil {
		return err
	}
	err := change()
	if failed := t.save(ctx); failed != nil {
		return failed
	}
	t.table.Store(t.draft.clone())
	return err
}

// copySubjects copies the new versions of both subjects. The error is Unprocessable if a latest one cannot be used.
func (t *translator) copySubjects(ctx context.Context) error {
	return t.update(ctx, func() error {
		for _, suffix := range []string{keySuffix, valueSuffix} {
			if err := t.copySubject(ctx, suffix); err != nil {
				return err
			}
		}
		return cmp.Or(t.subjects[valueSuffix].unusable, t.subjects[keySuffix].unusable)
	})
}

// isUnchanged reports whether a subject has the versions that were last copied.
func (t *translator) isUnchanged(ctx context.Context, subject string, copied *copiedSubject) (bool, error) {
	if copied.numbers == nil {
		return false, nil
	}
	numbers, err := t.remote.Numbers(ctx, subject, true)
	if err != nil || !slices.Equal(numbers, copied.numbers) {
		return false, err
	}
	last, err := t.remote.Version(ctx, subject, numbers[len(numbers)-1], true)
	return err == nil && last.Schema.ID == copied.lastID, nil
}

func (t *translator) copySubject(ctx context.Context, suffix string) error {
	subject, copied := t.mirror.remote+suffix, t.subjects[suffix]
	if unchanged, err := t.isUnchanged(ctx, subject, copied); err != nil || unchanged {
		return err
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
		if err := t.copyVersion(ctx, suffix, v.Schema); err != nil {
			return err
		}
		copied.unusable = copied.refusals[v.Schema.ID]
		if !v.Deleted && copied.unusable == nil {
			t.draft.latest[suffix] = versionStamp{v.Number, v.Schema.ID}
		}
	}
	copied.numbers, copied.lastID = seen, versions[len(versions)-1].Schema.ID
	return nil
}

// copyVersion registers a schema of a subject once. An ID that has a translation keeps it.
func (t *translator) copyVersion(ctx context.Context, suffix string, schema *registry.Schema) error {
	copied, ids, id := t.subjects[suffix], t.draft.values, uint32(schema.ID)
	if suffix == keySuffix {
		ids = t.draft.keys
	}
	if _, handled := copied.refusals[schema.ID]; handled {
		return nil
	}
	local, err := t.register(ctx, suffix, schema)
	if err != nil && !isUnusable(err) {
		return err
	}
	copied.refusals[schema.ID] = err
	if ids[id] == 0 {
		ids[id] = local
	} else if local != ids[id] && !t.hasText(ids[id], schema.Text) {
		copied.reused = fmt.Errorf("the ID %d stands for another schema than before in Kafka's registry, and keeps its "+
			"earlier translation: remove the topic from the source and add it again", id)
	}
	return nil
}

// hasText reports whether a local schema has a text. The same one has two IDs if its imports are in different subjects.
func (t *translator) hasText(local uint32, text string) bool {
	schema, err := t.local.ByID(int(local))
	return err == nil && schema.Text == text
}

// copyOthers copies the schemas of values that the draft lacks, if the registry has them for the topic, and has
// their references.
func (t *translator) copyOthers(ctx context.Context, l *lookup) error {
	for _, id := range slices.Clone(l.values) {
		if _, known := t.draft.values[id]; known {
			continue
		}
		schema, err := t.remote.Schema(ctx, int(id), t.mirror.remote+valueSuffix)
		if fault.KindOf(err) == fault.NotFound || errors.Is(err, kafkaconn.ErrMissingReference) {
			continue
		}
		var local uint32
		if err == nil || isUnusable(err) {
			if is, err := t.isOfTopic(ctx, l, id); err != nil {
				l.doubted = true
				return err
			} else if !is {
				continue
			}
		}
		if err == nil {
			local, err = t.register(ctx, formats.OtherSuffix, schema)
		}
		if err != nil && !isUnusable(err) {
			return err
		}
		t.draft.values[id] = local
	}
	return nil
}

// isUnusable reports whether an error is about the schema itself, so that waiting does not help.
func isUnusable(err error) bool {
	if errors.Is(err, kafkaconn.ErrMissingReference) { // the registry may be loading its schemas
		return false
	}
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
	if err := t.checkCurrent(ctx); err != nil {
		return 0, err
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

// checkCurrent returns an error if the topic has been removed, so that its subjects and translations do not come back.
func (t *translator) checkCurrent(ctx context.Context) error {
	id := t.mirror.id
	if e, err := t.host.Catalogue.Latest(ctx, id.source); err != nil || id.indexIn(e) < 0 {
		return cmp.Or(err, source.ChangedError(id.source))
	}
	return nil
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
