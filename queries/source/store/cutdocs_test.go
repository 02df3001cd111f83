package store_test

import (
	"fmt"
	"log/slog"
	"testing"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/source/store"
	"leat/queries/stored/moments"
)

// manyTables is a scene with a writer for a number of tables.
type manyTables struct {
	scene
	writer *store.Writer
	topics []string
	finder *moments.Finder
}

func newManyTables(t *testing.T, tables int) *manyTables {
	m := &manyTables{scene: newScene(t)}
	m.finder = &moments.Finder{Log: m.bus, Topics: m.bus, Docs: m.bus}
	for i := range tables {
		m.topics = append(m.topics, fmt.Sprint("shop.t", i))
		_, err := m.bus.CreateOwned(t.Context(), m.topics[i], shard)
		m.check(err)
	}
	return m
}

// reopen replaces the writer by one for the first tables.
func (m *manyTables) reopen(tables int) {
	var err error
	m.writer, err = store.Open(m.Context(), store.Config{
		Source: "shop", Shard: shard, Tables: m.topics[:tables], Topics: m.bus, Docs: m.bus, Memory: m.pool,
		Folder: localstore.NewFolder(localstore.Config{MemoryBytes: 8 << 20}), Logger: slog.New(slog.DiscardHandler),
	})
	m.check(err)
	m.Cleanup(m.writer.Close)
	for _, t := range m.writer.Tables() {
		t.Describe(store.Table{State: store.Following})
	}
}

func (m *manyTables) doc(key string) bus.Doc {
	doc, err := m.bus.Doc(shard, key)
	m.check(err)
	return doc
}

// commit adds a row to a table, checks the cut, and returns the bytes of it that have been written.
func (m *manyTables) commit(table int) (bytes int) {
	m.Helper()
	before := m.doc(bus.CutBaseKey("shop")).Version
	m.writer.Tables()[table].Put(nil, []byte("1"), []byte("{}"))
	m.check(m.writer.Commit(1, 0))
	m.check(m.writer.Flush())
	loaded, err := store.LoadCut(m.bus, shard, "shop")
	m.check(err)
	found, err := m.finder.CutOf(shard, "shop")
	m.check(err)
	for _, cut := range []bus.Cut{loaded, found} {
		if len(cut.Topics) != len(m.writer.Tables()) {
			m.Fatalf("the cut has %d of %d tables", len(cut.Topics), len(m.writer.Tables()))
		}
		for _, name := range m.topics[:len(cut.Topics)] {
			topic, _ := m.bus.Topic(name)
			if p, _ := m.bus.Partition(name, 0); cut.Topics[topic.ID].End != p.Next || !cut.Topics[topic.ID].Whole {
				m.Fatalf("%s ends at %d, and in the cut it is %+v", name, p.Next, cut.Topics[topic.ID])
			}
		}
	}
	if base := m.doc(bus.CutBaseKey("shop")); base.Version != before {
		bytes = len(base.Value)
	}
	return bytes + len(m.doc(bus.CutKey("shop")).Value)
}

func TestACommitWritesWhatHasChanged(t *testing.T) {
	t.Parallel()
	const tables, commits = 200, 200
	m, r := newManyTables(t, tables), testenv.Rand(t)
	m.reopen(tables)
	whole := m.commit(0)
	for _, c := range []struct{ busy, share int }{{1, 50}, {tables, 6}} {
		written := 0
		for range commits {
			written += m.commit(r.IntN(c.busy))
		}
		if written/commits > whole/c.share {
			t.Errorf("with %d busy tables, a commit writes %d bytes, and the whole cut has %d", c.busy, written/commits, whole)
		}
	}
}

func TestCutsContinueWithAndWithoutABase(t *testing.T) {
	t.Parallel()
	m := newManyTables(t, 40)
	for _, c := range []struct {
		tables int
		base   uint64
	}{{3, 0}, {40, 1}, {35, 2}, {3, 0}, {40, 3}} {
		m.reopen(c.tables)
		m.commit(1)
		m.commit(2)
		if cut, _ := bus.DecodeDoc[bus.Cut](m.doc(bus.CutKey("shop"))); cut.Base != c.base {
			t.Errorf("%+v: the cut refers to base %d", c, cut.Base)
		}
	}
}

func TestAnEarlierCutAfterANewBase(t *testing.T) {
	t.Parallel()
	m := newManyTables(t, 40)
	m.reopen(40)
	m.commit(0)
	earlier := m.doc(bus.CutKey("shop"))
	<-m.bus.Advance(shard, 1000, 0)
	m.reopen(40)
	m.commit(0)

	topic, _ := m.bus.Topic(m.topics[0])
	if cut, err := store.DecodeCut(m.bus, shard, "shop", earlier); err != nil || cut.Topics[topic.ID].End != 2 {
		t.Errorf("a reader of the newest cut gets %+v, %v", cut.Topics[topic.ID], err)
	}
	at, err := m.finder.At(t.Context(), m.topics[:1], 1000)
	m.check(err)
	if got := at.Sources["shop"].Topics[topic.ID]; got.End != 1 {
		t.Errorf("a reader of the earlier moment gets %+v", got)
	}
}
