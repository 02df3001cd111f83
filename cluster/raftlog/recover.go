package raftlog

import (
	"fmt"
	"path/filepath"
	"slices"

	"leat/log"
)

// recovery reads the files of a log into its journal and index. No other goroutine uses them yet, so it needs no lock.
type recovery struct {
	journal   *journal
	index     *index
	indexFile *indexFile

	reached    uint64   // LSN up to which the log is known to have been synced
	unverified []part   // what was not read, because the index file covers it
	segments   []uint64 // sequence numbers, oldest first
}

// run recovers the log, or creates one if the directory is empty. On return all of it is durable.
func (r *recovery) run() error {
	j := r.journal
	if err := j.fs.MkdirAll(j.dir); err != nil {
		return fmt.Errorf("create %s: %w", j.dir, err)
	}
	if err := r.list(); err != nil {
		return err
	}
	if err := r.loadWatermark(); err != nil {
		return err
	}
	if err := r.removeOld(); err != nil {
		return err
	}
	saved, err := r.indexFile.load()
	if err != nil {
		return err
	}
	r.reached = max(j.watermark.last.end, saved.end.lsn())
	if n := len(r.segments); n == 0 || saved.end.sequence < r.segments[0] || saved.end.sequence > r.segments[n-1] {
		saved = savedIndex{}
	}
	if err := r.readSegments(&saved); err != nil {
		return err
	}
	r.measurePayloads()
	if err := r.verifyNeeded(saved.end); err != nil {
		return err
	}
	if err := r.makeDurable(); err != nil {
		return err
	}
	return j.freePayloads()
}

// list finds the segments and the payload files.
func (r *recovery) list() error {
	names, err := r.journal.fs.List(r.journal.dir)
	if err != nil {
		return fmt.Errorf("list %s: %w", r.journal.dir, err)
	}
	for _, name := range names {
		if n, ok := parseSegmentName(name); ok {
			r.segments = append(r.segments, n)
		}
		if n, ok := log.ParsePayloadName(name); ok {
			r.journal.payloads.files[n] = &payloadFile{number: n}
		}
	}
	slices.Sort(r.segments)
	return nil
}

// measurePayloads finds the sizes of the payload files that entries refer to. It also adds those that are missing, so
// that they can be repaired. A file that cannot be opened is reported when its pieces are read.
func (r *recovery) measurePayloads() {
	p := r.journal.payloads
	for number := range r.index.payloadFiles() {
		f := &payloadFile{number: number}
		p.files[number] = f
		if file, err := p.fs.Open(log.PayloadName(p.dir, number)); err == nil {
			size, _ := file.Size()
			f.size = wholePages(size)
			_ = file.Close() // only read
		}
	}
}

// loadWatermark opens the watermark file, or creates it in an empty directory.
func (r *recovery) loadWatermark() error {
	j := r.journal
	found, err := j.watermark.load()
	if err != nil || found {
		return err
	}
	if len(r.segments) > 0 {
		return corrupt(filepath.Join(j.dir, watermarkName), 0, "the file is missing, but there are segments")
	}
	if err := j.fs.SyncDir(filepath.Dir(filepath.Clean(j.dir))); err != nil {
		return fmt.Errorf("sync the directory of %s: %w", j.dir, err)
	}
	return j.watermark.create(watermark{first: 1})
}

// removeOld removes the segments before the watermark's first one, which a crash left behind, and checks that none is
// missing after it.
func (r *recovery) removeOld() error {
	j := r.journal
	first := j.watermark.last.first
	for len(r.segments) > 0 && r.segments[0] < first {
		name := filepath.Join(j.dir, segmentName(r.segments[0]))
		if err := removeFile(j.fs, name); err != nil {
			return err
		}
		if err := removeFile(j.fs, name+tornSuffix); err != nil {
			return err
		}
		r.segments = r.segments[1:]
	}
	for i, n := range r.segments {
		if want := first + uint64(i); n != want {
			return truncated(filepath.Join(j.dir, segmentName(want)), 0, "the segment is missing")
		}
	}
	return nil
}

// readSegments opens the segments, reads them from the position of the index file on, and makes the last one active.
func (r *recovery) readSegments(saved *savedIndex) error {
	j := r.journal
	for i, n := range r.segments {
		seg, err := r.openSegment(n)
		if err != nil {
			return err
		}
		s := scan{
			recovery: r, seg: seg, file: segmentReader{seg: seg},
			last: i == len(r.segments)-1, covered: n < saved.end.sequence,
		}
		if n == saved.end.sequence {
			s.index = saved
		}
		valid, err := s.run()
		if err != nil {
			return err
		}
		if valid {
			j.bytes.Add(seg.end)
			j.linked = s.linked
			continue
		}
		// A crash interrupted the creation of the segment, so nothing else was written to it.
		j.segments = j.segments[:len(j.segments)-1]
		if err := seg.release(); err != nil {
			return fmt.Errorf("close %s: %w", seg.name, err)
		}
		if err := removeFile(j.fs, seg.name); err != nil {
			return err
		}
	}
	if len(j.segments) > 0 {
		return nil
	}
	first := j.watermark.last.first
	if r.reached > 0 {
		name := filepath.Join(j.dir, segmentName(first))
		return truncated(name, 0, "all segments are missing, the log had reached LSN %d", r.reached)
	}
	return j.createSegment(first, 0)
}

func (r *recovery) openSegment(sequence uint64) (*segment, error) {
	j := r.journal
	seg := &segment{name: filepath.Join(j.dir, segmentName(sequence)), sequence: sequence}
	file, err := j.fs.Open(seg.name)
	if err != nil {
		return nil, fmt.Errorf("open raft log segment: %w", err)
	}
	seg.file = file
	seg.users.Store(1)
	j.segments = append(j.segments, seg)
	return seg, nil
}

// makeDurable syncs what was read, because raft relies on it from now on, and saves the watermark.
func (r *recovery) makeDurable() error {
	j := r.journal
	seg, end := j.active(), j.end().lsn()
	if end < r.reached {
		return truncated(seg.name, seg.end, "the log ends at LSN %d, it had reached %d", end, r.reached)
	}
	for _, seg := range j.segments {
		if err := r.rewrite(seg); err != nil {
			return err
		}
	}
	if err := j.fs.SyncDir(j.dir); err != nil {
		return fmt.Errorf("sync %s: %w", j.dir, err)
	}
	for _, rep := range r.index.replicas {
		rep.durable, rep.durableTerm = rep.lastIndex(), rep.state.Term
	}
	j.commit.advance(end)
	return j.watermark.save(j.segments[0].sequence, end)
}

// rewrite writes the part of a segment that may not be durable again, and syncs it.
func (r *recovery) rewrite(seg *segment) error {
	known := max(r.reached, r.journal.commit.durable.Load())
	if known >= seg.base+uint64(seg.end) {
		return nil
	}
	pos := int64(0)
	if known > seg.base {
		pos = int64(known - seg.base)
	}
	if err := log.Rewrite(seg.file, pos, seg.end); err != nil {
		return writeError(seg.name, err)
	}
	return seg.sync()
}
