package catalogue

import (
	"context"
	"fmt"

	"leat/log/bus"
	"leat/queries/spec"
)

// SourceTables implements spec.SourceTables with what the sources say about their tables now.
type SourceTables struct {
	Topics bus.Topics
	Docs   bus.DocReader
	Cache  *TableCache // may be nil
	// Fresh is the context in which a lookup waits until this node has all acknowledged changes; nil = it does not wait.
	Fresh context.Context
}

// SourceTables returns the present tables of sources. fresh is SourceTables.Fresh.
func (c *Catalogue) SourceTables(fresh context.Context) SourceTables {
	return SourceTables{Topics: c.topics, Docs: c.docs, Cache: &c.tables, Fresh: fresh}
}

// SourceTable implements spec.SourceTables.
func (s SourceTables) SourceTable(name string) (*spec.SourceTable, error) {
	topic, ok := s.Topics.Topic(name)
	if !ok || !topic.Owned {
		return nil, nil
	}
	var t StoredTable
	at, err := s.Topics.Partition(name, 0)
	if err == nil && s.Fresh != nil {
		err = s.Topics.Barrier(s.Fresh, at.Shard)
	}
	if err == nil {
		t, err = s.Cache.Load(s.Docs, at.Shard, topic)
	}
	if err != nil {
		return nil, fmt.Errorf("look up the columns of topic %q: %w", name, err)
	}
	return t.Described, nil
}
