package catalogue

import (
	"context"
	"fmt"

	"leat/queries/plan/sourcetable"
	"leat/queries/source/store"
	"leat/queries/spec"
)

// SourceTables implements spec.SourceTables with what the sources say about their tables now.
type SourceTables struct {
	Topics Topics
	Docs   store.DocReader
	// Fresh is the context in which a lookup waits until this node has all acknowledged changes; nil = it does not wait.
	Fresh context.Context
}

// SourceTable implements spec.SourceTables.
func (s SourceTables) SourceTable(name string) (*spec.SourceTable, error) {
	topic, ok := s.Topics.Topic(name)
	if !ok || !topic.Owned {
		return nil, nil
	}
	var t store.Table
	at, err := s.Topics.Partition(name, 0)
	if err == nil && s.Fresh != nil {
		err = s.Topics.Barrier(s.Fresh, at.Shard)
	}
	if err == nil {
		t, _, err = store.LoadTable(s.Docs, at.Shard, topic)
	}
	if err != nil {
		return nil, fmt.Errorf("look up the columns of topic %q: %w", name, err)
	}
	return sourcetable.Describe(name, &t), nil
}
