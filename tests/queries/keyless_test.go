package queries

import (
	"testing"
	"testing/synctest"

	"leat/queries/source/store"
)

func TestEqualRowsOfATableWithoutAKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, nil, store.Column{Name: "n", Type: store.Int})
		s.commit(`a-0={"n":1}`, `a-1={"n":1}`, `a-2={"n":1}`, `b-3={"n":0}`)
		const side = `{"topic":"shop.t","table":true}`
		s.create(named("rows", followed))
		s.create(named("sum", followed+`,"aggregate":{"s":"sum(n)"}`))
		s.create(named("first", followed+`,"top":{"by":"-n","n":2}`))
		s.create(named("pairs", `"join":{"on":[["n","n"]],"left":`+side+`,"right":`+side+`},"aggregate":{"c":"count()"}`))
		s.commit(`a-0=`)
		s.wantTable("rows", `{"n":0}`, `{"n":1}`, `{"n":1}`)
		s.wantTable("sum", `{"s":2}`)
		s.wantTable("first", `{"n":1}`, `{"n":1}`)
		s.wantTable("pairs", `{"c":5}`)
	})
}
