package compaction

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

const dir = "/data/7"

// model has what a compacted log must still have.
type model struct {
	all       []log.Record // as appended, by offset
	tombstone []bool
}

// check reads the log from an offset, and compares what it finds with what was appended.
func (m *model) check(p *log.Partition, from, deletions log.Offset) error {
	last := map[string]log.Offset{}
	for i := range m.all {
		if m.all[i].Key != nil {
			last[string(m.all[i].Key)] = log.Offset(i)
		}
	}
	needed := map[log.Offset]bool{}
	for i := range m.all {
		at := log.Offset(i)
		newest := m.all[i].Key == nil || last[string(m.all[i].Key)] == at
		needed[at] = newest && at >= from && (!m.tombstone[i] || at >= deletions)
	}
	table := map[string]bool{}
	for at := from; at < p.Next(); {
		frames, err := p.Read(at, 100, nil)
		if err != nil {
			return err
		}
		if frames.Empty() || frames.Next() <= at {
			return fmt.Errorf("read of %d ended at %d", at, frames.Next())
		}
		records, found := frames.Records(at), 0
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			want := &m.all[r.Offset]
			if r.Offset < at || string(r.Value) != string(want.Value) || string(r.Key) != string(want.Key) ||
				(r.Key == nil) != (want.Key == nil) || r.TimeMs != want.TimeMs {
				return fmt.Errorf("record %d is %v, appended was %v", r.Offset, r, want)
			}
			delete(needed, r.Offset)
			if r.Key != nil {
				table[string(r.Key)] = !r.Null()
			}
			found++
		}
		if err := records.Err(); err != nil || found == 0 {
			return fmt.Errorf("%d records at %d: %v", found, at, err)
		}
		at = frames.Next()
	}
	for at, still := range needed {
		if still {
			return fmt.Errorf("record %d is missing", at)
		}
	}
	for key, at := range last {
		if at >= from && table[key] == m.tombstone[at] {
			return fmt.Errorf("key %q: present is %v in the table, its last record is %d", key, table[key], at)
		}
	}
	return nil
}

func (m *model) append(p *log.Partition, rng *rand.Rand, keys int) error {
	var b log.Batch
	b.RaftIndex, b.TimeMs = p.LastRaftIndex()+1, int64(len(m.all)/7)
	b.Blocks = make([]log.Block, 1)
	for range 1 + rng.IntN(5) {
		r := log.Record{Offset: log.Offset(len(m.all)), TimeMs: b.TimeMs, Key: []byte(strconv.Itoa(rng.IntN(keys)))}
		if rng.IntN(20) == 0 {
			r.Key = nil
		}
		deletes := rng.IntN(4) == 0
		if !deletes {
			r.Value = []byte(fmt.Sprintf("%d of %s", r.Offset, r.Key))
		}
		b.Blocks[0].AddRecord(&r)
		m.all, m.tombstone = append(m.all, r), append(m.tombstone, deletes && r.Key != nil)
	}
	_, err := p.Append(b)
	return err
}

func noPace(int) error { return nil }

// TestRandomRuns compacts logs at random times, with restarts and power cuts in between, and compares all records that
// must remain, from random offsets on.
func TestRandomRuns(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 13) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			if err := run(seed); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		})
	}
}

// trial is a log that is compacted at random times.
type trial struct {
	model
	rng              *rand.Rand
	disk             *crashfs.Disk
	options          log.Options
	p                *log.Partition
	synced           log.SyncPoint
	first, deletions log.Offset
	lost             error
}

func run(seed uint64) (err error) {
	r := &trial{rng: rand.New(rand.NewPCG(seed, 0)), disk: crashfs.New(seed)}
	r.options = log.Options{
		FS: r.disk, Root: "/", SegmentBytes: int64(100 + r.rng.IntN(900)), IndexBytes: 1 + r.rng.IntN(200),
		Synced: &r.synced,
	}
	if r.p, err = log.Open(dir, r.options); err != nil {
		return err
	}
	r.disk.Before(r.cutPower)
	keys := 1 + r.rng.IntN(60)
	for range 300 {
		if err = errors.Join(r.step(keys), r.lost); err != nil {
			return err
		}
		from := r.first + log.Offset(r.rng.Int64N(int64(r.p.Next()-r.first)+1))
		if err := r.check(r.p, from, r.deletions); err != nil {
			return err
		}
	}
	return r.p.Close()
}

func (r *trial) step(keys int) (err error) {
	switch r.rng.IntN(12) {
	default:
		return r.append(r.p, r.rng, keys)
	case 0, 1:
		r.synced, err = r.p.Sync()
	case 2, 3, 4:
		return r.compact()
	case 5:
		if r.rng.IntN(4) == 0 && r.synced.Next > 0 {
			r.first = max(r.first, log.Offset(r.rng.Int64N(int64(r.synced.Next))))
			r.p.Trim(r.first)
			_, err = r.p.DropTrimmed(r.first)
		}
	case 6:
		if err := r.p.Close(); err != nil {
			return err
		}
		if r.rng.IntN(2) == 0 { // a power cut
			r.disk = r.disk.Crash()
			r.disk.Before(r.cutPower)
			r.options.FS = r.disk
		}
		if r.p, err = log.Open(dir, r.options); err != nil {
			return err
		}
		r.p.Trim(r.first)
		r.all, r.tombstone = r.all[:r.p.Next()], r.tombstone[:r.p.Next()]
	}
	return err
}

// compact compacts the log, sometimes only partly.
func (r *trial) compact() error {
	if r.rng.IntN(3) == 0 {
		r.deletions = max(r.deletions, log.Offset(r.rng.Int64N(int64(r.synced.Next)+1)))
	}
	o := Options{
		Until: r.synced.Segment, RaftIndex: r.synced.RaftIndex, Deletions: r.deletions, Keys: 1 + r.rng.IntN(50),
	}
	left := r.rng.IntN(4000)
	o.Pace = func(n int) error {
		if left -= n; left < 0 && r.rng.IntN(3) == 0 {
			return errStopped
		}
		return nil
	}
	_, err := Run(r.p, o)
	if errors.Is(err, errStopped) {
		return nil
	}
	return err
}

// cutPower opens the log as a power cut before an operation could leave it.
func (r *trial) cutPower(op crashfs.Op) {
	if r.lost != nil || r.rng.IntN(8) > 0 {
		return
	}
	after, point := r.options, r.synced
	after.FS, after.Synced = r.disk.Crash(), &point
	opened, err := log.Open(dir, after)
	if err == nil {
		opened.Trim(r.first)
		before := model{r.all[:opened.Next()], r.tombstone[:opened.Next()]}
		err = errors.Join(before.check(opened, opened.First(), r.deletions), opened.Close())
	}
	if err != nil {
		r.lost = fmt.Errorf("a power cut at %v: %w", op, err)
	}
}

var errStopped = errors.New("stopped")

// TestSize compacts a log whose few keys are written again and again: its size follows the number of keys.
func TestSize(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	p, err := log.Open(dir, log.Options{FS: disk, SegmentBytes: 10_000})
	if err != nil {
		t.Fatal(err)
	}
	var m model
	rng := rand.New(rand.NewPCG(1, 1))
	for round := range 40 {
		for range 400 {
			if err := m.append(p, rng, 20); err != nil {
				t.Fatal(err)
			}
		}
		end, err := p.Sync()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Run(p, Options{Until: end.Segment, RaftIndex: end.RaftIndex, Pace: noPace}); err != nil {
			t.Fatal(err)
		}
		keyless := 0
		for i := range m.all {
			if m.all[i].Key == nil {
				keyless++
			}
		}
		if size := p.SizeBytes(); size > int64(25_000+70*keyless) {
			t.Fatalf("round %d: %d bytes with %d keyless records", round, size, keyless)
		}
	}
	names, err := disk.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	if most := 2 * (3 + p.SizeBytes()/5000); int64(len(names)) > most {
		t.Errorf("%d files, more than %d: %v", len(names), most, names)
	}
}

// TestDamage replaces a damaged compact segment by the records of a replica that has compacted less, and the other way
// round.
func TestDamage(t *testing.T) {
	t.Parallel()
	for _, compacted := range [][2]bool{{true, false}, {false, true}, {true, true}} {
		disk, other := crashfs.New(1), replica(t, log.Options{FS: crashfs.New(2)}, compacted[1], 100)
		p := replica(t, log.Options{FS: disk, Repair: func(d log.Damage, fill func([]byte) error) error {
			var frames []byte
			for from := d.From; from < d.To; {
				more, err := other.ReadStored(from, 1000, nil)
				if err != nil {
					return err
				}
				frames, from = append(frames, more.Stored()...), more.Next()
			}
			return fill(frames)
		}}, compacted[0], 0)
		names, _ := disk.List(dir)
		file, err := disk.Open(dir + "/" + names[slices.IndexFunc(names, func(s string) bool { return s[21:] == "seg" })])
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt([]byte("damage"), 300); err != nil {
			t.Fatal(err)
		}
		m := written(t, nil)
		for tries := 0; ; tries++ {
			err := m.check(p, 0, 100)
			if err == nil {
				break
			}
			if tries > 3 || fault.KindOf(err) != fault.Corrupt {
				t.Fatalf("%v: %v", compacted, err)
			}
		}
		if err := p.Close(); err != nil {
			t.Fatal(err)
		}
		reopened, err := log.Open(dir, log.Options{FS: disk})
		if err != nil {
			t.Fatal(err)
		}
		if err := m.check(reopened, 0, 100); err != nil {
			t.Errorf("%v, opened again: %v", compacted, err)
		}
	}
}

// replica returns a log with the records of written.
func replica(t *testing.T, o log.Options, compacted bool, deletions log.Offset) *log.Partition {
	t.Helper()
	o.SegmentBytes, o.IndexBytes = 2000, 100
	p, err := log.Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	written(t, p)
	end, err := p.Sync()
	if err == nil && compacted {
		_, err = Run(p, Options{Until: end.Segment, RaftIndex: end.RaftIndex, Pace: noPace, Deletions: deletions})
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// written returns what every replica has, and appends it to p unless that is nil.
func written(t *testing.T, p *log.Partition) (m model) {
	t.Helper()
	if p == nil {
		var err error
		if p, err = log.Open(dir, log.Options{FS: crashfs.New(3)}); err != nil {
			t.Fatal(err)
		}
	}
	for rng := rand.New(rand.NewPCG(1, 1)); len(m.all) < 500; {
		if err := m.append(p, rng, 60); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// TestHeaders keeps headers and attributes.
func TestHeaders(t *testing.T) {
	t.Parallel()
	p, err := log.Open(dir, log.Options{FS: crashfs.New(1), SegmentBytes: 1})
	if err != nil {
		t.Fatal(err)
	}
	attributes := log.AppendAttributes(nil, log.Origin{TimestampMs: 7, EmptyValue: true})
	sent := log.Record{Key: []byte("k"), Headers: log.Headers(nil).Append([]byte("a"), []byte("b")), Attributes: attributes}
	var b log.Block
	b.AddRecord(&sent)
	for i := range 3 {
		if _, err := p.Append(log.Batch{RaftIndex: log.RaftIndex(i), Blocks: []log.Block{b}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Run(p, Options{Until: 2, RaftIndex: 9, Deletions: 9, Pace: noPace}); err != nil {
		t.Fatal(err)
	}
	frames, err := p.Read(0, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	records := frames.Records(0)
	r, _ := records.Next()
	got := maps.Collect(func(yield func(string, string) bool) {
		for name, value := range r.Headers.All() {
			yield(string(name), string(value))
		}
	})
	if r.Offset != 1 || !slices.Equal(r.Attributes, attributes) || got["a"] != "b" {
		t.Errorf("%+v", r)
	}
}

// TestSegmentsWithMoreKeysThanFit: a limit on memory costs more reads, and removes the same records.
func TestSegmentsWithMoreKeysThanFit(t *testing.T) {
	t.Parallel()
	compact := func(memoryBytes int64) (kept []log.Offset, firstRunBytes int) {
		p, err := log.Open(dir, log.Options{FS: crashfs.New(1), Root: "/"})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		m, rng := new(model), rand.New(rand.NewPCG(1, 1))
		o := Options{Until: 1 << 40, RaftIndex: 1 << 40, MemoryBytes: memoryBytes}
		o.Aborted = func(log.Offset) bool { return false }
		o.Pace = func(bytes int) error {
			firstRunBytes += bytes
			return nil
		}
		for range 3 {
			for range 100 {
				err = errors.Join(err, m.append(p, rng, 200))
			}
			err = errors.Join(err, p.Seal())
			_, failed := Run(p, o)
			err, o.Pace = errors.Join(err, failed), noPace
		}
		err = errors.Join(err, m.check(p, 0, 0), scan(p, 0, p.Next(), &o, func(_ []byte, offset log.Offset) error {
			kept = append(kept, offset)
			return nil
		}))
		if err != nil {
			t.Fatal(err)
		}
		return kept, firstRunBytes
	}
	want, few := compact(0)
	got, many := compact(20 * keyBytes)
	if len(want) > 200 || !slices.Equal(got, want) || many <= few {
		t.Errorf("%d records remain after %d bytes of work, and %d after %d without a limit", len(got), many, len(want), few)
	}
}
