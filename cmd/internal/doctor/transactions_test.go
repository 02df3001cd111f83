package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/client"
)

func TestDoctorOfTransactions(t *testing.T) {
	t.Parallel()
	one := func(state string, ageMs, withheld int64) []client.Transaction {
		return []client.Transaction{{
			ID: "a\n", State: state, AgeMs: ageMs, StartedMs: 1000, DeadlineMs: 61_000, Withheld: withheld,
			Partitions: []client.TransactionPartition{{Topic: "idle"}, {Topic: "orders", Withheld: withheld}},
		}}
	}
	for _, c := range []struct {
		open  []client.Transaction
		lines int
		want  string
	}{
		{nil, 0, ""},
		{one("open", 2000, 5), 1, `ok the oldest open transaction, "a\n", began 2s ago`},
		{one("open", 40_000, 0), 1, "ok the oldest"},
		{one("open", 40_000, 5), 1, `warn transaction "a\n" began 40s ago and holds back the readers of topic "orders"`},
		{one("open", 40_000, 5), 1, "wait 20s for its timeout"},
		{one("committing", 40_000, 5), 1, "it is committing"},
		{slices.Repeat(one("open", 40_000, 5), 100), maxTransactionFindings + 1, "further transactions"},
	} {
		if found := findingsOfTransactions(c.open); len(found) != c.lines || !strings.Contains(fmt.Sprint(found), c.want) {
			t.Errorf("got %v, want %d lines with %q", found, c.lines, c.want)
		}
	}
}
