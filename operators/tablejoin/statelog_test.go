package tablejoin

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/testenv"
	"leat/operators/internal/entry"
)

// commit03 replaces r.log by the entries that release 0.3 had for the state of the join.
func (r *rig) commit03() {
	j := r.j
	j.Flush()
	r.store.ForgetChanges()
	clear(r.log)
	var c change
	if j.at.begun {
		c = j.queue.changes[0].change()
	}
	var next uint64
	put := func(side int, key []byte, e stored) {
		cells, _ := j.sides[side].cellsOf(key, &e, &j.arena)
		for i := uint64(0); cells != nil && i < e.copies; i++ {
			r.log[string(append(sequenceKey(rowEntry, next), byte(side)))] = append(entry.AppendSized(nil, key), cells...)
			next++
		}
	}
	for side := range j.sides {
		for e := range j.sides[side].rows.Changes(true) {
			if isPartner := j.at.begun && side != c.side && bytes.Equal(e.Key, c.key); !isPartner {
				put(side, e.Key, readStored(e.Member, e.Value))
			}
		}
	}
	r.encodePending03()
	if !j.at.begun {
		return
	}
	// The partners of the first change are numbered in the order in which it passes them.
	others, numbers := &j.sides[1-c.side], map[string]uint64{}
	others.rows.scan(c.key, nil, func(e stored) bool {
		passed := bytes.Compare(e.member, j.at.from) < 0
		if passed {
			put(1-c.side, c.key, e)
		}
		return passed
	})
	for p, more := (page{next: j.at.from}), true; more; more = p.next != nil {
		others.read(&p, c.key, p.next, j.limits.page)
		for _, e := range p.entries {
			numbers[string(e.member)] = next
			put(1-c.side, c.key, e)
		}
	}
	if e := j.partner(&c); e != nil {
		next = numbers[string(e.member)] + j.at.copy
	}
	r.log[string(binary.BigEndian.AppendUint64([]byte{progressEntry, 1}, next))] = []byte{}
}

// encodePending03 adds the joined rows to r.log, and the changes without the ids of their rows.
func (r *rig) encodePending03() {
	for e := range r.j.pending.Changes(true) {
		switch e.Key[0] {
		case joinedEntry:
			r.log[string(e.Key)] = bytes.Clone(e.Value)
		case changeEntry:
			c, _ := readChange(e.Value)
			value := []byte{byte(c.side)}
			for _, data := range [...][]byte{c.old, c.new} {
				if data != nil {
					_, data = keyed.Cut(data)
				}
				value = entry.AppendSized(value, data)
			}
			r.log[string(e.Key)] = value
		}
	}
}

// TestContinuesFromTheStateLog: the join goes on from its state in the format of release 0.3, wherever it has stopped.
// At some point it moves its state to the keyed log.
func TestContinuesFromTheStateLog(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 80) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 2))
			r := randomRig(t, random)
			pauses := random.IntN(400)
			changeAtRandom(r, random, func() {
				switch pauses--; {
				case pauses > 0 && random.IntN(2) == 0:
					r.commit03()
					if random.IntN(10) == 0 {
						r.restore03()
					}
				case pauses == 0:
					r.j.Flush()
					r.store.Snapshot(&r.disk, true)
				case pauses < 0 && len(r.log) > 0 && r.disk.Len() > 0 && random.IntN(10) == 0:
					r.restart(true)
				}
			})
		})
	}
}

// TestPassedPartnersStayPassed: in the middle of a change, the partners whose counts of matches it has changed are
// before the progress.
func TestPassedPartnersStayPassed(t *testing.T) {
	t.Parallel()
	r := newRig(t, configOf(true, false, nil), limits{batch: 1, page: 2, few: 1}, [2]bool{})
	r.feed(0, given{id: 1, value: 1}, given{id: 2, value: 2}, given{id: 3, value: 3}, given{id: 4, value: 4})
	r.feed(1, given{id: 1})
	r.drain()
	r.feed(1, given{id: 2, value: 5})
	for range 3 {
		r.step(1)
		r.commit03()
	}
	r.restore03()
	r.drain()
	r.verify()
}

// TestRestoredRowsAreKeptOnce: on a side that is joined by the key of its table, rows of release 0.3 are read from the
// table too. That includes the new row of a change that is half joined.
func TestRestoredRowsAreKeptOnce(t *testing.T) {
	t.Parallel()
	c := configOf(false, false, nil)
	c.Keys[1][0] = 0
	r, wide := newRig(t, c, limits{batch: 1, page: 2, copied: 32}, [2]bool{}), strings.Repeat("w", 1000)
	r.feed(0, given{id: 1}, given{id: 2})
	r.feed(1, given{value: 1, note: wide})
	r.drain()
	r.feed(1, given{value: 2, note: wide})
	r.step(2)
	r.commit03()
	r.restore03()
	r.feed(0, given{id: 3})
	r.drain()
	r.verify()
	if bytes := r.store.Usage().Bytes; bytes > 500 {
		t.Errorf("the join has %d bytes", bytes)
	}
}

// halfJoined returns a full join that has stopped in the middle of a change with six partners, of which some are equal.
// Further changes are in its queue, and some joined rows have not been emitted.
func halfJoined(t *testing.T) *rig {
	l := usualLimits()
	l.batch = 4
	r, wide := newRig(t, configOf(true, true, nil), l, [2]bool{}), strings.Repeat("w", 30)
	r.feed(0, given{6, 1, 1, ""}, given{5, 1, 2, wide}, given{4, 1, 1, ""}, given{3, 1, 2, wide}, given{2, 1, 3, ""},
		given{1, 1, 4, ""}, given{7, 2, 5, ""})
	r.drain()
	r.feed(1, given{1, 1, 7, "right"})
	r.feed(0, given{5, 2, 2, wide}, given{id: 6, value: -1})
	r.step(2)
	return r
}

// TestStateOfRelease03: testdata/release03.txt has the entries that release 0.3 wrote in the situation of halfJoined.
// commit03 makes the same ones, apart from the numbers in their keys, and the join goes on from them.
func TestStateOfRelease03(t *testing.T) {
	t.Parallel()
	file, err := os.Open("testdata/release03.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	golden := map[string][]byte{}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var key, value string
		if _, err := fmt.Sscanf(lines.Text(), "%q %q", &key, &value); err != nil {
			t.Fatal(err)
		}
		golden[key] = []byte(value)
	}
	r := halfJoined(t)
	r.commit03()
	if got, want := meaningOf(r.log), meaningOf(golden); !slices.Equal(got, want) {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}
	r.log = golden
	r.restore03()
	r.feed(0, given{3, 1, 6, ""}, given{id: 4, value: -1})
	r.feed(1, given{1, 1, 8, "right"}, given{2, 2, 9, ""})
	r.drain()
	r.verify()
}

// meaningOf lists the changes and the joined rows in order, and the rows that have the join key 1 on either side of
// the progress.
func meaningOf(log map[string][]byte) (list []string) {
	var joined uint64
	var rows []string
	for _, key := range slices.Sorted(maps.Keys(log)) {
		switch key[0] {
		case progressEntry:
			joined = binary.BigEndian.Uint64([]byte(key[2:]))
		case rowEntry:
			joinKey, _ := keyed.Cut(log[key])
			passed := key[9] == 0 && string(joinKey) == idOf(1) && binary.BigEndian.Uint64([]byte(key[1:])) < joined
			rows = append(rows, fmt.Sprintf("side %d, passed %v: %s", key[9], passed, log[key]))
		default:
			list = append(list, key[:1]+string(log[key]))
		}
	}
	slices.Sort(rows)
	return append(list, rows...)
}

// FuzzRestore: a damaged entry is refused, and any other can be used.
func FuzzRestore(f *testing.F) {
	f.Add([]byte{rowEntry, 0, 0, 0, 0, 0, 0, 0, 1, 1}, []byte{0, 0, 0}, false)
	f.Add([]byte{changeEntry, 0, 0, 0, 0, 0, 0, 0, 1}, []byte{1, 0, 3, 0, 0, 0}, false)
	f.Add([]byte{progressEntry, 1, 0, 0, 0, 0, 0, 0, 0, 1}, []byte{}, false)
	f.Add([]byte{joinedEntry, 0, 0, 0, 0, 0, 0, 0, 1}, []byte{0, 0, 0, 0, 0}, false)
	f.Fuzz(func(t *testing.T, key, value []byte, deleted bool) {
		r := newRig(t, configOf(true, true, nil), usualLimits(), [2]bool{})
		if r.j.Restore(dataflow.StateEntry{Key: key, Value: value, Deleted: deleted}) == nil {
			r.check(r.j.Open())
			r.step(0)
			r.commit03()
		}
	})
}
