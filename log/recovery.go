package log

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"leat/internal/fault"
)

// Open opens the partition in dir. Without a directory it is empty, and the first Append creates the directory.
//
// Data that was durable at Options.Synced is never cut. If it is missing, the error is a fault Corrupt with the file
// and the offset of the byte. Damaged frames are left to the reads. Open verifies each frame after it, and cuts the log
// at the first invalid one. The bytes cut from that segment are kept in a file "*.torn", which replaces that of an
// earlier cut. Without a SyncPoint only the last segment is verified and cut. A file of an unknown format version is
// refused, never cut.
//
// The time it takes grows with the bytes after the SyncPoint and the number of segments.
func Open(dir string, o Options) (*Partition, error) {
	o = o.withDefaults()
	files := cacheOf(o.FS)
	o.FS = files
	p := &Partition{dir: dir, options: o, exchanging: noSegment}
	p.handles = handles{files: files, dir: dir, every: o.IndexBytes, limit: o.OpenSegments, repair: p.repair}
	p.layout.handles = &p.handles
	p.reader.layout, p.reader.indexBytes = &p.layout, o.IndexBytes
	p.unpacking.Unpacker, p.unpacking.indexBytes = o.Unpacker, o.IndexBytes
	if o.Synced != nil {
		p.layout.next, p.layout.raftIndex = o.Synced.Next, o.Synced.RaftIndex
	}
	r := recovery{p: p, files: o.FS, cutFrom: -1}
	if err := r.run(); err != nil {
		return nil, fmt.Errorf("open log: %w", err)
	}
	return p, nil
}

// recovery is the state of one call of Open.
type recovery struct {
	p     *Partition
	files FS
	found []foundSegment
	// trusted is the number of leading segments that are complete and must not be cut. The segment after them must not
	// be cut below vouched bytes.
	trusted int
	vouched int64
	// cutFrom is the first segment to be cut, at cutPos; -1 for none.
	cutFrom int
	cutPos  int64
	// linked has the bases in the names of the directories of links.
	linked []Offset
}

type foundSegment struct {
	base      Offset
	sizeBytes int64
	header    segmentHeader
	broken    error // reason why the header is invalid, nil if it is valid
	scanned   *index
	indexed   bool // the index file is equal to scanned
}

func (r *recovery) run() error {
	if err := r.list(); err != nil {
		return err
	}
	if err := r.removeReplaced(); err != nil {
		return err
	}
	if err := r.trust(); err != nil {
		return err
	}
	if err := r.checkTrusted(); err != nil {
		return err
	}
	for i := r.trusted; i < len(r.found) && r.cutFrom < 0; i++ {
		if err := r.scan(i); err != nil {
			return err
		}
	}
	if err := r.cut(); err != nil {
		return err
	}
	if err := r.removeStrayLinks(); err != nil {
		return err
	}
	return r.finish()
}

// list finds the segments, and removes temporary files and indexes without a segment.
func (r *recovery) list() error {
	names, err := r.files.List(r.p.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return diskError(err, "list", r.p.dir)
	}
	for _, name := range names {
		if base, ok := parseName(name, linksSuffix); ok {
			r.linked = append(r.linked, base)
		}
		if base, ok := parseName(name, segmentSuffix); ok {
			if err := r.inspect(base); err != nil {
				return err
			}
		}
	}
	for _, name := range names {
		stray := strings.HasSuffix(name, tempSuffix)
		if base, ok := parseName(name, indexSuffix); ok {
			stray = !slices.ContainsFunc(r.found, func(s foundSegment) bool { return s.base == base })
		}
		if !stray {
			continue
		}
		if err := r.files.Remove(filepath.Join(r.p.dir, name)); err != nil {
			return diskError(err, "remove", filepath.Join(r.p.dir, name))
		}
	}
	return nil
}

// removeReplaced removes the segments that a crash has left behind a rewritten one that replaces them.
func (r *recovery) removeReplaced() error {
	for i := 0; i < len(r.found); i++ {
		for rewritten := r.found[i].header.rewritten; rewritten != nil && i+1 < len(r.found); {
			next := r.found[i+1].base
			if next >= rewritten.follows {
				break
			}
			if err := removeSegment(r.files, r.p.dir, next); err != nil {
				return err
			}
			r.found = slices.Delete(r.found, i+1, i+2)
		}
	}
	return nil
}

// removeStrayLinks removes the links of segments that were removed or replaced before a crash.
func (r *recovery) removeStrayLinks() error {
	for _, base := range r.linked {
		i, found := slices.BinarySearchFunc(r.found, base, func(s foundSegment, base Offset) int {
			return cmp.Compare(s.base, base)
		})
		if found && r.found[i].header.rewritten == nil {
			continue
		}
		if err := r.files.SyncDir(r.p.dir); err != nil { // the segment must not come back
			return diskError(err, "sync", r.p.dir)
		}
		if err := Remove(r.files, linksName(segmentName(r.p.dir, base))); err != nil {
			return err
		}
	}
	return nil
}

// inspect reads the length and the header of a segment.
func (r *recovery) inspect(base Offset) error {
	name := segmentName(r.p.dir, base)
	f, err := r.files.Open(name)
	if err != nil {
		return diskError(err, "open", name)
	}
	s := foundSegment{base: base}
	s.sizeBytes, err = f.Size()
	if err == nil {
		s.header, err = readSegmentHeader(f, base)
	}
	if _, ok := errors.AsType[*badFrame](err); ok {
		s.broken, err = err, nil
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return diskError(err, "read", name)
	}
	r.found = append(r.found, s)
	return nil
}

// trust determines which segments must not be cut.
func (r *recovery) trust() error {
	synced := r.p.options.Synced
	if synced == nil {
		r.trustAllButLast()
		return nil
	}
	if synced.SizeBytes == 0 {
		if len(r.found) > 0 && r.found[0].base < synced.Next {
			return r.corrupt(r.found[0].base, 0,
				bad("the segment is below offset %d, with which the log begins", synced.Next))
		}
		return nil
	}
	r.trusted = slices.IndexFunc(r.found, func(s foundSegment) bool { return s.base == synced.Segment })
	if r.trusted >= 0 {
		r.vouched = synced.SizeBytes
		return nil
	}
	r.trusted = 0
	// The segment may have been dropped since then. In that case the log begins with the segment after it.
	if len(r.found) > 0 && r.found[0].base > synced.Segment && r.found[0].base >= synced.Next {
		r.vouched = segmentHeaderBytes
		return nil
	}
	return r.corrupt(synced.Segment, 0, bad("the segment is missing, the log was synced up to offset %d", synced.Next))
}

func (r *recovery) trustAllButLast() {
	n := len(r.found)
	// A crash during the creation of the last segment leaves at most its header.
	if n > 0 && r.found[n-1].broken != nil && r.found[n-1].sizeBytes <= segmentHeaderBytes {
		n--
	}
	if n > 0 {
		r.trusted, r.vouched = n-1, segmentHeaderBytes
	}
}

// checkTrusted verifies the headers of the segments that must not be cut. Each header describes the previous segment,
// so this also finds missing segments and changed lengths.
func (r *recovery) checkTrusted() error {
	for i := 0; i < len(r.found) && (i < r.trusted || i == r.trusted && r.vouched > 0); i++ {
		if r.found[i].broken != nil {
			if err := r.restoreHeader(i); err != nil {
				return err
			}
		}
		s := r.found[i]
		if i == r.trusted && s.sizeBytes < r.vouched {
			return r.corrupt(s.base, s.sizeBytes, bad("the segment ends here, it was synced up to byte %d", r.vouched))
		}
		if i == 0 {
			continue
		}
		sealed, err := r.sealed(&r.found[i-1], &s)
		if err != nil {
			return err
		}
		r.p.layout.segments = append(r.p.layout.segments, sealed)
	}
	return nil
}

// scan verifies the frames of segment i and records where it has to be cut. It returns an error for damage that must
// not be cut.
func (r *recovery) scan(i int) error {
	s := &r.found[i]
	if !r.follows(i) {
		r.cutFrom, r.cutPos = i, 0
		return nil
	}
	name := segmentName(r.p.dir, s.base)
	f, err := openSegment(r.files, name)
	if err != nil {
		return diskError(err, "open", name)
	}
	vouched := int64(0)
	if i == r.trusted {
		vouched = r.vouched
	}
	done, err := r.scanFrames(f, s, vouched)
	if err == nil {
		// A crash may have kept the entry of a linked frame without the new length of the file.
		if err = errors.Join(f.rewrite(vouched, done.sizeBytes), f.dropLinksAfter(s.sizeBytes)); err != nil {
			err = diskError(err, "write", name)
		}
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if done.sizeBytes < s.sizeBytes {
		r.cutFrom, r.cutPos = i, done.sizeBytes
	}
	if rewritten := s.header.rewritten; rewritten != nil { // the segment after it was never synced
		done.rewritten, done.end, done.compact = true, rewritten.end, rewritten.compact
		r.p.layout.next, r.p.rollNext = rewritten.follows, true
	}
	r.p.layout.segments = append(r.p.layout.segments, done)
	return nil
}

// follows reports whether the header of segment i is valid and continues the log.
func (r *recovery) follows(i int) bool {
	s := r.found[i]
	if s.broken != nil {
		return false
	}
	if i == r.trusted {
		return true // checked by checkTrusted
	}
	before := r.p.layout.segments[len(r.p.layout.segments)-1]
	if before.rewritten {
		return s.base == r.p.layout.next
	}
	return s.base == r.p.layout.next && s.header.raftIndex == r.p.layout.raftIndex &&
		s.header.beforeBase == before.base && s.header.beforeBytes == before.sizeBytes
}

// scanFrames verifies the frames of a segment from the last index entry below vouched on, and builds its index.
func (r *recovery) scanFrames(f File, s *foundSegment, vouched int64) (segment, error) {
	x, whole := readIndex(r.files, r.p.dir, s.base, r.p.options.IndexBytes, s.sizeBytes)
	onDisk := slices.Clone(x.entries)
	x.cut(vouched)
	hinted := len(x.entries) > 0
	done, err := r.scanFrom(f, s, x, vouched, false)
	var broken *badFrame
	if errors.As(err, &broken) && hinted {
		x.entries = x.entries[:0] // the index entry may be wrong: scan the whole segment
		done, err = r.scanFrom(f, s, x, vouched, false)
	}
	if errors.As(err, &broken) && r.endsSynced(s) {
		x.entries = append(x.entries[:0], onDisk...)
		x.cut(vouched)
		done, err = r.scanFrom(f, s, x, vouched, true)
	}
	s.scanned, s.indexed = x, whole && slices.Equal(x.entries, onDisk)
	return done, corruptOr(err, segmentName(r.p.dir, s.base), done.sizeBytes)
}

// Rewrite writes the bytes from pos to end again, in place. After a failed sync the kernel marks their pages as clean:
// they can be read, but a later sync skips them.
func Rewrite(f File, pos, end int64) error {
	_, err := io.CopyN(io.NewOffsetWriter(f, pos), io.NewSectionReader(f, pos, end-pos), end-pos)
	return err
}

// scanFrom verifies frames from the last entry of x on. It returns the valid part of the segment, and a *badFrame if
// that does not contain all data that was durable. If skip is true, it continues at vouched after an invalid frame.
func (r *recovery) scanFrom(f File, s *foundSegment, x *index, vouched int64, skip bool) (segment, error) {
	done := segment{base: s.base, raftIndex: s.header.raftIndex, maxTimeMs: noTime, beforeMs: s.header.beforeTime}
	scan := scanner{
		file: f, pos: segmentHeaderBytes, end: s.sizeBytes, chunk: scanChunk,
		next: s.base, raftIndex: s.header.raftIndex,
	}
	if n := len(x.entries); n > 0 {
		e := x.entries[n-1]
		scan.pos, scan.next, scan.raftIndex, done.maxTimeMs = int64(e.pos), x.offset(n-1), e.raftIndex, e.maxTimeMs
		scan.indexed = true
	}
	for {
		if scan.pos == vouched && !r.asVouched(s, scan.next, scan.raftIndex) {
			return done, bad("the log has offset %d and raft index %d where it was synced up to %d and %d",
				scan.next, scan.raftIndex, r.p.options.Synced.Next, r.p.options.Synced.RaftIndex)
		}
		pos, raftIndex := scan.pos, scan.raftIndex
		fr, err := scan.frame()
		done.sizeBytes = pos
		var broken *badFrame
		if errors.Is(err, io.EOF) || errors.As(err, &broken) && pos >= vouched {
			r.p.layout.next, r.p.layout.raftIndex = scan.next, scan.raftIndex
			return done, nil
		}
		if errors.As(err, &broken) && skip {
			scan.pos, scan.next, scan.raftIndex = vouched, r.p.options.Synced.Next, r.p.options.Synced.RaftIndex
			scan.buf, scan.at = scan.buf[:0], 0
			r.p.rollNext = true
			continue
		}
		if err != nil {
			return done, err
		}
		if pos < vouched && scan.pos > vouched {
			return done, bad("no frame ends at byte %d, up to which the log was synced", vouched)
		}
		if r.p.rollNext && pos == vouched {
			// Readers get here without passing the damage. Its latest append time is not known, but not above this one.
			done.maxTimeMs = max(done.maxTimeMs, fr.timeMs)
			x.add(fr, pos, done.maxTimeMs, raftIndex)
		} else if x.wants(pos) {
			x.add(fr, pos, done.maxTimeMs, raftIndex)
		}
		done.maxTimeMs = max(done.maxTimeMs, fr.timeMs)
	}
}

// endsSynced reports whether the SyncPoint is behind a frame of the segment.
func (r *recovery) endsSynced(s *foundSegment) bool {
	synced := r.p.options.Synced
	return synced != nil && synced.Segment == s.base && synced.SizeBytes > segmentHeaderBytes
}

// asVouched reports whether the scan agrees with the SyncPoint. It must be called at position vouched, and returns true
// if the SyncPoint is not in this segment.
func (r *recovery) asVouched(s *foundSegment, next Offset, raftIndex RaftIndex) bool {
	synced := r.p.options.Synced
	if synced == nil || synced.Segment != s.base || synced.SizeBytes == 0 {
		return true
	}
	return synced.Next == next && synced.RaftIndex == raftIndex
}

// cut removes the invalid data, the newest segments first, so that a crash in between leaves no gap.
func (r *recovery) cut() error {
	if r.cutFrom < 0 {
		return nil
	}
	torn := r.found[r.cutFrom]
	for _, s := range slices.Backward(r.found[r.cutFrom+1:]) {
		if err := removeSegment(r.files, r.p.dir, s.base); err != nil {
			return err
		}
	}
	r.found = r.found[:r.cutFrom+1]
	name := segmentName(r.p.dir, torn.base)
	f, err := openSegment(r.files, name)
	if err != nil {
		return diskError(err, "open", name)
	}
	err = r.keepTorn(f, torn)
	if err == nil && r.cutPos > 0 {
		err = truncate(f, r.cutPos, name)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if r.cutPos == 0 {
		r.found = r.found[:r.cutFrom]
		return removeSegment(r.files, r.p.dir, torn.base)
	}
	r.found[r.cutFrom].indexed = false
	return nil
}

// keepTorn copies the bytes that are about to be cut, and removes the copy of an earlier cut.
func (r *recovery) keepTorn(f File, s foundSegment) error {
	if s.sizeBytes <= r.cutPos {
		return nil
	}
	names, err := r.files.List(r.p.dir)
	if err != nil {
		return diskError(err, "list", r.p.dir)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, tornSuffix) {
			continue
		}
		if err := r.files.Remove(filepath.Join(r.p.dir, name)); err != nil {
			return diskError(err, "remove", filepath.Join(r.p.dir, name))
		}
	}
	name := strings.TrimSuffix(segmentName(r.p.dir, s.base), segmentSuffix) + tornSuffix
	if err := copyFile(r.files, f, r.cutPos, s.sizeBytes, name); err != nil {
		return err
	}
	if err := r.files.SyncDir(r.p.dir); err != nil {
		return diskError(err, "sync", r.p.dir)
	}
	return nil
}

// finish writes the indexes that the scan built, and makes the last segment the active one. The file of that is opened
// on first use.
func (r *recovery) finish() error {
	p := r.p
	p.layout.first = p.layout.next
	if len(p.layout.segments) == 0 {
		return nil
	}
	p.layout.first = p.layout.segments[0].base
	last := len(p.layout.segments) - 1
	if r.nothingNew() {
		p.layout.segments[last].synced = p.layout.segments[last].sizeBytes
	} else {
		p.unsynced, p.named = pathBelowRoot(p.dir, p.options.Root), p.handles.files.names.now()
	}
	for _, s := range r.found {
		if s.scanned == nil || s.indexed {
			continue
		}
		f, err := replaceIndex(r.files, p.dir, s.scanned)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return fmt.Errorf("close index: %w", err)
		}
	}
	s, x := p.layout.segments[last], r.found[last].scanned
	p.indexFile = p.handles.hintFile(indexName(p.dir, x.base))
	file := p.handles.file(segmentName(p.dir, x.base), s.synced < s.sizeBytes)
	p.layout.active = &handle{base: x.base, file: file, index: x, refs: 1}
	return nil
}

// nothingNew reports whether the log ends at the SyncPoint, so that everything is durable already.
func (r *recovery) nothingNew() bool {
	synced, last := r.p.options.Synced, r.p.layout.segments[len(r.p.layout.segments)-1]
	return synced != nil && r.cutFrom < 0 && synced.Segment == last.base && synced.SizeBytes == last.sizeBytes
}

func (r *recovery) corrupt(base Offset, pos int64, cause error) *fault.Error {
	return corruptAt(segmentName(r.p.dir, base), pos, cause)
}
