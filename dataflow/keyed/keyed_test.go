package keyed_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/testenv"
)

// rig has a store with two spaces, and the entries that they should have. Its disk gets the snapshots late.
type rig struct {
	t      *testing.T
	random *rand.Rand
	store  *keyed.Store
	values *keyed.Map
	lists  *keyed.Multimap
	want   map[string]string // by "key" in the Map, and "key/member" in the Multimap
	disk   keyedtest.Disk
	log    []record
	copied int // records of log that the disk has

	divides  bool
	owners   int
	byMember bool // see Multimap.FilterByMember
}

type record struct {
	key, value string
	deleted    bool
}

func (r *rig) Put(key, value []byte) {
	r.log = append(r.log, record{string(key), string(value), false})
}
func (r *rig) Delete(key []byte) { r.log = append(r.log, record{string(key), "", true}) }

func newRig(t *testing.T, seed uint64) *rig {
	r := &rig{t: t, random: rand.New(rand.NewPCG(seed, 1)), want: map[string]string{}}
	r.newStore()
	return r
}

func (r *rig) newStore() {
	r.store, r.values, r.lists = &keyed.Store{}, &keyed.Map{}, keyed.NewMultimap()
	if r.byMember {
		r.lists.FilterByMember()
	}
	r.store.Add(3, &r.values.Space, &r.lists.Space)
	if r.divides {
		r.owners = []int{1, 2, 7}[r.random.IntN(3)]
		r.values.Divide(r.owners)
		r.lists.Divide(r.owners)
	}
}

// newDividedRig returns a rig whose spaces have another number of owners after each restart.
func newDividedRig(t *testing.T, seed uint64) *rig {
	r := newRig(t, seed)
	r.divides, r.byMember = true, seed%2 == 1
	r.newStore()
	return r
}

// writers has three tasks, which run one after the other.
func (r *rig) writers() keyed.Writers {
	return keyed.Writers{ByTask: []keyed.Writer{r, r, r}, Each: func(_, _ int, task func(int) error) error {
		return errors.Join(task(2), task(0), task(1))
	}}
}

// checkParts walks over the Map owner by owner.
func (r *rig) checkParts() {
	total := 0
	for owner := range r.owners {
		var walk keyed.Walk
		part, keys := r.values.Part(owner), map[string]bool{}
		for !part.Walk(&walk, 5, func(e keyed.Entry) {
			want, exists := r.want[string(e.Key)]
			if !exists || want != string(e.Value) || keyed.RangeOf(codecs.KeyHash(e.Key), r.owners) != owner {
				r.t.Fatalf("owner %d of %d has %s = %q", owner, r.owners, e.Key, e.Value)
			}
			keys[string(e.Key)] = true
		}) {
		}
		if n := int(part.Len()); n < len(keys) || part.InMemory() && n > len(keys) {
			r.t.Fatalf("owner %d has %d entries, and counts %d", owner, len(keys), n)
		}
		total += len(keys)
	}
	if total != int(r.values.Len()) {
		r.t.Fatalf("the owners have %d of %d entries", total, r.values.Len())
	}
}

// copyLog gives the disk the records of the log up to an index.
func (r *rig) copyLog(until int) {
	for ; r.copied < until; r.copied++ {
		if e := r.log[r.copied]; e.deleted {
			r.disk.Delete([]byte(e.key))
		} else {
			r.disk.Put([]byte(e.key), []byte(e.value))
		}
	}
}

func (r *rig) snapshot() {
	from := len(r.log)
	r.store.SnapshotTo(r.writers(), false)
	seen := map[string]bool{}
	for _, e := range r.log[from:] {
		if seen[e.key] {
			r.t.Fatalf("a snapshot has %q twice", e.key)
		}
		seen[e.key] = true
	}
}

// restart makes a new store, of the disk and the rest of the log, or of the log alone.
func (r *rig) restart(withDisk bool) {
	r.snapshot()
	sizes, from := r.store.Sizes(), 0
	r.newStore()
	if withDisk {
		r.store.Attach(&r.disk, sizes)
		from = r.copied
	}
	for _, e := range r.log[from:] {
		if err := r.store.Restore([]byte(e.key), []byte(e.value), e.deleted); err != nil {
			r.t.Fatal(err)
		}
	}
	if got := r.store.Sizes(); !maps.Equal(got, sizes) {
		r.t.Fatalf("sizes %v are restored as %v", sizes, got)
	}
}

// maintain does one of the things that a job does between two batches.
func (r *rig) maintain() {
	switch r.random.IntN(6) {
	case 0:
		r.snapshot()
	case 1:
		r.copyLog(r.copied + r.random.IntN(len(r.log)-r.copied+1))
	case 2:
		r.copyLog(len(r.log))
		r.store.Evict(&r.disk, r.random.Int64N(r.store.Usage().Memory+1))
	case 3, 4:
		if err := r.store.Fill(1<<r.random.IntN(24), 1+r.random.IntN(300)); err != nil {
			r.t.Fatal(err)
		}
	}
}

// operate reads or changes a random entry. Key "0" of the Multimap has many members, and the others have few.
func (r *rig) operate() {
	key, value := fmt.Sprint(r.random.IntN(40)), strings.Repeat("v", r.random.IntN(4))
	member := fmt.Sprint(r.random.IntN(5))
	if r.random.IntN(3) == 0 {
		key, member = "0", fmt.Sprint(r.random.IntN(120))
	}
	k, m, v, name := []byte(key), []byte(member), []byte(value), key+"/"+member
	inMap := r.random.IntN(3) == 0
	if inMap {
		name = key
	}
	old, exists := r.want[name]
	got, found := []byte(old), exists
	switch op := r.random.IntN(10); {
	case op < 2 && !exists && inMap:
		r.values.Insert(k, v)
		r.want[name] = value
	case op < 2 && !exists:
		r.lists.Insert(k, m, v)
		r.want[name] = value
	case op == 2 && !inMap:
		found = !r.lists.Add(k, m, v)
		if !exists {
			r.want[name] = value
		}
	case op < 4 && inMap:
		r.values.Put(k, v)
		r.want[name] = value
	case op < 4:
		r.lists.Put(k, m, v)
		r.want[name] = value
	case op == 4 && exists && inMap:
		r.values.Remove(k, len(old))
		delete(r.want, name)
	case op == 4 && exists:
		r.lists.Remove(k, m, len(old))
		delete(r.want, name)
	case op < 7 && inMap:
		found = r.values.Delete(k)
		delete(r.want, name)
	case op < 7:
		found = r.lists.Delete(k, m)
		delete(r.want, name)
	case inMap:
		got, found = r.values.Get(k)
	case op < 8:
		got, found = r.lists.Get(k, m)
	default:
		r.checkScan(key, member[:r.random.IntN(len(member)+1)], 1+r.random.IntN(150))
	}
	if found != exists || string(got) != old {
		r.t.Fatalf("%s is %q, %v; want %q, %v", name, got, found, old, exists)
	}
}

func (r *rig) checkScan(key, from string, limit int) {
	var want, got []string
	for name, value := range r.want {
		if member, ok := strings.CutPrefix(name, key+"/"); ok && member >= from {
			want = append(want, member+" "+value)
		}
	}
	slices.Sort(want)
	var kept [][2][]byte // they have to stay valid
	for member, value := range r.lists.Scan([]byte(key), []byte(from)) {
		if kept = append(kept, [2][]byte{member, value}); len(kept) == limit {
			break
		}
	}
	for _, e := range kept {
		got = append(got, fmt.Sprintf("%s %s", e[0], e[1]))
	}
	if want = want[:min(limit, len(want))]; !slices.Equal(got, want) {
		r.t.Fatalf("key %s from %q has %q, want %q", key, from, got, want)
	}
}

func TestAgreesWithMaps(t *testing.T) {
	t.Parallel()
	var misses int64
	for seed := range testenv.Seeds(t, 40) {
		r := newDividedRig(t, seed)
		for range 150 {
			for range r.random.IntN(40) {
				r.operate()
			}
			r.maintain()
			if r.random.IntN(25) == 0 {
				misses += r.store.Usage().Misses
				r.restart(r.random.IntN(2) == 0)
			}
			r.checkParts()
			if got := r.values.Len() + r.lists.Len(); got != int64(len(r.want)) {
				t.Fatalf("seed %d: %d entries, want %d", seed, got, len(r.want))
			}
		}
		r.snapshot()
		r.copyLog(len(r.log))
		r.store.Evict(&r.disk, 0)
		if r.store.Usage().Memory != 0 || r.disk.Len() != len(r.want) {
			t.Fatalf("seed %d: %+v after all was evicted, and %d of %d entries on disk", seed, r.store.Usage(),
				r.disk.Len(), len(r.want))
		}
	}
	if misses == 0 {
		t.Error("the disk was never read")
	}
}

// TestRewriteMakesOlderRecordsObsolete changes and evicts entries during the pass, and restores from where it began.
func TestRewriteMakesOlderRecordsObsolete(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 60) {
		r := newDividedRig(t, seed)
		for range 600 {
			r.operate()
		}
		r.snapshot()
		from := len(r.log)
		for done := false; !done; {
			r.operate()
			r.maintain()
			r.snapshot()
			var err error
			if done, err = r.store.Rewrite(r.writers(), 1+r.random.Int64N(200)); err != nil {
				t.Fatal(err)
			}
		}
		r.log = r.log[from:]
		r.restart(false)
		for key := range 40 {
			r.checkScan(fmt.Sprint(key), "", 1000)
		}
	}
}

func TestFilledStoreDoesNotReadTheDisk(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	for range 1000 {
		r.operate()
	}
	r.snapshot()
	r.copyLog(len(r.log))
	r.restart(true)
	for r.store.CanFill(1 << 20) {
		if err := r.store.Fill(1<<20, 7); err != nil {
			t.Fatal(err)
		}
	}
	r.disk.Err = errors.New("must not be read")
	for range 1000 {
		r.operate()
	}
	r.snapshot()
	if r.store.Usage().Memory != r.store.Usage().Bytes || r.store.Usage().Misses > 0 {
		t.Errorf("%+v", r.store.Usage())
	}
}

func TestEvictSparesSmallSpacesAndUsedEntries(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.lists.Put([]byte("small"), nil, nil)
	for i := range 1000 {
		r.values.Put(fmt.Append(nil, i), nil)
	}
	r.snapshot()
	r.copyLog(len(r.log))
	for round := range int64(8) {
		r.values.Get([]byte("500"))
		r.store.Evict(&r.disk, r.store.Usage().Bytes*(9-round)/10)
	}
	r.lists.Get([]byte("other"), nil)
	r.values.Get([]byte("500"))
	if r.store.Usage().Misses > 0 || r.store.Usage().Memory > r.store.Usage().Bytes/5 {
		t.Errorf("%+v", r.store.Usage())
	}
}

func TestEntryOfOneEpochIsNotWritten(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.values.Put([]byte("k"), []byte("v"))
	r.values.Delete([]byte("k"))
	if u := r.store.Usage(); u != (keyed.Usage{}) {
		t.Errorf("%+v", u)
	}
	r.snapshot()
	if len(r.log) > 0 {
		t.Errorf("the log has %v", r.log)
	}
}

func TestFailureOfTheDiskBecomesAnError(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1)
	r.values.Put([]byte("k"), nil)
	r.restart(false)
	r.copyLog(len(r.log))
	r.store.Evict(&r.disk, 0)
	r.disk.Err = errors.New("damaged")
	get := func() (err error) {
		defer keyed.Recover(&err)
		r.values.Get([]byte("k"))
		return nil
	}
	if err := get(); !errors.Is(err, r.disk.Err) {
		t.Errorf("got %v", err)
	}
}
