package source_test

import (
	"fmt"
	"testing"
	"time"

	"leat/log/bus"
	"leat/queries/source"
)

// TestEntryKeepsItsFormat: a node reads and writes the entry of release 0.6, also if it lacks the kind of the source.
func TestEntryKeepsItsFormat(t *testing.T) {
	const entry = `{"spec":{"name":"shop","kind":%q,"connection":"shop","options":{"publication":"p"},` +
		`"tables":[{"table":"orders","as":"o","exclude":["card"]}],"schemas":["public"],"except":["secret"]},` +
		`"token":"t","created_ms":1,"shard":2,"tables":[{"name":"public.orders","topic":"shop.o","request":3}],` +
		`"withheld":[{"id":"7","name":"public.secret","except":"secret"}],"requests":3%s}`
	simulate(t, func(r *rig) {
		n, key := r.start(leads()), source.EntryKey("shop")
		for _, kind := range []string{"postgres", "unknown"} {
			paused := bus.Doc{Key: key, Value: fmt.Appendf(nil, entry, kind, `,"paused":true`)}
			_, err := r.bus.Transact(r.Context(), bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{paused}})
			r.must(err)
			n.becomes(source.Paused, time.Second)
			r.must(n.resume("shop"))
			if got := r.bus.Stored(bus.MetaShard, key)[0].Value; string(got) != fmt.Sprintf(entry, kind, "") {
				r.Errorf("the entry has become %s", got)
			}
		}
	})
}
