package view

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/querytest/fakebus"
	"leat/queries/relation"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

const (
	windowMs    = 10
	groupsSpec  = `{"name":"q","source":{"topic":"in"},"group_by":["k"],"aggregate":{"v":"sum(v)"},`
	runningSpec = groupsSpec + `"having":"v > 1","emit":"changes","max_state_bytes":1000000}`
	finalSpec   = groupsSpec + `"window":{"tumbling":10}}`
	changesSpec = groupsSpec + `"window":{"tumbling":10},"having":"v > 1","emit":"changes"}`
)

// rig has the views of a node, and a model of the one query: all records that its result log has ever had.
type rig struct {
	testing.TB
	*fakebus.Bus
	*Views
	random *rand.Rand
	query  *catalogue.Query
	folder localstore.Folder
	full   atomic.Bool // the disk
	now    time.Time
	read   atomic.Int64 // number of records that views have read

	log       []modelRow
	whole     *log.Offset // the end of the last round; nil if the query has no rounds
	watermark int64
	dropped   int // the rows before this offset have left the view
}

type modelRow struct {
	group, value int
	start        int64
	withdrawn    bool
}

// text returns the row at an offset. Some rows have no value.
func (r modelRow) text(at int) string {
	if r.value%7 == 0 {
		return fmt.Sprintf(`{"k":%d,"at":%d}`, r.group, at)
	}
	return fmt.Sprintf(`{"k":%d,"at":%d,"v":%d}`, r.group, at, r.value)
}

// newRig returns a node whose views are all on disk, or all in memory.
func newRig(t testing.TB, spec string, disk bool) *rig {
	t.Helper()
	r := &rig{TB: t, Bus: fakebus.New(), random: testenv.Rand(t), now: time.UnixMilli(1e12)}
	e := catalogue.Entry{Name: "q", Version: catalogue.Version{ID: "1", Shard: fakebus.DataShard, Spec: []byte(spec)}}
	r.query = catalogue.Parse(e, nil)
	r.check(r.query.Unreadable)
	txn := bus.Txn{Shard: bus.MetaShard}
	r.check(catalogue.Put(&txn, e))
	r.commit(txn)
	r.check(output.Open(t.Context(), r.Bus, output.Results.Topic("1"), fakebus.DataShard))
	if disk {
		r.folder = localstore.NewFolder(localstore.Config{MemoryBytes: 16 << 20, Admit: func(int) error {
			if r.full.Load() {
				return fault.New(fault.DiskFull, "disk_full", "the disk is full")
			}
			return nil
		}})
	}
	r.start()
	t.Cleanup(func() { r.tables.close() })
	return r
}

// start begins a new process. The store loses what has not been flushed.
func (r *rig) start() {
	if r.Views != nil {
		r.tables.close()
	}
	r.Views = New(Config{
		Node: supervisor.Node{Clock: r}, Catalogue: catalogue.New(r, r, nil, nil, nil), Topics: r, Docs: r, Folder: r.folder,
	})
	r.largeBytes = 0
}

func (r *rig) Now() time.Time                       { return r.now }
func (r *rig) After(time.Duration) <-chan time.Time { return nil }

func (r *rig) Read(topic string, p int32, from log.Offset, most int, buf []byte) (log.Frames, error) {
	frames, err := r.Bus.Read(topic, p, from, most, buf)
	if most > 1 && err == nil {
		r.read.Add(int64(frames.Next() - from))
	}
	return frames, err
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) commit(txn bus.Txn) {
	r.Helper()
	_, err := r.Transact(r.Context(), txn)
	r.check(err)
}

// write commits an epoch with rows of random groups. Only rows of open windows change.
func (r *rig) write(rows, groups int) {
	r.Helper()
	var block log.Block
	for range rows {
		row := modelRow{group: r.random.IntN(groups), value: r.random.IntN(30) - 10}
		key, start := []byte{0}, codecs.NullValue()
		if row.withdrawn = r.query.Parsed.Rows.Changes == relation.Retract && r.random.IntN(3) == 0; row.withdrawn {
			key = append(key, operators.WithdrawnKey)
		}
		if !r.query.Parsed.Running() {
			row.start = (r.watermark/windowMs + r.random.Int64N(3)) * windowMs
			start = codecs.IntValue(row.start)
		}
		key = codecs.AppendKey(codecs.AppendKey(key, start), codecs.IntValue(int64(row.group)))
		block.Add(key, []byte(row.text(len(r.log))))
		r.log = append(r.log, row)
	}
	r.watermark += r.random.Int64N(8)
	r.SetTime(r.now.UnixMilli() + int64(len(r.log)))
	r.checkpoint(bus.Append{Topic: output.Results.Topic("1"), Block: block})
}

func (r *rig) checkpoint(with ...bus.Append) {
	r.Helper()
	saved := bus.EncodeDoc(checkpoint.Checkpoint{Advanced: &r.watermark, Whole: r.whole})
	r.commit(bus.Txn{Shard: fakebus.DataShard, Appends: with, Puts: []bus.Doc{{Key: checkpoint.Key("1"), Value: saved}}})
}

// endRound ends a round with the rows so far.
func (r *rig) endRound() {
	r.whole = new(log.Offset(len(r.log)))
	r.checkpoint()
}

func (r *rig) extent(of output.Log) bus.Partition {
	p, _ := r.Partition(of.Topic("1"), 0) // the copy may not exist
	return p
}

func (r *rig) trim(before log.Offset) error {
	return r.Views.Trim(r.Context(), r.query, r.extent(output.Results), before, TrimOptions{Overdue: true})
}

// want returns the offsets of the rows that the view has, in an order.
func (r *rig) want(by string, window *int64) (list []int) {
	seen, found := map[modelRow]bool{}, map[int]bool{}
	for at, row := range slices.Backward(r.log[:*cmp.Or(r.whole, new(log.Offset(len(r.log))))]) {
		place := modelRow{group: row.group, start: row.start}
		if at < r.dropped || found[row.group] || seen[place] || window != nil && row.start != *window {
			continue
		}
		seen[place] = true
		if !row.withdrawn {
			list, found[row.group] = append(list, at), true
		}
	}
	rank := func(row modelRow) int {
		switch {
		case by == "-k":
			return -row.group
		case by == "" || by == "k" || row.value%7 == 0:
			return 1000
		case by == "-v":
			return -row.value
		}
		return row.value
	}
	slices.SortFunc(list, func(a, b int) int {
		return cmp.Or(rank(r.log[a])-rank(r.log[b]), r.log[a].group-r.log[b].group)
	})
	return list
}

func (r *rig) wantRows(what string, got []json.RawMessage, want []int) {
	r.Helper()
	if !slices.EqualFunc(got, want, func(row json.RawMessage, at int) bool { return string(row) == r.log[at].text(at) }) {
		r.Fatalf("%s after %d records: got %s, want the rows at %v", what, len(r.log), got, want)
	}
}

// wantPages reads all pages of an order.
func (r *rig) wantPages(by string, window *int64) {
	r.Helper()
	var got []json.RawMessage
	for order := (Order{By: by, Limit: 1 + r.random.IntN(40), WindowStart: window}); ; {
		page, err := r.ViewInOrder(r.Context(), "q", order)
		r.check(err)
		got, order.After = append(got, page.Rows...), page.Next
		if page.Next == "" {
			break
		}
	}
	r.wantRows("by "+by, got, r.want(by, window))
}

// wantKeys reads the rows of the first groups by key.
func (r *rig) wantKeys(groups int, window *int64) {
	r.Helper()
	var got []json.RawMessage
	for group := range groups {
		row, err := r.View(r.Context(), "q", []string{strconv.Itoa(group)}, window)
		if fault.KindOf(err) != fault.NotFound {
			r.check(err)
			got = append(got, row)
		}
	}
	r.wantRows("by key", got, slices.DeleteFunc(r.want("", window), func(at int) bool { return r.log[at].group >= groups }))
}

// keptWindow returns a random window of which no row has been trimmed, or nil.
func (r *rig) keptWindow() *int64 {
	start := r.log[len(r.log)-1-r.random.IntN(len(r.log))/3].start
	first := slices.IndexFunc(r.log, func(row modelRow) bool { return row.start == start })
	if r.query.Parsed.Running() || log.Offset(first) < r.extent(output.Results).First {
		return nil
	}
	return &start
}

// TestViewsMatchTheModel: keys and pages have the latest rows, whatever is trimmed, restarted, deleted or refused. If
// the query has rounds, those are the rows of the last whole one.
func TestViewsMatchTheModel(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, spec := range map[string]string{
		"running": runningSpec, "final": finalSpec, "changes": changesSpec,
		"running in rounds": runningSpec, "changes in rounds": changesSpec,
	} {
		for _, disk := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, disk %v", name, disk), func(t *testing.T) {
				t.Parallel()
				const groups = 30
				r := newRig(t, spec, disk)
				if strings.HasSuffix(name, "rounds") {
					r.endRound()
				}
				for range 70 {
					r.write(1+r.random.IntN(150), groups)
					if r.whole != nil && r.random.IntN(3) == 0 {
						r.endRound()
					}
					r.disturb()
					if r.random.IntN(3) == 0 {
						continue
					}
					for _, window := range []*int64{r.keptWindow(), nil} {
						r.wantPages([]string{"", "v", "-v", "k", "-k"}[r.random.IntN(5)], window)
						r.wantKeys(groups/2, window)
					}
				}
				if p := r.extent(output.View); r.extent(output.Results).First == 0 || p.Next-p.First > 6*groups && r.whole == nil {
					t.Errorf("the copy of %d groups has the rows from %d to %d", groups, p.First, p.Next)
				}
			})
		}
	}
}

// disturb does what may happen between two requests.
func (r *rig) disturb() {
	r.full.Store(false)
	p := r.extent(output.Results)
	before := p.First + log.Offset(r.random.IntN(int(p.Next-p.First)+1))
	switch r.random.IntN(12) {
	case 0, 1:
		r.check(r.trim(before))
	case 2, 3: // another node trims
		own := r.Views
		r.Views = New(Config{Node: own.config.Node, Topics: r, Docs: r})
		r.check(r.trim(before))
		r.Views = own
	case 4:
		r.check(r.warm(r.Context()))
		r.start()
	case 5:
		r.start()
	case 6:
		if r.folder != nil {
			r.check(r.folder.Delete(storeName))
		}
	case 7:
		r.full.Store(true)
	case 8: // a request gives up after a few batches
		l, batches := r.logsOf(r.query), r.random.IntN(4)
		r.check(l.load())
		l.disk = r.folder != nil
		rows, err := r.open(r.Context(), l, request{yields: func(log.Offset) bool { batches--; return batches < 0 }})
		if err == nil {
			r.check(rows.Close())
		}
	}
	r.batchBytes, r.planGroups = 1000<<r.random.IntN(6), 1<<r.random.IntN(10)
	r.runBytes = 2 * r.batchBytes
}
