package statecopy

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/keyedlog"
)

const id = "7"

var topic = output.Keyed.Topic(id)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rig is a node with one query. The test writes the log of that query as a job would.
type rig struct {
	t      testing.TB
	bus    *fakebus.Bus
	stores localstore.Folder
	copies *Copies
	saved  checkpoint.Checkpoint
	model  map[string]string // the committed entries

	leads, moved, deleted, full atomic.Bool
	spare                       atomic.Int64
}

// newRig returns a rig whose stores are in a directory, or in memory for "".
func newRig(t testing.TB, dir string) *rig {
	r := &rig{t: t, bus: fakebus.New(), model: map[string]string{}}
	r.saved.Keyed = &checkpoint.KeyedProgress{}
	r.spare.Store(math.MaxInt64)
	r.stores = localstore.NewFolder(localstore.Config{Dir: dir, Admit: func(int) error {
		if r.full.Load() {
			return fault.New(fault.DiskFull, "disk_full", "no space")
		}
		return nil
	}})
	_, err := r.bus.CreateInternal(t.Context(), topic, fakebus.DataShard)
	must(t, err)
	r.restart()
	t.Cleanup(func() { r.copies.close(context.Background()) })
	return r
}

func (r *rig) Leads(uint64) bool                      { return r.leads.Load() }
func (r *rig) HasLeader(uint64) bool                  { return true }
func (r *rig) LeadersChanged() <-chan struct{}        { return nil }
func (r *rig) Now() time.Time                         { return time.Now() }
func (r *rig) After(d time.Duration) <-chan time.Time { return time.After(d) }

func (r *rig) restart() {
	if r.copies != nil {
		r.copies.close(context.Background())
	}
	r.copies = New(Config{
		Node:   supervisor.Node{Leaders: r, Clock: r, Logger: slog.New(slog.DiscardHandler)},
		Topics: r.bus, Docs: r.bus, Stores: r.stores, Spare: r.spare.Load,
		Keeps: func(string) bool { return !r.moved.Load() },
		Jobs: func() (map[string]uint64, error) {
			if r.deleted.Load() {
				return nil, nil
			}
			return map[string]uint64{id: fakebus.DataShard}, nil
		},
	})
}

// run runs the copies until the test ends. It has to be called in a bubble of synctest.
func (r *rig) run() {
	ctx, stop := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.copies.Run(ctx) })
	r.t.Cleanup(func() {
		stop()
		running.Wait()
	})
}

func (r *rig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) next() log.Offset {
	p, err := r.bus.Partition(topic, 0)
	must(r.t, err)
	return p.Next
}

// key returns the key of an entry of a Map. Some keys differ only after their first 17 bytes.
func key(n int) string {
	return fmt.Sprintf("%s\x01\x00%0*d", []byte{byte(n % 5 * 63)}, n%3*10, n)
}

func encode(changes map[string]string) *keyedlog.Writer {
	w := &keyedlog.Writer{ChunkBytes: math.MaxInt}
	for key, value := range changes {
		if value == "" {
			w.Delete([]byte(key))
		} else {
			w.Put([]byte(key), []byte(value))
		}
	}
	return w
}

// commit writes an epoch and returns its end. An empty value deletes its key.
func (r *rig) commit(changes map[string]string) log.Offset {
	w, state := encode(changes), r.saved.Keyed
	r.saved.Epoch++
	state.Begin = r.next()
	must(r.t, w.End(keyedlog.End{Epoch: r.saved.Epoch, Begin: state.Begin}))
	state.LogBytes += w.Bytes()
	r.save(bus.Append{Topic: topic, Block: w.Block})
	maps.Copy(r.model, changes)
	maps.DeleteFunc(r.model, func(_, value string) bool { return value == "" })
	return r.next()
}

func (r *rig) save(appends ...bus.Append) {
	_, err := r.bus.Transact(r.t.Context(), bus.Txn{
		Shard: fakebus.DataShard, Appends: appends,
		Puts: []bus.Doc{{Key: checkpoint.Key(id), Value: bus.EncodeDoc(r.saved)}},
	})
	must(r.t, err)
}

// compact writes all entries again, and trims the log to them.
func (r *rig) compact() log.Offset {
	from := r.next()
	end := r.commit(maps.Clone(r.model))
	must(r.t, r.bus.Trim(topic, 0, from))
	return end
}

func read(disk keyed.Disk) (map[string]string, error) {
	c, err := disk.NewCursor()
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for more := c.SeekGE(nil); more; more = c.Next() {
		all[string(c.Key())] = string(c.Value())
	}
	return all, c.Close()
}

// expect checks that a copy has the committed entries.
func (r *rig) expect(disk keyed.Disk) {
	r.t.Helper()
	if got, err := read(disk); err != nil || !maps.Equal(got, r.model) {
		r.t.Fatalf("the copy has %d entries that differ from the %d of the log; error: %v", len(got), len(r.model), err)
	}
}

// opensAt checks where a new job finds the copy.
func (r *rig) opensAt(want log.Offset) {
	r.t.Helper()
	h := r.copies.Hold(id)
	defer h.Release()
	if got, err := h.Open(r.t.Context()); got != want || err != nil {
		r.t.Fatalf("Open = %d, %v; want %d", got, err, want)
	}
}
