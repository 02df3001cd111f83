package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

func TestTransactionFilter(t *testing.T) {
	t.Parallel()
	type request = kmsg.ListTransactionsRequest
	open := bus.Transaction{Transactor: bus.Transactor{ID: "ab", Producer: 7}, State: bus.TransactionOngoing, StartedMs: 900}
	for i, c := range []struct {
		q             request
		valid, passes bool
	}{
		{request{DurationFilterMillis: -1, TransactionalIDPattern: new("")}, true, true},
		{request{DurationFilterMillis: 99, StateFilters: []string{"Empty", "Ongoing"}}, true, true},
		{request{DurationFilterMillis: 100}, true, false},
		{request{StateFilters: []string{"unknown"}}, true, false},
		{request{ProducerIDFilters: []int64{9, 8, 7}, TransactionalIDPattern: new("a|ab")}, true, true},
		{request{ProducerIDFilters: []int64{8}}, true, false},
		{request{TransactionalIDPattern: new("a")}, true, false},
		{request{TransactionalIDPattern: new("(")}, false, false},
		{request{TransactionalIDPattern: new(strings.Repeat("a", maxPatternBytes+1))}, false, false},
	} {
		if f, valid := newTransactionFilter(&c.q, 1000); valid != c.valid || valid && f.passes(&open) != c.passes {
			t.Errorf("case %d: valid is %t, and passes is %t", i, valid, f.passes(&open))
		}
	}
}
