package postgres

import (
	"context"
	"encoding/json"
	"fmt"

	"leat/internal/fault"
	"leat/queries/source"
	"leat/queries/source/postgres/pgcatalog"
	"leat/queries/source/store"
)

// Browse implements source.Kind.
func (k *Kind) Browse(ctx context.Context, connection string) ([]source.Offer, error) {
	config, ok := k.config.Connect(connection)
	if !ok {
		return nil, fault.New(fault.Unprocessable, "invalid_source", "%s",
			pgcatalog.UnknownConnection(connection, k.config.Names))
	}
	return pgcatalog.Browse(ctx, &config.Config)
}

// Check implements source.Kind.
func (k *Kind) Check(ctx context.Context, s source.Source) (source.Findings, error) {
	return pgcatalog.Check(ctx, k.request(s))
}

// Discover implements source.Kind.
func (k *Kind) Discover(ctx context.Context, s source.Source, stored []store.Table) (source.Discovery, error) {
	r := k.request(s)
	for i, t := range stored {
		if selection := &r.Selections[i]; !selection.IsAll() && t.Detail != nil {
			var d detail
			if err := json.Unmarshal(t.Detail, &d); err != nil {
				return source.Discovery{}, fmt.Errorf("read the stored state of %s: %w", t.Name, err)
			}
			selection.Table, selection.Omitted = d.Shape.OID, d.Shape.Omitted
		}
	}
	return pgcatalog.Discover(ctx, r, s, stored)
}

// Covers implements source.Kind.
func (*Kind) Covers(s source.Source, table string) bool { return pgcatalog.Covers(s, table) }

func (k *Kind) request(s source.Source) pgcatalog.Request {
	r := pgcatalog.Request{
		Source: s.Name, Connection: s.Connection, Connections: k.config.Names,
		Slot: slotName(s), Publication: publicationName(s), Named: s.Options[publicationOption] != "",
	}
	if config, ok := k.config.Connect(s.Connection); ok {
		r.Config = &config.Config
	}
	for _, t := range s.Tables {
		r.Tables = append(r.Tables, t.Name)
		r.Selections = append(r.Selections,
			pgcatalog.Selection{Columns: t.Columns, Exclude: t.Exclude, InsertOnly: t.InsertOnly})
	}
	return r
}
