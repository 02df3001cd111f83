package postgres

import (
	"context"
	"encoding/json"
	"fmt"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/publications"
	"leat/connectors/sources/postgres/slots"
	"leat/internal/fault"
	"leat/queries/source"
	"leat/queries/source/store"
)

// Browse implements cdc.Database.
func (k *Kind) Browse(ctx context.Context, connection string) ([]source.Offer, error) {
	config, ok := k.config.Connect(connection)
	if !ok {
		return nil, fault.New(fault.Unprocessable, "invalid_source", "%s",
			introspect.UnknownConnection(connection, k.config.Names))
	}
	return introspect.Browse(ctx, &config.Config)
}

// Check implements cdc.Database.
func (k *Kind) Check(ctx context.Context, s cdc.Source) (cdc.Findings, error) {
	r := k.request(s)
	for i, t := range s.Tables {
		// Safe to ignore: the user must be able to remove and re-add a table whose stored state is unreadable.
		was, _ := storedShape(t.Detail)
		r.Selections[i].Restriction = was.Restriction
	}
	return introspect.Check(ctx, r)
}

// Discover implements cdc.Database.
func (k *Kind) Discover(ctx context.Context, s cdc.Source, stored []store.Table) (cdc.Discovery, error) {
	r := k.request(s)
	for i, t := range stored {
		if selection := &r.Selections[i]; !selection.IsAll() || r.Named {
			was, err := storedShape(t.Detail)
			if err != nil {
				return cdc.Discovery{}, fmt.Errorf("read the stored state of %s: %w", t.Name, err)
			}
			selection.Table, selection.Omitted, selection.Restriction = was.OID, was.Omitted, was.Restriction
		}
	}
	return introspect.Discover(ctx, r, s, stored)
}

// storedShape decodes the table definition from text, which is a store.Table.Detail and may be nil.
func storedShape(text json.RawMessage) (_ shape, err error) {
	var d detail
	if text != nil {
		err = json.Unmarshal(text, &d)
	}
	return d.Shape, err
}

// Covers implements cdc.Database.
func (*Kind) Covers(s cdc.Source, table string) bool { return introspect.Covers(s, table) }

func (k *Kind) request(s cdc.Source) introspect.Request {
	r := introspect.Request{
		Source: s.Name, Connection: s.Connection, Connections: k.config.Names,
		Slot: slots.Name(s), Publication: publications.FirstName(s, slots.Name(s)),
		Named: s.Options[publications.Option] != "",
	}
	if config, ok := k.config.Connect(s.Connection); ok {
		r.Config = &config.Config
	}
	for _, t := range s.Tables {
		r.Tables = append(r.Tables, t.Name)
		r.Selections = append(r.Selections,
			introspect.Selection{Columns: t.Columns, Exclude: t.Exclude, InsertOnly: t.InsertOnly})
	}
	return r
}
