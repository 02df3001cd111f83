//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"testing"
)

// TestLedgerKnowsTheTotals compares them with those of its records.
func TestLedgerKnowsTheTotals(t *testing.T) {
	t.Parallel()
	type record struct {
		ID, Customer, Quantity, Price int64
		City                          string
		Key                           int64 `json:",string"`
	}
	s := newShop(t.Context(), nil, 0)
	s.customers = s.customers[:20]
	orders, homes := map[int64]record{}, map[int64]string{}
	for i := range 2000 {
		var r record
		read := func(line []byte) {
			if err := json.Unmarshal(bytes.TrimSpace(line), &r); err != nil {
				t.Fatal(err)
			}
		}
		switch {
		case i < len(s.customers) || i%7 == 0:
			read(s.appendCustomer(nil, i%len(s.customers)))
			homes[r.Customer] = r.City
		case i%11 == 0:
			read(s.appendDeletion(nil, s.random.IntN(len(s.orders))))
			delete(orders, r.Key)
		default:
			read(s.appendOrder(nil, min(len(s.orders), s.random.IntN(500))))
			orders[r.ID] = r
		}
	}
	byCity := map[string]sales{}
	for _, o := range orders {
		sum := byCity[homes[o.Customer]]
		sum.add(sales{1, o.Quantity, o.Price}, 1)
		byCity[homes[o.Customer]] = sum
	}
	for city, sum := range byCity {
		result, _ := json.Marshal(map[string]any{
			"right.city": city, "orders": sum.Orders, "pieces": sum.Pieces, "cents": sum.Cents,
		})
		if err := s.show(result); err != nil {
			t.Fatal(err)
		}
	}
	if len(byCity) < 10 || s.shown != s.totals {
		t.Errorf("the ledger has %v, and its records %v", s.totals, s.shown)
	}
}
