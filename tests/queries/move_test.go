package queries

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

const newShard = fakebus.DataShard + 1

// move moves the only query to newShard. It calls meanwhile before the first copy of the logs, and returns the logs of
// the last copy.
func (m *managed) move(b *fakebus.Bus, meanwhile func()) (copied []string) {
	m.t.Helper()
	mover, ctx := m.Mover(), m.t.Context()
	err := mover.Move(ctx, mover.Logs()[0], newShard, func(all []string) error {
		if copied == nil {
			meanwhile()
		}
		copied = slices.Clone(all)
		t := bus.Txn{Shard: newShard}
		for _, key := range mover.DocumentsOf(all) {
			if doc, _ := b.Doc(fakebus.DataShard, key); doc.Version != 0 {
				t.Puts = append(t.Puts, doc)
			}
		}
		_, err := b.Transact(ctx, t)
		return err
	})
	if err == nil {
		_, err = b.Transact(ctx, bus.Txn{Shard: fakebus.DataShard, Deletes: mover.DocumentsOf(copied)})
	}
	if err != nil {
		m.t.Fatal(err)
	}
	time.Sleep(3 * time.Second)
	synctest.Wait()
	return copied
}

// TestQueryIsRebuiltWhileItMoves: all versions move together, and the query continues with its state and its sink.
func TestQueryIsRebuiltWhileItMoves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a","v":9}`, `{"t":12,"k":"a"}`, `{"t":21,"k":"a"}`})
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.create(withSink(liveSpec))
		m.wantResults(firstRow, secondRow)
		logs := m.move(b, func() {
			if _, err := m.rebuild(withSink(rebuiltSpec)); err != nil {
				t.Fatal(err)
			}
		})
		for _, topic := range logs {
			if p, err := b.Partition(topic, 0); err != nil || p.Shard != newShard || len(idsOf(logs)) != 2 {
				t.Errorf("%s of %v is in shard %d: %v", topic, logs, p.Shard, err)
			}
		}
		if q, err := m.catalogue.Find("q"); err != nil || q.Shard != newShard || q.Earlier[0].Shard != newShard {
			t.Errorf("the catalogue has %+v: %v", q, err)
		}
		querytest.Append(t, b, 0, `{"t":41,"k":"a"}`)
		time.Sleep(3 * time.Second)
		m.wantResults(firstRow, secondRow, `{"k":"a","n":2,"window_start":0,"window_end":20}`,
			`{"k":"a","n":1,"window_start":20,"window_end":40}`)
		if s := m.status("q"); s.Error != "" || s.Sinks[0].Written != 4 {
			t.Errorf("status %+v", s)
		}
	})
}

// TestQueryIsDeletedWhileItMoves: nothing of the query remains, whether the move completes or not. That includes logs
// and documents that the move creates after the deletion. Another query keeps all its data.
func TestQueryIsDeletedWhileItMoves(t *testing.T) {
	t.Parallel()
	for name, outcome := range map[string]error{"completed": nil, "interrupted": context.Canceled} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
				m := startManager(t, b, "one")
				defer m.stop()
				stored := func() (all []string) {
					for _, shard := range append(b.DataShards(), bus.MetaShard) {
						for _, doc := range b.Stored(shard, "") {
							all = append(all, doc.Key)
						}
					}
					return append(all, b.TopicNames()...)
				}
				m.create(strings.Replace(liveSpec, `"q"`, `"remaining"`, 1))
				time.Sleep(2 * time.Minute) // it warns that its window is open
				want := stored()
				m.create(liveSpec)
				synctest.Wait()
				mover, deleted := m.Mover(), false
				logs := mover.Logs()[0]
				err := mover.Move(t.Context(), logs, newShard, func([]string) error {
					if deleted {
						return nil
					}
					deleted = true
					err := m.Changes.Delete(t.Context(), "q")
					synctest.Wait()
					_, created := b.CreateInternal(t.Context(), logs[0], fakebus.DataShard)
					copied := bus.Txn{Shard: newShard}
					for _, key := range mover.DocumentsOf(logs) {
						copied.Puts = append(copied.Puts, bus.Doc{Key: key, Value: []byte("{}")})
					}
					_, written := b.Transact(t.Context(), copied)
					return errors.Join(err, created, written, outcome)
				})
				if !errors.Is(err, outcome) {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if got := stored(); !slices.Equal(got, want) {
					t.Errorf("there are %v, want %v", got, want)
				}
			})
		})
	}
}

// idsOf returns the IDs of the versions that own the given log topics.
func idsOf(logs []string) (ids []string) {
	for _, topic := range logs {
		_, id, _ := strings.Cut(topic, "/")
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
