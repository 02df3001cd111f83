package source

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"leat/log/bus"
	"leat/queries/source/store"
)

// Strays are topics, documents and data of drivers that belong to no source or table. A crash leaves them behind,
// or a run that has not learned of a deletion yet. To delete one safely, a node first notes that it exists, and then
// reads the latest entry: the entry of whatever is in use was written before that was created.

// strayEvery is the interval at which a node looks for strays.
const strayEvery = 2 * time.Second

func (m *Manager) runStrays(ctx context.Context) {
	m.Node.Sleep(ctx, strayEvery)
	m.Node.Repeat(ctx, strayEvery, slog.LevelDebug, "sources: the search for data of deleted sources has failed",
		func() error {
			err := errors.Join(m.deleteStrayTopics(ctx), m.deleteStrayDocs(ctx))
			for _, kind := range m.Kinds {
				err = errors.Join(err, m.drivers[kind.Name].Sweep(ctx))
			}
			return errors.Join(err, m.dropAfterRuns(ctx))
		})
}

// deleteStrayTopics deletes the stray topics of all sources, if this node leads the metadata shard.
func (m *Manager) deleteStrayTopics(ctx context.Context) (err error) {
	if !m.Node.Leads(bus.MetaShard) {
		return nil
	}
	sources := map[string]bool{}
	for _, topic := range m.Topics.ListTopics() {
		if topic.Source() == "" {
			continue
		}
		if e, err := m.Catalogue.Find(topic.Source()); err == nil && !e.Owns(topic.Name) {
			sources[topic.Source()] = true
		}
	}
	for name := range sources {
		err = errors.Join(err, m.deleteTopics(ctx, name))
	}
	return err
}

// deleteTopics deletes the topics of a source that its latest entry does not have.
func (m *Manager) deleteTopics(ctx context.Context, name string) error {
	for _, topic := range m.Topics.ListTopics() {
		if topic.Source() != name {
			continue
		}
		if e, err := m.Catalogue.Find(name); err == nil && e.Owns(topic.Name) {
			continue
		}
		if err := m.deleteTopic(ctx, topic); err != nil {
			return err
		}
	}
	return nil
}

func (m *Manager) deleteTopic(ctx context.Context, topic bus.Topic) error {
	ctx, cancel := context.WithTimeout(ctx, StepTime)
	defer cancel()
	if e, err := m.Catalogue.Latest(ctx, topic.Source()); err != nil || e.Owns(topic.Name) {
		return err
	}
	return m.Topics.DeleteOwned(ctx, topic.Name)
}

// deleteStrayDocs deletes the stray documents in the shards that this node leads.
func (m *Manager) deleteStrayDocs(ctx context.Context) (err error) {
	for _, shard := range m.Docs.DataShards() {
		if !m.Node.Leads(shard) {
			continue
		}
		docs, failed := m.Docs.Docs(shard, bus.SourceDocs)
		of := map[string][]bus.Doc{}
		for _, doc := range docs {
			name, _, _ := strings.Cut(doc.Key[len(bus.SourceDocs):], "/")
			of[name] = append(of[name], doc)
		}
		for name, docs := range of {
			if e, err := m.Catalogue.Find(name); err == nil && m.strayKeys(e, name, docs) != nil {
				failed = errors.Join(failed, m.deleteDocs(ctx, shard, name))
			}
		}
		err = errors.Join(err, failed)
	}
	return err
}

// strayKeys returns the keys of those documents of a source that are not in use. e is its entry, or nil.
func (m *Manager) strayKeys(e *Entry, name string, docs []bus.Doc) (keys []string) {
	tables := map[string]bool{}
	for i := 0; e.Live() && i < len(e.Tables); i++ {
		if topic, ok := m.Topics.Topic(e.Tables[i].Topic); ok {
			tables[store.TableKey(name, topic.ID)] = true
		}
	}
	tablePrefix := strings.TrimSuffix(store.TableKey(name, 0), "0")
	for _, doc := range docs {
		if !e.Live() || strings.HasPrefix(doc.Key, tablePrefix) && !tables[doc.Key] {
			keys = append(keys, doc.Key)
		}
	}
	return keys
}

// deleteDocs deletes the documents of a source in a shard that are not in use.
func (m *Manager) deleteDocs(ctx context.Context, shard uint64, name string) error {
	ctx, cancel := context.WithTimeout(ctx, StepTime)
	defer cancel()
	for {
		if err := m.Topics.Barrier(ctx, shard); err != nil {
			return err
		}
		docs, err := m.Docs.Docs(shard, bus.SourcePrefix(name))
		if err != nil {
			return err
		}
		e, err := m.Catalogue.Latest(ctx, name)
		if err != nil {
			return err
		}
		t := bus.Txn{Shard: shard, Deletes: m.strayKeys(e, name, docs), Frees: true}
		if t.Deletes == nil {
			return nil
		}
		if !e.Live() { // the fence protects a new source of the same name, if this transaction is delayed
			t.Fence = &bus.Fence{Key: store.PositionKey(name)}
			if i := slices.IndexFunc(docs, func(d bus.Doc) bool { return d.Key == t.Fence.Key }); i >= 0 {
				t.Fence.Version = docs[i].Version
			}
		}
		if _, err = m.Docs.Transact(ctx, t); !bus.IsFenced(err) {
			return err
		}
	}
}

// dropAfterRuns calls drop for the deleted sources that have run on this node, after these runs have ended.
func (m *Manager) dropAfterRuns(ctx context.Context) (err error) {
	m.mu.Lock()
	ran := maps.Clone(m.ran)
	m.mu.Unlock()
	for token, e := range ran {
		now, failed := m.Catalogue.Find(e.Spec.Name)
		if failed != nil || now != nil && now.Token == token || now == nil && m.tasks.Find(e.Spec.Name) {
			continue
		}
		doc, failed := m.Docs.Doc(bus.MetaShard, deletedPrefix+token)
		if failed != nil {
			continue
		}
		if last, _ := bus.DecodeDoc[Entry](doc); last.Deletion == nil || !last.Deletion.Abandon {
			err = errors.Join(err, m.drop(ctx, e))
		}
		m.mu.Lock()
		delete(m.ran, token)
		m.mu.Unlock()
	}
	return err
}
