package view

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// reads returns the number of records that a function makes the views read.
func (r *rig) reads(do func()) int64 {
	r.read.Store(0)
	do()
	return r.read.Load()
}

// entries returns the number of entries in a space of all tables on disk.
func (r *rig) entries(space byte) (n int) {
	c, err := r.tables.disk.cursor(nil, nil)
	r.check(err)
	for ok := c.SeekGE([]byte{0}); ok; ok = c.Next() {
		if c.Key()[prefixLen-1] == space {
			n++
		}
	}
	r.check(c.Close())
	return n
}

func wantBehind(t *testing.T, err error) {
	t.Helper()
	if f := fault.As(err); f == nil || f.Code != codeBehind || !fault.Retryable(err) {
		t.Fatalf("got %v, want %s", err, codeBehind)
	}
}

// TestWarmViewReadsNoResults: after a crash, keys and known or new orders come from the store, also if all results have
// been trimmed. A small view does not touch the disk.
func TestWarmViewReadsNoResults(t *testing.T) {
	t.Parallel()
	r := newRig(t, runningSpec, true)
	r.write(500, 50)
	r.largeBytes = 1 << 20
	r.check(r.warm(t.Context()))
	r.wantPages("v", nil)
	if r.folder.Has(storeName) {
		t.Error("a small view has a store")
	}
	r.largeBytes = 1
	r.wantPages("v", nil)
	for _, change := range []func(){func() { r.write(500, 50) }, func() { r.check(r.trim(1000)) }} {
		change()
		r.check(r.warm(t.Context()))
		r.start()
		if n := r.reads(func() { r.wantKeys(50, nil); r.wantPages("v", nil); r.wantPages("-v", nil) }); n != 0 {
			t.Errorf("%d records were read", n)
		}
	}
}

// TestStoreOfAnotherLog: a store from before the restore of a backup is not used, however long the log is now.
func TestStoreOfAnotherLog(t *testing.T) {
	t.Parallel()
	for _, rows := range []int{50, 100, 150} {
		r := newRig(t, runningSpec, true)
		r.write(100, 20)
		r.check(r.warm(t.Context()))
		restored := newRig(t, runningSpec, false)
		restored.now = r.now.Add(time.Hour)
		restored.write(rows, 10)
		r.Bus, r.log = restored.Bus, restored.log
		r.start()
		r.wantPages("", nil)
	}
}

// TestRowsAreOfOneEpoch: open rows see neither later epochs nor trims, and say if their store is lost.
func TestRowsAreOfOneEpoch(t *testing.T) {
	t.Parallel()
	for _, disk := range []bool{false, true} {
		r := newRig(t, runningSpec, disk)
		r.write(500, 100)
		want := r.want("-v", nil)
		rows, err := r.OpenView(t.Context(), "q", Order{By: "-v"})
		r.check(err)
		var got []json.RawMessage
		for row := range rows.All(context.Background()) {
			if got = append(got, slices.Clone(row)); len(got)%20 == 1 {
				r.write(200, 100)
				r.check(r.trim(log.Offset(len(r.log))))
			}
		}
		r.wantRows("open rows", got, want)
		if rows.Offset != 500 {
			t.Errorf("offset %d, want 500", rows.Offset)
		}
		if disk {
			r.check(r.folder.Delete(storeName))
		}
		if err := rows.Close(); (err != nil) != disk || disk && !fault.Retryable(err) {
			t.Errorf("disk %v: %v", disk, err)
		}
	}
}

// TestConcurrentReaders: while the query writes and is trimmed, each reader gets the rows of the epoch that it names.
func TestConcurrentReaders(t *testing.T) {
	t.Parallel()
	for _, disk := range []bool{false, true} {
		r := newRig(t, changesSpec, disk)
		r.batchBytes, r.planGroups = 2000, 20
		orders := []string{"", "v", "-v"}
		got := make([]map[log.Offset][]json.RawMessage, len(orders))
		var readers sync.WaitGroup
		for i, by := range orders {
			got[i] = map[log.Offset][]json.RawMessage{}
			readers.Go(func() {
				for range 30 {
					rows, err := r.OpenView(t.Context(), "q", Order{By: by})
					if err != nil {
						t.Error(err)
						return
					}
					got[i][rows.Offset] = nil
					for row := range rows.All(context.Background()) {
						got[i][rows.Offset] = append(got[i][rows.Offset], slices.Clone(row))
					}
					if err := rows.Close(); err != nil {
						t.Error(err)
					}
					runtime.Gosched()
				}
			})
		}
		for i := range 30 {
			r.write(100, 30)
			if i%3 == 0 {
				r.check(r.trim(log.Offset(len(r.log) - 50)))
			}
			runtime.Gosched()
		}
		readers.Wait()
		all := r.log
		for i, by := range orders {
			for offset, rows := range got[i] {
				r.log = all[:offset/100*100]
				r.wantRows("by "+by, rows, r.want(by, nil))
			}
		}
	}
}

// TestViewEndsWithItsCaller: a request that runs out of time can be repeated.
func TestViewEndsWithItsCaller(t *testing.T) {
	t.Parallel()
	r := newRig(t, finalSpec, false)
	r.write(10, 2)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := r.View(over, "q", []string{"1"}, nil)
	wantBehind(t, err)
	r.wantKeys(2, nil)
}

// TestViewWithoutRoom: a view that fits neither on the disk nor in memory fails until there is room. What it has on the
// disk is enough to trim its results.
func TestViewWithoutRoom(t *testing.T) {
	t.Parallel()
	r := newRig(t, finalSpec, true)
	r.write(1000, 200)
	r.check(r.warm(t.Context()))
	r.write(1000, 200)
	r.tables.memory = 1000
	r.full.Store(true)
	_, err := r.View(t.Context(), "q", []string{"1"}, nil)
	wantBehind(t, err)
	r.check(r.trim(1500))
	if r.extent(output.Results).First != 1000 {
		t.Errorf("the results begin at %d, want 1000", r.extent(output.Results).First)
	}
	r.full.Store(false)
	r.wantKeys(200, nil)
	r.check(r.folder.Delete(storeName))
	r.wantPages("v", nil)
}

// TestTablesAreBounded: indexes, rows of closed windows, tables of windows and unused tables all go.
func TestTablesAreBounded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const groups = 10
	r := newRig(t, changesSpec, true)
	for i := range maxWindows + 10 {
		r.write(100, groups)
		r.watermark += windowMs
		_, err := r.ViewInOrder(t.Context(), "q", Order{By: fmt.Sprint("v.", i), Limit: 1})
		r.check(err)
		r.wantPages("", new(int64(i*windowMs)))
		r.now = r.now.Add(time.Millisecond)
	}
	r.check(r.warm(t.Context()))
	if n := r.entries(windowSpace); n > 6*groups || r.entries(firstIndexSpace+maxIndexes) > 0 {
		t.Errorf("%d rows of windows, or too many indexes", n)
	}
	if n := r.entries(headerSpace); n != 1+maxWindows {
		t.Errorf("%d tables", n)
	}
	r.now = r.now.Add(2 * unusedFor)
	r.write(1, groups)
	r.check(r.warm(t.Context()))
	if r.entries(headerSpace) != 1 || r.entries(firstIndexSpace) > 0 {
		t.Error("unused tables or indexes are kept")
	}
	if !r.Forget(t.Context(), "1") || r.entries(latestSpace) > 0 {
		t.Error("the rows of a deleted query are kept")
	}
	r.config.Folder, r.tables.memory = nil, 30_000
	for i := range 40 {
		r.wantPages("v", new(int64(i*windowMs)))
	}
	if len(r.tables.all) > 20 {
		t.Errorf("%d tables in memory", len(r.tables.all))
	}
}

// TestWindowsAreFoundByZones: a request for a window reads only its part of the logs, which may be the copy.
func TestWindowsAreFoundByZones(t *testing.T) {
	t.Parallel()
	r := newRig(t, finalSpec, false)
	r.write(3000, 3000)
	for range 12 {
		r.watermark += 10 * windowMs
		r.write(1<<zoneBits, 5)
	}
	r.check(r.trim(1 << (zoneBits + 1)))
	window := &r.log[len(r.log)/2].start
	if n := r.reads(func() { r.wantKeys(1, window); r.wantPages("v", window) }); n > int64(len(r.log)) {
		t.Errorf("%d records were read", n)
	}
	at := slices.IndexFunc(r.want("", nil), func(at int) bool { return at < 3000 })
	old := r.log[r.want("", nil)[at]]
	page, err := r.ViewInOrder(t.Context(), "q", Order{Limit: 1, WindowStart: &old.start})
	if err != nil || len(page.Rows) != 1 {
		t.Errorf("a trimmed window has %s, %v", page.Rows, err)
	}
}

// TestWarmingYieldsToABacklog: but not to that of a job which has stopped.
func TestWarmingYieldsToABacklog(t *testing.T) {
	t.Parallel()
	r := newRig(t, runningSpec, true)
	r.write(manyRecords+1, 10)
	var block log.Block
	for range manyRecords + 1 {
		block.Add(nil, []byte("1"))
	}
	r.check(output.Open(t.Context(), r.Bus, "in", fakebus.DataShard))
	saved := checkpoint.Checkpoint{MeasuredMs: r.now.UnixMilli(), Sources: []checkpoint.SourceProgress{
		{Partitions: []checkpoint.PartitionProgress{{}}},
	}}
	r.commit(bus.Txn{
		Shard: fakebus.DataShard, Appends: []bus.Append{{Topic: "in", Block: block}},
		Puts: []bus.Doc{{Key: checkpoint.Key("1"), Value: bus.EncodeDoc(saved)}},
	})
	for _, works := range []bool{false, true} {
		if n := r.reads(func() { r.check(r.warm(t.Context())) }); (n > 0) != works {
			t.Errorf("%d records were read", n)
		}
		r.now = r.now.Add(afterFailure)
	}
}

// TestPlaces: keys are in the order of the values and then of the groups, also if one value's key begins with that of
// another, and the text of a place is the one that releases have given to clients.
func TestPlaces(t *testing.T) {
	t.Parallel()
	key := func(v codecs.Value) string { return string(shortValue(codecs.AppendKey(nil, v))) }
	values := []string{
		key(codecs.BoolValue(true)), key(codecs.IntValue(1)), key(codecs.Value{Kind: codecs.Decimal, Str: "1.00000000000000000000001"}),
		key(codecs.StringValue("a")), key(codecs.StringValue("a\x00")), key(codecs.StringValue(strings.Repeat("b", 2000))),
	}
	long := string(shortGroup(codecs.AppendKey(nil, codecs.StringValue(strings.Repeat("g", 2000)))))
	for _, descending := range []bool{false, true} {
		var keys []string
		for _, by := range append(slices.Clone(values), null) {
			for _, group := range []string{"", null, long} {
				k := appendPlace(nil, []byte(by), []byte(group), descending)
				p := placeOf(k, []byte(group), descending)
				if parsed, err := parsePlace(p.String()); p != (place{by, group}) || parsed != p || err != nil {
					t.Errorf("%q, %q is read as %q and %q, %v", by, group, p, parsed, err)
				}
				keys = append(keys, string(k))
			}
		}
		if !slices.IsSorted(keys) {
			t.Errorf("descending %v: the keys are not sorted", descending)
		}
		slices.Reverse(values)
	}
	if got := (place{key(codecs.IntValue(7)), key(codecs.StringValue("c"))}).String(); got != "BMAcAAAAAAAABWMAAQ" {
		t.Errorf("got %s", got)
	}
}
