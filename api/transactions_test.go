package api

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"leat/api/access"
	"leat/internal/fault"
	"leat/log/bus"
)

// fakeTransactions has open transactions in the first data shard.
type fakeTransactions struct {
	open    []bus.Transaction
	failure error // of listing them
}

func oneTransaction() fakeTransactions {
	return fakeTransactions{open: []bus.Transaction{{
		Transactor: bus.Transactor{ID: "billing-1"}, State: bus.TransactionOngoing, StartedMs: fakeNowMs - 42_000,
		TimeoutMs: 60_000, Partitions: []bus.TopicPartition{{Topic: "flights"}},
	}}}
}

func (f fakeTransactions) ListTransactions(_ context.Context, shard uint64, _ bool) ([]bus.Transaction, error) {
	if shard != bus.MetaShard+1 {
		return nil, nil
	}
	return f.open, f.failure
}

func (f fakeTransactions) AbortTransaction(_ context.Context, id string, _ *bus.Transactor) (bus.Transaction, error) {
	if at := slices.IndexFunc(f.open, func(t bus.Transaction) bool { return t.ID == id }); at >= 0 {
		return f.open[at], nil
	}
	return bus.Transaction{}, fault.New(fault.NotFound, "unknown_transaction", "There is no such transactional ID")
}

func TestOldestTransactionIsListedFirst(t *testing.T) {
	t.Parallel()
	f := oneTransaction()
	f.open = append(f.open, bus.Transaction{Transactor: bus.Transactor{ID: "old"}, State: bus.TransactionAborting})
	s := serve(t, func(c *Config) { c.Transactions = f })
	s.wantPart("/transactions?limit=1", `[{"transactional_id":"old","state":"aborting"`)
	s.wantPart("/transactions?limit=1", `"partitions":[]}],"truncated":true`)
	s.wantError(http.StatusBadRequest, "missing_transactional_id", "POST", "/transactions/abort", `{}`)
}

func TestTransactionsOfAShardThatIsDown(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Transactions = fakeTransactions{failure: context.DeadlineExceeded} })
	s.wantPart("/transactions", `"warnings":["the transactions of shard 2 are not listed`)
}

func TestTransactionsOfOtherTokens(t *testing.T) {
	t.Parallel()
	tokens, err := access.Parse("own@admin=billing:other@admin=flights:writer@produce")
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, func(c *Config) { c.Tokens = tokens })
	for token, want := range map[string]struct {
		listed string
		abort  int
	}{
		"own":    {`"partitions":[]`, http.StatusOK},
		"other":  {`"transactions":[]`, http.StatusForbidden},
		"writer": {`"topic":"flights"`, http.StatusForbidden},
	} {
		login := "Authorization: Bearer " + token
		list := s.do("GET", "/transactions", nil, login)
		abort := s.do("POST", "/transactions/abort", strings.NewReader(`{"transactional_id":"billing-1"}`), login)
		if !strings.Contains(list.body, want.listed) || abort.status != want.abort {
			t.Errorf("the token %s lists %s, and its abort gets %s", token, list.body, abort.body)
		}
	}
}
