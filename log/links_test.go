package log_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// payloadWriter puts batches into payload files, as the raft log does.
type payloadWriter struct {
	files  log.FS
	dir    string
	number uint64
	end    int64
}

// store writes the records of a batch durably, and returns the batch with their place.
func (w *payloadWriter) store(b log.Batch) (log.Batch, error) {
	var data []byte
	for _, block := range b.Blocks {
		data = append(data, block.Bytes...)
	}
	open := w.files.Open
	if w.number == 0 || w.end > 400 {
		w.number, w.end, open = w.number+1, 0, w.files.Create
	}
	if err := w.files.MkdirAll(w.dir); err != nil {
		return b, err
	}
	f, err := open(log.PayloadName(w.dir, w.number))
	if err != nil {
		return b, err
	}
	_, err = f.WriteAt(data, w.end)
	b.StoredIn, b.Stored = w.dir, &log.Payload{
		File: w.number, Offset: w.end, Bytes: int64(len(data)),
		Checksum: crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)),
	}
	w.end += int64(len(data))
	return b, errors.Join(err, f.Sync(), f.Close())
}

func (w *payloadWriter) mustStore(t *testing.T, b log.Batch) log.Batch {
	t.Helper()
	b, err := w.store(b)
	check(t, err)
	return b
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writtenWithLinks is like written with seed 5 and 12 synced batches, but three of four frames are linked. Only the
// segments have names for the payload files.
func writtenWithLinks(t *testing.T) (*crashfs.Disk, *history, *log.SyncPoint) {
	t.Helper()
	rng, disk, h := rand.New(rand.NewPCG(5, 2)), crashfs.New(5), &history{}
	p, w := mustOpen(t, disk, small()), payloadWriter{files: disk, dir: "/raft"}
	for i := range 12 {
		b := h.grow(rng)
		if i%4 != 2 {
			b = w.mustStore(t, b)
		}
		mustAppend(t, p, b)
	}
	point := mustSync(t, p)
	mustClose(t, p)
	check(t, log.Remove(disk, "/raft"))
	return disk, h, point
}

// linkFiles returns the files in the directories of links.
func linkFiles(t *testing.T, files log.FS) (all []string) {
	t.Helper()
	for _, links := range listing(t, files, ".links") {
		names, err := files.List(links)
		check(t, err)
		for _, name := range names {
			all = append(all, filepath.Join(links, name))
		}
	}
	return all
}

// storedBytes returns all frames of a log.
func storedBytes(t *testing.T, p *log.Partition) (all []byte) {
	t.Helper()
	for at := p.First(); at < p.Next(); {
		frames, err := p.ReadStored(at, 300, nil)
		check(t, err)
		all, at = append(all, frames.Stored()...), frames.Next()
	}
	return all
}

// TestLinkedFramesReadLikeOthers: readers and other replicas cannot tell linked frames from written ones.
func TestLinkedFramesReadLikeOthers(t *testing.T) {
	t.Parallel()
	disk, h, point := writtenWithLinks(t)
	plainDisk, _, plainPoint := written(t, 5, small(), 100, 12)
	p, plain := mustOpen(t, disk.Crash(), small()), mustOpen(t, plainDisk, small())
	if *point != *plainPoint || p.SizeBytes() != plain.SizeBytes() || !bytes.Equal(storedBytes(t, p), storedBytes(t, plain)) {
		t.Errorf("the log ends at %v with links, at %v without, or their frames differ", point, plainPoint)
	}
	for from := range h.next {
		for _, maxBytes := range []int{1, 41, 170, 5000} {
			check(t, h.compare(p, from, maxBytes))
		}
	}
}

// payloadOpens counts how often each payload file is opened.
type payloadOpens struct {
	log.FS
	counts map[string]int
}

func (o *payloadOpens) Open(name string) (log.File, error) {
	if strings.HasSuffix(name, ".payload") {
		o.counts[name]++
	}
	return o.FS.Open(name)
}

// TestPayloadFilesStayOpen: a scan opens each payload file once. An open one is closed if descriptors are short, and
// with its partition.
func TestPayloadFilesStayOpen(t *testing.T) {
	t.Parallel()
	const limit = 16 // one of them is for a payload file
	disk, h, point := writtenWithLinks(t)
	descriptors := &scarceFS{FS: disk, limit: 100}
	opens := &payloadOpens{FS: descriptors, counts: map[string]int{}}
	o := small()
	o.Synced = point
	p := mustOpen(t, log.NewFileCache(opens, limit), o)
	check(t, h.compare(p, 0, 1)) // loads the indexes
	clear(opens.counts)
	reads := 0
	for at := p.First(); at < p.Next(); reads++ {
		frames, err := p.ReadStored(at, 1, nil)
		check(t, err)
		at = frames.Next()
	}
	if len(opens.counts) < 2 || len(opens.counts) > reads/2 {
		t.Fatalf("%d reads have opened %d payload files", reads, len(opens.counts))
	}
	for name, count := range opens.counts {
		if count != 1 {
			t.Errorf("%s was opened %d times", name, count)
		}
	}
	if open, segments := int(descriptors.open.Load()), len(listing(t, disk, ".seg")); open > segments+2 {
		t.Errorf("%d files are open for %d segments, an index and a payload file", open, segments)
	}
	descriptors.limit = descriptors.open.Load()
	check(t, h.compare(p, 0, 1)) // the open payload file has to make room for the next one
	mustClose(t, p)
	if open := descriptors.open.Load(); open != 0 {
		t.Errorf("%d files are open after the partition was closed", open)
	}
}

// TestOpenPayloadFilesAreBounded: payload files count against the limit of the cache.
func TestOpenPayloadFilesAreBounded(t *testing.T) {
	t.Parallel()
	const limit = 16
	disk := crashfs.New(1)
	descriptors := &scarceFS{FS: disk, limit: 1000}
	files, w := log.NewFileCache(descriptors, limit), payloadWriter{files: disk, dir: "/raft"}
	for i := range limit {
		o, h := small(), &history{}
		o.FS = files
		p, err := log.Open(fmt.Sprint("/data/", i), o)
		check(t, err)
		defer p.Close()
		mustAppend(t, p, w.mustStore(t, h.grow(rand.New(rand.NewPCG(1, 2)))))
		mustSync(t, p) // closes the table of links, which the cache does not count
		check(t, h.compare(p, 0, 1))
		if open := descriptors.open.Load(); open > limit {
			t.Fatalf("%d partitions have %d files open", i+1, open)
		}
	}
}

// TestOpenPayloadFileIsRemoved: the removal of a payload file closes it, and so frees its space.
func TestOpenPayloadFileIsRemoved(t *testing.T) {
	t.Parallel()
	disk, h, _ := writtenWithLinks(t)
	descriptors := &scarceFS{FS: disk, limit: 1000}
	files := log.NewFileCache(descriptors, 16)
	check(t, h.compare(mustOpen(t, files, small()), 0, 1))
	before := descriptors.open.Load()
	for _, name := range linkFiles(t, disk) {
		check(t, files.Remove(name))
	}
	if after := descriptors.open.Load(); after != before-1 {
		t.Errorf("%d files were open, and %d are after the removal", before, after)
	}
}

// TestOpenPayloadFileIsLost: a read for a repair notices that a payload file is missing, although it is still open.
func TestOpenPayloadFileIsLost(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	p, w := mustOpen(t, disk, small()), payloadWriter{files: disk, dir: "/raft"}
	b := w.mustStore(t, (&history{}).grow(rand.New(rand.NewPCG(1, 2))))
	mustAppend(t, p, b)
	if data, err := p.BlocksAt(b.RaftIndex, false); err != nil || !b.Stored.Matches(data) {
		t.Fatalf("the records are %q, with the error %v", data, err)
	}
	for _, name := range linkFiles(t, disk) {
		check(t, disk.Remove(name))
	}
	if data, err := p.BlocksAt(b.RaftIndex, true); err == nil && data != nil {
		t.Errorf("%d bytes were read from a deleted file", len(data))
	}
}

// unlinkable is a file system without hard links.
type unlinkable struct{ log.FS }

func (unlinkable) Link(string, string) error { return syscall.EPERM }

// TestLinkOrCopy: a segment gets a copy unless it can refer to exactly the same bytes.
func TestLinkOrCopy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change         func(*log.Batch)
		noLinks, links bool
	}{
		"the same bytes": {change: func(*log.Batch) {}, links: true},
		"other bytes":    {change: func(b *log.Batch) { b.Stored.Checksum++ }},
		"more bytes":     {change: func(b *log.Batch) { b.Stored.Bytes++ }},
		"no such file":   {change: func(b *log.Batch) { b.Stored.File++ }},
		"no hard links":  {change: func(*log.Batch) {}, noLinks: true},
	} {
		var files log.FS = crashfs.New(1)
		if c.noLinks {
			files = unlinkable{files}
		}
		p, w := mustOpen(t, files, small()), payloadWriter{files: files, dir: "/raft"}
		b := w.mustStore(t, one(1, "the record"))
		c.change(&b)
		mustAppend(t, p, b)
		if copied := bytes.Contains(content(t, files, listing(t, files, ".seg")[0]), []byte("the record")); copied == c.links {
			t.Errorf("%s: the segment has a copy: %t", name, copied)
		}
		if !bytes.HasSuffix(storedBytes(t, p), []byte("the record")) {
			t.Errorf("%s: the record cannot be read", name)
		}
	}
}

// TestGoldenLinkTable pins the format of the table.
func TestGoldenLinkTable(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	w := payloadWriter{files: disk, dir: "/raft"}
	w.mustStore(t, one(1, "before"))
	mustAppend(t, mustOpen(t, disk, small()), w.mustStore(t, one(7, "linked")))
	links := dir + "/00000000000000000000.links/"
	const want = "3800000000000000" + "0100000000000000" + "08000000" +
		"c88794644c4601000800000001000000070000000000000000000000000000000000000000000000" + "5bec9204"
	if got := hex.EncodeToString(content(t, disk, links+"table")); got != want {
		t.Errorf("the table is now %s", got)
	}
	if got := linkFiles(t, disk); !slices.Equal(got, []string{links + "0000000000000001.payload", links + "table"}) {
		t.Errorf("the files are %v", got)
	}
}

// eachDamageOfLinks calls visit with copies of the disk on which a table or a payload file has a flipped bit, has lost
// its end, or is missing.
func eachDamageOfLinks(t *testing.T, disk *crashfs.Disk, visit func(what string, files *crashfs.Disk)) {
	for _, name := range linkFiles(t, disk) {
		good := content(t, disk, name)
		for at := 0; at < len(good); at += 11 {
			bad := slices.Clone(good)
			bad[at] ^= 1 << (at % 8)
			for what, data := range map[string][]byte{"is flipped": bad, "is its end": good[:at]} {
				files := disk.Crash()
				overwrite(t, files, name, data)
				f, err := files.Open(name)
				check(t, errors.Join(err, f.Sync()))
				visit(fmt.Sprintf("byte %d of %s %s", at, name, what), files)
			}
		}
		files := disk.Crash()
		check(t, files.Remove(name))
		visit(name+" is missing", files)
	}
}

// TestRepairLinkedFrames: another replica repairs any damage of links, durably, and payload files do not change.
func TestRepairLinkedFrames(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	disk, h, point := writtenWithLinks(t)
	for _, replica := range []*log.Partition{mustOpen(t, disk.Crash(), small()), joined(t, h)} {
		repairs := 0
		eachDamageOfLinks(t, disk, func(what string, files *crashfs.Disk) {
			o := small()
			o.Synced, o.Repair = point, func(d log.Damage, fill func([]byte) error) error {
				repairs++
				return from(replica)(d, fill)
			}
			files.Before(func(op crashfs.Op) {
				if strings.HasSuffix(op.Name, ".payload") && op.Kind != "remove" {
					t.Errorf("%s: %v", what, op)
				}
			})
			p, next := mustOpen(t, files, o), log.Offset(0)
			err := p.Snapshot(0).Read(func(base log.Offset, _ int64, b log.Block) error {
				next = base + log.Offset(b.Count)
				return nil
			})
			if err = errors.Join(err, h.compare(p, 0, 100)); err != nil || next != h.next {
				t.Fatalf("%s: a snapshot ends at %d of %d: %v", what, next, h.next, err)
			}
			o.Synced, o.Repair = mustSync(t, p), nil
			if err := h.compare(mustOpen(t, files.Crash(), o), 0, 100); err != nil {
				t.Fatalf("%s, after a power cut: %v", what, err)
			}
		})
		if repairs < 100 {
			t.Errorf("only %d repairs", repairs)
		}
	}
}

// TestDamagedLinksWithoutReplica: no wrong record is read, nothing synced is cut, and reads say where to continue.
func TestDamagedLinksWithoutReplica(t *testing.T) {
	t.Parallel()
	disk, h, point := writtenWithLinks(t)
	eachDamageOfLinks(t, disk, func(what string, files *crashfs.Disk) {
		o := small()
		o.Synced = point
		p := mustOpen(t, files, o)
		if p.Next() != h.next {
			t.Fatalf("%s: the log ends at %d, not %d", what, p.Next(), h.next)
		}
		now := history{batches: slices.Clone(h.batches), next: h.next, raftIndex: h.raftIndex, timeMs: h.timeMs}
		mustAppend(t, p, now.grow(rand.New(rand.NewPCG(1, 1))))
		for at := log.Offset(0); ; {
			err := now.compare(p, at, 100)
			if err == nil {
				break
			}
			if !isCorrupt(err) {
				t.Fatalf("%s: %v", what, err)
			}
			resume, _ := fault.As(err).Detail["resume_offset"].(int64)
			if log.Offset(resume) <= at || log.Offset(resume) > h.next {
				t.Fatalf("%s: from offset %d: %v", what, at, err)
			}
			at = log.Offset(resume)
		}
	})
}

// TestLinksGoWithTheirSegments: retention and compaction free the payload files, also if the power is cut at any step.
func TestLinksGoWithTheirSegments(t *testing.T) {
	t.Parallel()
	for name, free := range map[string]func(*log.Partition) error{
		"retention": func(p *log.Partition) error {
			p.Trim(p.Next())
			_, err := p.DropTrimmed(p.Next())
			return err
		},
		"compaction": func(p *log.Partition) error {
			_, err := p.Rewrite(log.Rewriting{
				End: p.Next(), Pace: func(int) error { return nil }, Drop: func(r *log.Record) bool { return r.Offset == 0 },
			})
			return err
		},
	} {
		disk, h, _ := writtenWithLinks(t)
		o := small()
		p := mustOpen(t, disk, o)
		check(t, p.Seal())
		o.Synced = mustSync(t, p)
		disk.Before(func(op crashfs.Op) {
			if op.Kind == "remove" && strings.Contains(op.Name, ".links") { // its segment is gone or replaced
				check(t, h.compare(p, max(1, p.First()), 100))
			}
			for range 4 {
				files := disk.Crash()
				after := mustOpen(t, files, o)
				if err := h.compare(after, max(1, after.First()), 100); err != nil {
					t.Fatalf("%s, power cut before %v: %v", name, op, err)
				}
				for _, links := range listing(t, files, ".links") {
					const version = 7
					if content(t, files, strings.TrimSuffix(links, "links")+"seg")[version] != 1 {
						t.Fatalf("%s, power cut before %v: %s is left", name, op, links)
					}
				}
			}
		})
		check(t, free(p))
		if left := listing(t, disk, ".links"); len(left) > 0 {
			t.Errorf("%s has left %v", name, left)
		}
	}
	disk, _, _ := writtenWithLinks(t)
	check(t, log.Remove(disk, dir))
	if names, err := disk.List(dir); err == nil {
		t.Errorf("a removed partition has %v", names)
	}
}

// TestHeaderOfALinkedSegmentBeforeARewrittenOne: such a damaged header is not restored as that of a rewritten segment,
// whose links would be removed.
func TestHeaderOfALinkedSegmentBeforeARewrittenOne(t *testing.T) {
	t.Parallel()
	disk, h, point := writtenWithLinks(t)
	segments := listing(t, disk, ".seg")
	// After records that do not fit into the place of the damage, the next repair replaces the whole second segment.
	replica, attempts := mustOpen(t, disk.Crash(), small()), 0
	o := small()
	o.Synced, o.Repair = point, func(d log.Damage, fill func([]byte) error) error {
		if attempts++; attempts > 1 {
			return from(replica)(d, fill)
		}
		var tooLarge log.Block
		for range d.To - d.From {
			tooLarge.Add(nil, make([]byte, 2000))
		}
		return fill(log.MemoryFrames(nil, d.From, 0, tooLarge).Stored())
	}
	check(t, disk.Remove(strings.TrimSuffix(segments[1], "seg")+"links/table"))
	p := mustOpen(t, disk, o)
	_ = h.compare(p, 0, 100) // the first attempt only finds that they do not fit
	check(t, h.compare(p, 0, 100))
	if version := content(t, disk, segments[1])[7]; version != 2 {
		t.Fatalf("the second segment has version %d", version)
	}
	first := content(t, disk, segments[0])
	first[20] ^= 1
	overwrite(t, disk, segments[0], first)
	o.Repair = nil
	for range 2 {
		check(t, h.compare(mustOpen(t, disk, o), 0, 100))
	}
}

// TestLinksAfterFailedSync is like TestPowerCutAfterFailedSync, for the table and the length of the segment.
func TestLinksAfterFailedSync(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{"/table", ".seg"} {
		disk, h, rng := crashfs.New(1), &history{}, rand.New(rand.NewPCG(1, 1))
		files := &failingSync{FS: disk, disk: disk}
		o, w := log.Options{Root: "/"}, payloadWriter{files: disk, dir: "/raft"}
		p := mustOpen(t, files, o)
		mustAppend(t, p, w.mustStore(t, h.grow(rng)))
		o.Synced = mustSync(t, p)
		mustAppend(t, p, w.mustStore(t, h.grow(rng)))
		files.suffix = failing
		if _, err := p.Sync(); err == nil {
			t.Fatalf("%s: the sync did not fail", failing)
		}
		o.Synced = mustSync(t, mustOpen(t, disk, o))
		if p = mustOpen(t, disk.Crash(), o); p.Next() != h.next {
			t.Errorf("%s: the log ends at %d, not %d", failing, p.Next(), h.next)
		}
		check(t, h.compare(p, 0, 100))
	}
}

// failingSync makes the syncs of the files with a suffix fail.
type failingSync struct {
	log.FS
	disk   *crashfs.Disk
	suffix string
}

type failingFile struct {
	log.File
	files *failingSync
	name  string
}

func (s *failingSync) Create(name string) (log.File, error) {
	f, err := s.FS.Create(name)
	return failingFile{f, s, name}, err
}

func (s *failingSync) Open(name string) (log.File, error) {
	f, err := s.FS.Open(name)
	return failingFile{f, s, name}, err
}

func (f failingFile) Sync() error {
	if f.files.suffix != "" && strings.HasSuffix(f.name, f.files.suffix) {
		f.files.disk.FailSync(1)
	}
	return f.File.Sync()
}

// TestSnapshotOfMovedLinks uses the file system of the machine, whose links move with their directory.
func TestSnapshotOfMovedLinks(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	p, err := log.Open(filepath.Join(root, "p"), log.Options{})
	check(t, err)
	w := payloadWriter{files: log.OS(), dir: filepath.Join(root, "raft")}
	mustAppend(t, p, w.mustStore(t, one(1, "the record")))
	snapshot := p.Snapshot(0)
	check(t, errors.Join(p.Close(), log.Remove(w.files, w.dir), snapshot.MoveFiles(filepath.Join(root, "moved"))))
	var read []byte
	check(t, snapshot.Read(func(_ log.Offset, _ int64, b log.Block) error { read = slices.Clone(b.Bytes); return nil }))
	if !bytes.HasSuffix(read, []byte("the record")) {
		t.Errorf("the snapshot has %q", read)
	}
}

// TestSyncOfKnownLinks: a sync touches directories only if a frame has been linked to another payload file.
func TestSyncOfKnownLinks(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	p, w := mustOpen(t, disk, small()), payloadWriter{files: disk, dir: "raft"}
	var block log.Block
	block.Add(nil, []byte("value"))
	for index, newFile := range []bool{true, false, true} {
		if newFile {
			w.end = 1000
		}
		_, err := p.Append(w.mustStore(t, log.Batch{RaftIndex: log.RaftIndex(index + 1), Blocks: []log.Block{block}}))
		check(t, err)
		synced := false
		disk.Before(func(op crashfs.Op) { synced = synced || strings.HasSuffix(op.Name, ".links") })
		mustSync(t, p)
		disk.Before(nil)
		if synced != newFile {
			t.Errorf("after batch %d, the directory of links is synced: %t", index, synced)
		}
	}
}

// TestPayloadFileStaysInOneSegment: otherwise a later segment would keep the records of a removed one on the disk.
func TestPayloadFileStaysInOneSegment(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		between   func(*log.Partition) error // after every tenth batch
		abandoned bool
	}{
		"segments fill up":    {between: func(*log.Partition) error { return nil }},
		"segments are sealed": {between: (*log.Partition).Seal, abandoned: true},
	} {
		disk, abandoned := crashfs.New(1), false
		p, w := mustOpen(t, disk, small()), payloadWriter{files: disk, dir: "/raft"}
		for i := range 50 {
			b := w.mustStore(t, one(log.RaftIndex(i+1), strings.Repeat("x", 60)))
			b.Abandon = func(file uint64) { abandoned, w.end = file == w.number, 1000 }
			mustAppend(t, p, b)
			if i%10 == 9 {
				check(t, c.between(p))
			}
		}
		linked := map[string]int{}
		for _, file := range linkFiles(t, disk) {
			linked[filepath.Base(file)]++
		}
		for file, segments := range linked {
			if file != "table" && segments > 1 {
				t.Errorf("%s: %d segments link to %s", name, segments, file)
			}
		}
		if linked["table"] < 4 || abandoned != c.abandoned || len(storedBytes(t, p)) < 50*100 {
			t.Errorf("%s: %d segments have links, and a file was abandoned: %t", name, linked["table"], abandoned)
		}
	}
}

// TestDamagedBatch: its records are never read, and those after it keep their offsets. Another replica can repair it.
func TestDamagedBatch(t *testing.T) {
	t.Parallel()
	disk, o := crashfs.New(1), small()
	p, replica := mustOpen(t, disk, o), mustOpen(t, crashfs.New(2), o)
	var want []byte
	for i := range log.RaftIndex(9) {
		b := one(2*i+1, strings.Repeat(fmt.Sprint(i), 200))
		mustAppend(t, replica, b)
		if i == 4 {
			want = b.Blocks[0].Bytes
			b.Damaged, b.Blocks[0].Bytes = true, make([]byte, len(want))
		}
		mustAppend(t, p, b)
	}
	o.Synced = mustSync(t, p)
	p = mustOpen(t, disk.Crash(), o)
	if _, err := p.Read(4, 1, nil); !isCorrupt(err) || fault.As(err).Detail["resume_offset"] != int64(5) {
		t.Errorf("the read of the damaged batch: %v", err)
	}
	if frames, err := p.Read(5, 1, nil); err != nil || frames.Next() != 6 || p.Next() != 9 {
		t.Errorf("the read after it: %v", err)
	}
	o.Repair = from(replica)
	p = mustOpen(t, disk.Crash(), o)
	if _, err := p.BlocksAt(9, false); !isCorrupt(err) {
		t.Errorf("its blocks without a repair: %v", err)
	}
	for index, want := range map[log.RaftIndex][]byte{9: want, 8: nil, 18: nil} {
		if got, err := p.BlocksAt(index, true); err != nil || !bytes.Equal(got, want) {
			t.Errorf("raft index %d has the blocks %q: %v", index, got, err)
		}
	}
}
