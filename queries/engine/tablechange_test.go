package engine

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/engine/internal/cuts"
	tablestore "leat/queries/source/store"
)

// TestCutNeedsItsOwnDescription: a replica that is behind may answer with the description from before a cut.
func TestCutNeedsItsOwnDescription(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		describe := func(names ...string) {
			table := tablestore.Table{Name: "public.a", State: tablestore.Following, Key: []string{"id"}}
			for _, name := range names {
				table.Columns = append(table.Columns, tablestore.Column{Name: name, Type: tablestore.Int})
			}
			r.a.Describe(table)
			r.commit()
		}
		r.copied(1)
		describe("id", "v")
		topic, _ := r.Topic("bank.a")
		key := tablestore.TableKey("bank", topic.ID)
		store := func(doc bus.Doc) {
			_, err := r.Transact(t.Context(), bus.Txn{Shard: bankShard, Puts: []bus.Doc{{Key: key, Value: slices.Clone(doc.Value)}}})
			r.check(err)
		}
		older, _ := r.Doc(bankShard, key)
		describe("id", "v", "w")
		newer, _ := r.Doc(bankShard, key)
		store(older)
		q := r.query("q", `"source":`+tableA+`,"aggregate":{"v":"sum(v)"}`)
		q.want()
		store(newer) // the cut stays the same
		time.Sleep(cuts.CheckInterval)
		synctest.Wait()
		q.want(`{"v":100}`)
	})
}
