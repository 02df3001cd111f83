// Package cdctest has a kind of source without a database, for tests.
package cdctest

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"leat/connectors/sources/cdc"
	"leat/queries/source"
	"leat/queries/source/store"
)

// Kind has the name "postgres" and the connections "shop" and "crm". Their database has the tables orders, customers,
// sales.orders and "order lines", and the table keyless, which cannot be followed. Each copy of a table stores one row.
// Rename changes the tables. A Kind is safe for concurrent use, and its zero value is ready.
type Kind struct {
	// StopsDropped makes a run begin by stopping the tables that do not exist. It has to be set before the first call.
	StopsDropped bool

	mu     sync.Mutex
	slots  map[string]bool   // by token
	ids    map[string]string // of the tables, by their short names; nil until it is needed
	before func(ctx context.Context, method string, s cdc.Source) error
}

var _ cdc.Database = (*Kind)(nil)

// Intercept sets a function that is called at the beginning of Browse, Check, Discover, Run, Measure, Present and
// Drop. If it returns an error, so does the method. It may be nil.
func (k *Kind) Intercept(before func(ctx context.Context, method string, s cdc.Source) error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.before = before
}

func (k *Kind) begin(ctx context.Context, method string, s cdc.Source) error {
	k.mu.Lock()
	before := k.before
	k.mu.Unlock()
	if before == nil {
		return nil
	}
	return before(ctx, method, s)
}

// Slots returns the tokens of the sources that have a slot, sorted.
func (k *Kind) Slots() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Sorted(maps.Keys(k.slots))
}

// Name implements cdc.Database.
func (*Kind) Name() string { return "postgres" }

// Options implements cdc.Database.
func (*Kind) Options() []string { return []string{"publication"} }

// Connections implements cdc.Database.
func (*Kind) Connections() []string { return []string{"crm", "shop"} }

// Browse implements cdc.Database.
func (k *Kind) Browse(ctx context.Context, connection string) (offers []source.Offer, err error) {
	for _, name := range slices.Sorted(maps.Keys(k.tables())) {
		offers = append(offers, source.Offer{Name: name, Rows: 1})
	}
	return offers, k.begin(ctx, "Browse", cdc.Source{Connection: connection})
}

// Check implements cdc.Database.
func (k *Kind) Check(ctx context.Context, s cdc.Source) (f cdc.Findings, err error) {
	f.Problems = []source.Problem{{Message: "the slot has no limit", SQL: "set a limit;", Warning: true}}
	f.Notes = []source.Problem{{Message: "pause before dropdb", Warning: true}}
	for _, t := range s.Tables {
		found := describe(t.Name)
		if k.tables()[found.Short] == "" {
			found, f.Problems = cdc.Found{}, append(f.Problems, source.Problem{Table: t.Name, Message: "no such table"})
		} else if found.Short == "keyless" {
			f.Problems = append(f.Problems, source.Problem{Table: found.Name, Message: "no key", SQL: "add a key;"})
		}
		f.Tables = append(f.Tables, found)
	}
	return f, k.begin(ctx, "Check", s)
}

// Run implements cdc.Database. It creates the slot even if ctx has ended, like a statement that is already on its way.
func (k *Kind) Run(ctx context.Context, r cdc.Run) error {
	if err := k.begin(ctx, "Run", r.Source); err != nil {
		return err
	}
	k.mu.Lock()
	if k.slots == nil {
		k.slots = map[string]bool{}
	}
	k.slots[r.Token] = true
	k.mu.Unlock()
	for i, w := range r.Writer.Tables() {
		k.noteName(r.Tables[i].Name, w)
		if t := w.Table(); t.ID == "" && k.StopsDropped {
			t.State, t.Reason = store.Stopped, "it has been dropped"
			w.Describe(t)
		} else if t.State != store.Following || t.Request < r.Tables[i].Request {
			t.State, t.Request, t.Copied = store.Following, r.Tables[i].Request, 1
			w.Put(nil, []byte("1"), []byte(`{"id":1}`))
			w.Describe(t)
		}
	}
	if err := r.Writer.Commit(r.Token, 1000); err != nil {
		return err
	}
	if err := r.Writer.Flush(); err != nil {
		return err
	}
	r.Report("")
	<-ctx.Done()
	return ctx.Err()
}

// Measure implements cdc.Database.
func (k *Kind) Measure(ctx context.Context, s cdc.Source, _ json.RawMessage) (source.Health, error) {
	h := source.Health{Slot: "slot_" + s.Token, LagBytes: 10, RetainedBytes: 20, ClockMs: 1250}
	return h, k.begin(ctx, "Measure", s)
}

// Present implements cdc.Database. The cuts of Run have its point.
func (k *Kind) Present(ctx context.Context, s cdc.Source, _ uint64) (cdc.Point, error) {
	return cdc.Point{Position: 1, ClockMs: 999}, k.begin(ctx, "Present", s)
}

// Drop implements cdc.Database.
func (k *Kind) Drop(ctx context.Context, s cdc.Source) error {
	if err := k.begin(ctx, "Drop", s); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.slots, s.Token)
	return nil
}

// DropSQL implements cdc.Database.
func (*Kind) DropSQL(s cdc.Source) string { return "drop slot_" + s.Token + ";" }
