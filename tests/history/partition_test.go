package history

import (
	"strings"
	"testing"
	"time"
)

// ledger is an honest history of a partition: 40 records, one by one and read
// after each, a batch, a key tried three times, a trim.
func ledger() (*Partition, *int64) {
	p := NewPartition("t", 0)
	now := new(int64)
	span := func() (int64, int64) { *now += 10; return *now - 10, *now - 5 }
	for id := range uint64(40) {
		call, ret := span()
		p.send([]uint64{id}, false)
		p.appended(appended{call: call, ret: ret, ids: []uint64{id}, stored: stored{at: int64(id)}})
		readLedger(p, now, int64(id), id)
	}
	call, ret := span()
	p.send([]uint64{50, 51, 52}, true)
	p.appended(appended{call: call, ret: ret, ids: []uint64{50, 51, 52}, key: "k", outcome: Unknown})
	call, ret = span()
	p.appended(appended{call: call, ret: ret, ids: []uint64{50, 51, 52}, key: "k", stored: stored{at: 40, duplicate: true}})
	call, ret = span()
	p.send([]uint64{60}, false)
	p.appended(appended{call: call, ret: ret, ids: []uint64{60}, outcome: Unknown}) // it never happened
	call, ret = span()
	p.trimmed(trimmed{call: call, ret: ret, before: 10, deleted: 10})
	readLedger(p, now, 10, 10, 11, 12)
	return p, now
}

// readLedger notes a read of records that lie one after the other up to the end.
func readLedger(p *Partition, now *int64, from int64, ids ...uint64) {
	*now += 10
	got := page{ids: ids, next: from + int64(len(ids)), truncated: len(ids) > 1}
	for i := range ids {
		got.offsets = append(got.offsets, from+int64(i))
	}
	p.consumed(consumed{call: *now - 10, ret: *now - 5, from: from, limit: 100, page: got})
}

// TestPartitionCheckSees: a check that never failed proves nothing.
func TestPartitionCheckSees(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tamper func(p *Partition, now *int64)
		first  int64
		next   int64
		want   string
	}{
		"nothing wrong":   {func(*Partition, *int64) {}, 10, 43, ""},
		"lost at the end": {func(*Partition, *int64) {}, 10, 42, "and it ends at 42"},
		"all lost":        {func(*Partition, *int64) {}, 10, 20, "and it ends at 20"},
		"lost inside":     {func(p *Partition, _ *int64) { delete(p.at, 20) }, 10, 43, "nothing is at offset 20"},
		"replaced":        {func(p *Partition, now *int64) { readLedger(p, now, 20, 21) }, 10, 43, "offset 20 holds record 20 and then record 21"},
		"doubled":         {func(p *Partition, now *int64) { readLedger(p, now, 43, 50) }, 10, 44, "lies at offset 40 and at offset 43"},
		"invented":        {func(p *Partition, now *int64) { readLedger(p, now, 43, 99) }, 10, 44, "never sent"},
		"twice acknowledged": {func(p *Partition, now *int64) {
			p.appended(appended{call: *now, ret: *now + 5, ids: []uint64{50, 51, 52}, key: "k", stored: stored{at: 43}})
		}, 10, 46, "lies at offset 40 and at offset 43"},
		"key taken for new": {func(p *Partition, now *int64) {
			p.appended(appended{call: *now, ret: *now + 5, ids: []uint64{50, 51, 52}, key: "k", stored: stored{at: 40}})
		}, 10, 43, "the end of the log: no order"},
		"out of order": {func(p *Partition, _ *int64) {
			a, b := &p.appends[3], &p.appends[30]
			a.call, a.ret, b.call, b.ret = b.call, b.ret, a.call, a.ret
		}, 10, 43, "the end of the log: no order"},
		"stale read": {func(p *Partition, now *int64) {
			p.consumed(consumed{call: *now, ret: *now + 5, from: 42, limit: 100, page: page{next: 42}})
		}, 10, 43, "the end of the log: no order"},
		"another time": {func(p *Partition, _ *int64) {
			p.sawTime(3, 7)
			p.sawTime(3, 8)
		}, 10, 43, "has the times 7 and 8"},
		"expired early": {func(p *Partition, _ *int64) { p.keeps(10, time.Hour) }, 10, 43, "gone too early"},
		"a follower is behind": {func(p *Partition, now *int64) {
			p.consumed(consumed{call: *now, ret: *now + 5, from: 42, limit: 100, page: page{next: 42}, stale: true})
		}, 10, 43, ""},
		"a follower is ahead": {func(p *Partition, _ *int64) {
			p.reads[5].call, p.reads[5].ret, p.reads[5].stale = 1, 2, true
		}, 10, 43, "the end of the log: no order"},
		"rejected and stored": {func(p *Partition, _ *int64) { p.appends[3].outcome = Rejected }, 10, 43, "the end of the log: no order"},
		"stale page":          {func(p *Partition, _ *int64) { p.reads[len(p.reads)-1].page.truncated = false }, 10, 43, "the end of the log: no order"},
		"read ahead":          {func(p *Partition, _ *int64) { p.reads[5].call, p.reads[5].ret = 1, 2 }, 10, 43, "the end of the log: no order"},
		"gap in a read": {func(p *Partition, now *int64) {
			p.consumed(consumed{call: *now, ret: *now + 5, from: 20, limit: 100, page: page{ids: []uint64{20, 22}, offsets: []int64{20, 22}, next: 23, truncated: true}})
		}, 10, 43, "answers 2 records and skipped 0"},
		"trimmed too much":        {func(*Partition, *int64) {}, 11, 43, "the beginning of the log: no order"},
		"trimmed comes back":      {func(*Partition, *int64) {}, 9, 43, "the beginning of the log: no order"},
		"read of what is trimmed": {func(p *Partition, now *int64) { readLedger(p, now, 5, 5, 6) }, 10, 43, "the beginning of the log: no order"},
		"miscounted trim":         {func(p *Partition, _ *int64) { p.trims[0].deleted = 9 }, 10, 43, "the beginning of the log: no order"},
		"back in a life":          {func(p *Partition, _ *int64) { p.first = 12 }, 10, 43, "back to"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, now := ledger()
			c.tamper(p, now)
			*now += 100
			expect(t, p.settle(c.first, c.next, *now), c.want)
		})
	}
}

func expect(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Errorf("the check says %v, not %q", err, want)
	}
}

// TestUnansweredAppends: an append without an answer may have happened, at any
// time, but not twice, and not before it was asked for.
func TestUnansweredAppends(t *testing.T) {
	t.Parallel()
	p, now := ledger()
	*now += 10
	p.send([]uint64{61}, false)
	p.appended(appended{call: *now, ret: *now + 1, ids: []uint64{61}, outcome: Unknown})
	readLedger(p, now, 43, 61)
	expect(t, p.settle(10, 44, *now+10), "")
	// In the next life it is not there a second time, and what was missing stays so.
	readLedger(p, now, 44)
	expect(t, p.settle(10, 44, *now+20), "")
	p.send([]uint64{62}, false)
	readLedger(p, now, 44, 62)
	p.appended(appended{call: *now, ret: *now + 1, ids: []uint64{62}, outcome: Unknown})
	expect(t, p.settle(10, 45, *now+30), "the end of the log: no order")
}

// TestTally: what a summary counts is what the checks find.
func TestTally(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		tamper func(p *Partition, now *int64)
		next   int64
		want   Tally
	}{
		"nothing wrong": {func(*Partition, *int64) {}, 43, Tally{Operations: 85, Acknowledged: 43}},
		"lost":          {func(*Partition, *int64) {}, 41, Tally{Acknowledged: 43, Lost: 2}},
		"replaced":      {func(p *Partition, now *int64) { readLedger(p, now, 20, 21) }, 43, Tally{Acknowledged: 43, Lost: 1, Doubled: 1}},
		"doubled":       {func(p *Partition, now *int64) { readLedger(p, now, 43, 50) }, 44, Tally{Acknowledged: 43, Doubled: 1}},
	} {
		p, now := ledger()
		c.tamper(p, now)
		if err := p.settle(10, c.next, *now+100); (err == nil) != (name == "nothing wrong") || p.tally != c.want {
			t.Errorf("%s: %+v, want %+v; %v", name, p.tally, c.want, err)
		}
	}
}
