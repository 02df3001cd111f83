package sim_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/cdc/cdctest"
	"leat/queries/source"
	"leat/queries/source/store"
)

// database stands in for Postgres, which cannot run in virtual time. Its sources lag by up to replicationLag.
type database struct {
	cdctest.Kind
	state atomic.Pointer[databaseState]
}

const replicationLag = 400 * time.Millisecond

// databaseState is the table orders after a transaction. It is immutable.
type databaseState struct {
	position uint64
	table    store.Table
	rows     []string // by key
}

// commit migrates the table to the columns of d, and gives all rows new values.
func (db *database) commit(r *rand.Rand, d *definition) {
	next := &databaseState{position: 1}
	if last := db.state.Load(); last != nil {
		next.position += last.position
	}
	var labels []store.Label
	for i := range d.labels { // each new label is the first in the enum, and the last in the alphabet
		labels = slices.Insert(labels, 0, store.Label{Text: fmt.Sprint("l", i), Order: float32(-i)})
	}
	next.table = store.Table{
		Name: "public.orders", ID: "4", Key: []string{"k"}, Enums: map[string]store.Enum{d.enum: {ID: 1, Labels: labels}},
		Columns: []store.Column{
			{Name: "k", Declared: "integer", Type: store.Int},
			{Name: "v", Declared: map[bool]string{false: "integer", true: "bigint"}[d.wide], Type: store.Int},
			{Name: d.enum, Declared: "level", Type: store.Text, Family: store.FamilyEnum},
		},
	}
	x := ""
	if d.hasX {
		next.table.Columns = append(next.table.Columns, store.Column{Name: "x", Declared: "integer", Type: store.Int})
		x = `,"x":5`
	}
	for k := range 6 {
		next.rows = append(next.rows, fmt.Sprintf(`{"k":%d,"v":%d,%q:"l%d"%s}`, k, r.IntN(50), d.enum, k%d.labels, x))
	}
	db.state.Store(next)
}

func (db *database) Check(context.Context, cdc.Source) (cdc.Findings, error) {
	return cdc.Findings{Tables: []cdc.Found{{Table: db.state.Load().table, Short: "orders"}}}, nil
}

func (db *database) Present(context.Context, cdc.Source, uint64) (cdc.Point, error) {
	return cdc.Point{Position: db.state.Load().position, ClockMs: time.Now().UnixMilli()}, nil
}

func (db *database) Measure(context.Context, cdc.Source, json.RawMessage) (source.Health, error) {
	return source.Health{Slot: "slot", ClockMs: time.Now().UnixMilli()}, nil
}

func (db *database) Run(ctx context.Context, r cdc.Run) error {
	r.Report("")
	var stored *databaseState
	for {
		select {
		case <-time.After(replicationLag):
		case <-ctx.Done():
			return ctx.Err()
		}
		if next := db.state.Load(); next != stored {
			stored = next
			w, table := r.Writer.Tables()[0], next.table
			table.State, table.Request = store.Following, r.Tables[0].Request
			w.Describe(table)
			for k, row := range next.rows {
				w.Put(nil, fmt.Append(nil, k), []byte(row))
			}
		}
		r.Writer.NoteCut(0, stored.position)
		if err := r.Writer.Commit(stored.position, time.Now().UnixMilli()); err != nil {
			return err
		}
	}
}
