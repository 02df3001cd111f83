package status

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/stored/authz"
)

// shopAudience covers the prefix "shop.". Each query except "missing" reads the topic of its own name.
func shopAudience() *Audience {
	covers := func(name string) bool { return strings.HasPrefix(name, "shop.") }
	return &Audience{
		Touched: func(query string) (authz.Touched, error) {
			if query == "missing" {
				return authz.Touched{}, fault.New(fault.NotFound, "unknown_query", "there is none")
			}
			return authz.Touched{Topics: []string{query}}, nil
		},
		CoversQuery: func(t authz.Touched) bool { return covers(t.Topics[0]) },
		CoversName:  covers,
	}
}

func TestAudienceOfCalls(t *testing.T) {
	t.Parallel()
	for _, row := range howto.Table() {
		call := string(row.Call)
		if strings.Contains(call, " /sources/") || strings.Contains(call, " /kv/") || strings.Contains(call, "subject") {
			continue // Audience does not hide these
		}
		for name, want := range map[string]string{"shop.a-1": "shop.a-1", "pay.a-1": howto.Placeholder} {
			got := shopAudience().Text(row.Call.For(name, "2"))
			if strings.Contains(call, "%s") && got != row.Call.For(want, "2") {
				t.Errorf("the call for %s is %s", name, got)
			}
		}
	}
}

// TestAudienceOfAStatus has a query that waits for a transaction in the input of another query, whose sink it reads.
func TestAudienceOfAStatus(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]bool{"shop.": true, "pay.": false} {
		hold := &bus.Hold{ID: prefix + `"writer"`}
		wait := *blockingTxn{topic: prefix + "in", query: prefix + "copy", Hold: hold}.wait()
		s := Status{
			Readers: []string{prefix + "reader"}, Partitions: []PartitionStatus{{HeldBy: hold}}, Error: wait.Message,
			Waiting: []monitor.Wait{wait}, Warnings: []string{wait.Message},
			Stale: &monitor.Stale{Wait: monitor.Wait{Advice: fmt.Sprintf(
				`query %q reads its results; run "leat query edit %[1]s" or CREATE OR REPLACE MATERIALIZED VIEW %[1]s.`,
				prefix+"reader")}},
		}
		s.Rebuild = new(s)
		before := string(bus.EncodeDoc(s))
		shown := string(bus.EncodeDoc(shopAudience().Status(s)))
		if want && shown != before || !want && strings.Contains(shown, prefix) {
			t.Errorf("the status is %s", shown)
		}
		if string(bus.EncodeDoc(s)) != before {
			t.Error("the original status has been changed")
		}
	}
	const unknown = `there is no query "missing"`
	if got := shopAudience().Text(unknown); got != unknown {
		t.Errorf("the message is %s", got)
	}
}

func TestAudienceOfLosses(t *testing.T) {
	t.Parallel()
	losses := []string{`query "pay.a" depends on it`, `query "shop.b" depends on it`}
	err := fault.New(fault.Conflict, "rows_lost", "it repeats rows: %s", strings.Join(losses, "; ")).With("losses", losses)
	got := fault.As(shopAudience().Error(err))
	const want = `it repeats rows: another query depends on it; query "shop.b" depends on it`
	if got.Code != "rows_lost" || got.Error() != want || strings.Contains(fmt.Sprint(got.Detail), "pay.") {
		t.Errorf("got %v with %v", got, got.Detail)
	}
}

func TestAudienceOfARefusal(t *testing.T) {
	t.Parallel()
	for topic, want := range map[string]bool{"shop.in": true, "pay.in": false} {
		s := Status{Rebuild: &Status{Touched: authz.Touched{Topics: []string{topic}}}}
		if shown := shopAudience().Status(s).Rebuild != nil; shown != want {
			t.Errorf("a refused spec over %s is shown: %t", topic, shown)
		}
	}
}
