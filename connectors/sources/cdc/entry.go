package cdc

import (
	"context"
	"encoding/json"

	"leat/log/bus"
	"leat/queries/source"
)

// entry is a source.Entry whose parts that belong to this package are decoded. They hide the embedded ones.
type entry struct {
	source.Entry
	Spec spec
	// Withheld is Discovery.Withheld of the time when the spec was stored. Later ones are in the discoveryReport, because
	// a change of the entry restarts the run.
	Withheld []Withheld
}

// spec is a source.Spec with its selection.
type spec struct {
	source.Spec
	*selection
}

// entryOf returns nil for nil.
func entryOf(e *source.Entry) *entry {
	if e == nil {
		return nil
	}
	decoded := &entry{Entry: *e, Spec: spec{e.Spec, e.Spec.Selection.(*selection)}}
	if e.Withheld != nil {
		_ = json.Unmarshal(e.Withheld, &decoded.Withheld) // stored has written it
	}
	return decoded
}

// stored is the reverse of entryOf.
func (e *entry) stored() *source.Entry {
	stored := e.Entry
	stored.Withheld = nil
	if len(e.Withheld) > 0 {
		stored.Withheld = bus.EncodeDoc(e.Withheld)
	}
	return &stored
}

// source returns the source as its Database sees it.
func (e *entry) source(restored uint64) Source {
	s := Source{
		Name: e.Spec.Name, Token: e.Token, Restored: restored, Connection: e.Spec.Connection, Options: e.Spec.Options,
		Schemas: e.Spec.Schemas, Except: e.Spec.Except, Withheld: e.Withheld,
	}
	for i, t := range e.Tables {
		table := e.specOf(i).table(t.Name)
		table.Topic, table.Request = t.Topic, t.Request
		s.Tables = append(s.Tables, table)
	}
	return s
}

// source returns the Source of an entry. Source.Restored comes from the metadata shard, so that it stays the same when
// the source moves.
func (d *driver) source(ctx context.Context, e *entry) (Source, error) {
	doc, err := d.host.Docs.Doc(bus.MetaShard, bus.RestoredKey)
	if err != nil || doc.Version == 0 || doc.UpdatedMs != 0 {
		return e.source(doc.Version), err
	}
	// The document gets its final version, which is unique, with the first transaction of the shard after the restore.
	empty := bus.Txn{Shard: bus.MetaShard, Deletes: []string{source.EntryKey("")}}
	if _, err := d.host.Docs.Transact(ctx, empty); err != nil {
		return Source{}, err
	}
	if err := d.host.Topics.Barrier(ctx, bus.MetaShard); err != nil {
		return Source{}, err
	}
	doc, err = d.host.Docs.Doc(bus.MetaShard, bus.RestoredKey)
	return e.source(doc.Version), err
}
