package aggregates

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/internal/headroom"
	"leat/internal/testenv"
)

// similarValue returns values of all kinds, many of which are equal numbers in different forms.
func similarValue(r *rand.Rand) codecs.Value {
	n := int64(1)<<r.IntN(64) + r.Int64N(5) - 2
	if r.IntN(2) == 0 {
		n = -n
	}
	switch r.IntN(8) {
	case 0:
		return codecs.FloatValue(float64(n))
	case 1:
		return decimalOf(fmt.Sprint(n, ".00"))
	case 2:
		return codecs.StringValue(strings.Repeat("\x00a", r.IntN(200)))
	case 3:
		return codecstest.RandomValue(r)
	case 4:
		return codecs.IntValue(r.Int64N(3000))
	}
	return codecs.IntValue(n)
}

// TestUniquesAreCanonicalKeys: two values are the same exactly if their keys are, with either kind of table.
func TestUniquesAreCanonicalKeys(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	for _, wide := range []bool{false, true} {
		u, known := &uniques{}, map[string]bool{}
		var buffer, other []byte
		for range 20_000 {
			if wide && !u.isWide() && u.table != nil {
				u.large = &largeUniques{wide: []uint64{}}
				u.index()
			}
			v := similarValue(r)
			key, x := codecs.AppendKey(nil, v), uniqueOf(v, &buffer)
			if size := u.add(x); (size == 0) != known[string(key)] {
				t.Fatalf("%v adds %d bytes, but known is %v", v, size, known[string(key)])
			}
			at, found := u.find(x)
			if listed, _ := u.at(at); !found || !bytes.Equal(listed.canonical(&other), key) {
				t.Fatalf("%v is not found, or with the key %x", v, listed.canonical(&other))
			}
			known[string(key)] = true
		}
		if int(u.n) != len(known) || wide != (u.table == nil) {
			t.Errorf("wide %v: %d values in %d narrow places, want %d", wide, u.n, len(u.table), len(known))
		}
	}
}

// TestUniquesArePaged: a long list has no large array, and its values are found, cloned and written across pages.
func TestUniquesArePaged(t *testing.T) {
	t.Parallel()
	const values, huge = 600, 301
	var buffer []byte
	value := func(i int) unique {
		if i%2 == 0 {
			return uniqueOf(codecs.IntValue(int64(i)), &buffer)
		}
		length := 60_000
		if i == huge {
			length = 2 * listPageBytes
		}
		return uniqueOf(codecs.StringValue(strconv.Itoa(i)+strings.Repeat("x", length)), &buffer)
	}
	u := &uniques{}
	for i := range values {
		u.add(value(i))
		if at, _ := u.find(value(0)); i < huge && cap(u.from(at)) >= headroom.Step {
			t.Fatalf("%d values are in an array of %d bytes", i+1, cap(u.from(at)))
		}
	}
	var pieces []byte
	for len(pieces) < u.size() {
		pieces = append(pieces, u.piece(len(pieces))...)
	}
	if !bytes.Equal(pieces, u.appendList(nil)) {
		t.Error("the pieces differ from the list")
	}
	for name, u := range map[string]*uniques{"original": u, "clone": u.clone()} {
		next := 0
		for i := range values {
			if at, found := u.find(value(i)); !found || at != next {
				t.Fatalf("%s: value %d is at %d (found: %v), want %d", name, i, at, found, next)
			}
			next += len(u.listedAt(next))
		}
		if added := u.add(value(values + 1)); u.size() != next+added || u.n != values+1 {
			t.Errorf("%s: %d values in %d bytes, want %d in %d", name, u.n, u.size(), values+1, next+added)
		}
	}
}

func compileDistinct(t *testing.T, n int) (*List, *Groups) {
	t.Helper()
	var specs []Spec
	for range n {
		specs = append(specs, callOf("count_distinct", 0))
	}
	list, err := Compile(specs)
	if err != nil {
		t.Fatal(err)
	}
	p := list.NewGroups()
	p.Find(1, []byte("k"))
	return list, p
}

// TestUniquesAreRestored: snapshots and rewrites restore the values and their memory, also when the log changes from the
// form of release 0.3 to lists.
func TestUniquesAreRestored(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	for _, most := range []int{3, 30, 2500} {
		for _, upgrade := range []int{0, 4, 99} {
			list, p := compileDistinct(t, 2)
			log, known := groupLog{list: list}, [2]map[string]bool{{}, {}}
			for round := range 8 {
				for range r.IntN(most) {
					in := Operands{{v: similarValue(r)}, {v: codecs.IntValue(r.Int64N(int64(9 * most)))}}
					for i := range in {
						if in[i].v.Kind > codecs.Null {
							known[i][string(codecs.AppendKey(nil, in[i].v))] = true
						}
					}
					list.Add(p, 0, in)
				}
				if round < upgrade {
					log.putTallies(known)
					p = log.restore(t)
				} else {
					log.snapshot(p, false)
					if r.IntN(3) == 0 {
						log.rewrite(p)
					}
				}
				restored := log.restore(t)
				for i := range known {
					v, _ := list.Result(i, []Partial{restored.Partial(0, 0)})
					if v.Int() != int64(len(known[i])) || restored.Bytes() != p.Bytes() {
						t.Fatalf("%d values in %d bytes, want %d in %d", v.Int(), restored.Bytes(), len(known[i]), p.Bytes())
					}
				}
				if r.IntN(2) == 0 {
					p = restored
				}
			}
		}
	}
}

// putTallies replaces the log by one of release 0.3 with the given keys in its bags. Large bags are apart.
func (s *groupLog) putTallies(bags [2]map[string]bool) {
	s.group, s.names, s.values = nil, nil, map[string][]byte{}
	for bag, keys := range bags {
		apart := len(keys) > 100
		if apart {
			s.group = append(s.group, bagApart)
		} else {
			s.group = binary.AppendUvarint(append(s.group, bagWhole), uint64(len(keys)))
		}
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			if apart {
				name := string([]byte{0, byte(bag)}) + key
				s.names, s.values[name] = append(s.names, name), []byte{1}
			} else {
				s.group = append(appendSized(s.group, []byte(key)), 1)
			}
		}
	}
}

// rewrite replaces the values in the log by those of a rewrite, which is interrupted after each entry.
func (s *groupLog) rewrite(p *Groups) {
	s.names, s.values = nil, map[string][]byte{}
	var at Position
	for done := false; !done; {
		before := len(s.names)
		done = s.list.RewriteValues(p, 0, &at, func(name, value []byte) bool {
			if len(s.names) > before {
				return false
			}
			s.names, s.values[string(name)] = append(s.names, string(name)), bytes.Clone(value)
			return true
		})
	}
}

// TestUniquesAreWrittenOnce: a snapshot has one block for a group, with only the values that are new.
func TestUniquesAreWrittenOnce(t *testing.T) {
	t.Parallel()
	list, p := compileDistinct(t, 3)
	log := groupLog{list: list}
	for round := range 20 {
		for _, v := range numbers(10_000, 10_050+50*round) {
			list.Add(p, 0, Operands{{v: v}, {v: v}, {v: v}})
		}
		log.snapshot(p, false)
		if len(log.names) != round+1 || log.written > 3*50*3+70 {
			t.Fatalf("snapshot %d has %d bytes, and the log has %d blocks", round, log.written, len(log.names))
		}
	}
}

// TestStoredUniques pins the forms of the state log.
func TestStoredUniques(t *testing.T) {
	t.Parallel()
	list, p := compileDistinct(t, 1)
	for _, v := range []codecs.Value{codecs.IntValue(0), codecs.FloatValue(-1), codecs.IntValue(300),
		codecs.IntValue(maxListedInt), codecs.IntValue(math.MinInt64), codecs.StringValue("a")} {
		list.Add(p, 0, Operands{{v: v}})
	}
	const listed = "00" + "02" + "b009" + "fcffffffffffff3f" + "17043c1fffffffffffff8000" + "0905610001"
	if got := hex.EncodeToString(list.Append(nil, p, 0)); got != "041d"+listed {
		t.Errorf("the entry of the group is %s", got)
	}
	list.Add(p, 0, Operands{{v: codecs.StringValue(strings.Repeat("b", 100))}})
	log := groupLog{list: list}
	log.snapshot(p, false)
	want := "008601" + listed + "cf0105" + strings.Repeat("62", 100) + "0001"
	if got := hex.EncodeToString(log.values[log.names[0]]); got != want || log.names[0][:2] != "\xff\xff" {
		t.Errorf("the block %x is %s", log.names[0], got)
	}
}

// TestReadsTalliesAsUniques: releases up to 0.3 have stored how often each value has occurred.
func TestReadsTalliesAsUniques(t *testing.T) {
	t.Parallel()
	old, err := os.ReadFile("testdata/distinct03.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(old)) {
		stored, _ := hex.DecodeString(strings.Fields(line)[3])
		list, p := compileDistinct(t, 1)
		err := list.Restore(stored, p, 0)
		if v, _ := list.Result(0, []Partial{p.Partial(0, 0)}); err != nil || v.Int() != int64(stored[1]) {
			t.Errorf("%s has %d values: %v", line, v.Int(), err)
		}
	}
}

func TestDamagedUniques(t *testing.T) {
	t.Parallel()
	tooLarge := binary.AppendUvarint(nil, 4*(maxListedInt+1))
	for _, piece := range [][]byte{{0x80}, tooLarge, {0x01}, {0x05, 0x05}, {0x03, 0x77}, {0x05, 0x02, 0x02}} {
		list, p := compileDistinct(t, 1)
		if list.Restore(appendSized([]byte{bagListed}, piece), p, 0) == nil {
			t.Errorf("the list %x is accepted", piece)
		}
		if err := list.Restore([]byte{bagApart}, p, 0); err != nil {
			t.Fatal(err)
		}
		for _, block := range [][]byte{appendSized([]byte{0}, piece), {1, 1, 0}, {0, 2, 0}} {
			if list.RestoreValue([]byte{0xFF, 0xFF}, block, p, 0) == nil {
				t.Errorf("the block %x is accepted", block)
			}
		}
	}
}

// TestUniquesOfStoredGroups pins their form in an entry. The form of tallies is read too, and a damaged list is refused.
func TestUniquesOfStoredGroups(t *testing.T) {
	t.Parallel()
	list, _ := compileDistinct(t, 1)
	stored := NewStored(list)
	decode := func(entry []byte) (Partial, error) {
		p := stored.NewCommon()
		slot := p.Partial(p.AddSlot(0), 0)
		_, err := stored.Decode(entry, slot, true, 0)
		return slot, err
	}
	tally := append(appendSized([]byte{bagWhole, 1}, codecs.AppendKey(nil, codecs.IntValue(300))), 7)
	listed, _ := hex.DecodeString("0402b009")
	for _, entry := range [][]byte{tally, listed} {
		for _, v := range []codecs.Value{codecs.StringValue("a"), codecs.IntValue(300), codecs.StringValue("a")} {
			slot, err := decode(entry)
			if err != nil {
				t.Fatal(err)
			}
			stored.AddTo(slot, Partial{}, Operands{{v: v}})
			entry = stored.Encode(nil, slot, true)
		}
		slot, _ := decode(entry)
		if n, _ := stored.Result(0, []Partial{slot}); n.Int() != 2 || hex.EncodeToString(entry) != "0407b0090905610001" {
			t.Errorf("the entry %x has %d values", entry, n.Int())
		}
	}
	for _, damaged := range [][]byte{{}, {0x80}, {0x05, 0x05}, binary.AppendUvarint(nil, 4*(maxListedInt+1))} {
		if _, err := decode(appendSized([]byte{bagListed}, damaged)); err == nil {
			t.Errorf("the list %x is accepted", damaged)
		}
	}
}
