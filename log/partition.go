package log

import (
	"fmt"
	"sync"

	"leat/internal/iolock"
)

// Options are the settings of a partition. A zero value means the default.
type Options struct {
	// FS is the file system, OS() by default. With a *FileCache the partition shares its limit of open files with
	// others.
	FS FS
	// SegmentBytes is the length from which a new segment is created, 64 MiB by default, at most 2 GiB. A segment is
	// longer by up to one frame, or one payload file, see Batch.Abandon.
	SegmentBytes int64
	// IndexBytes is the distance between index entries, 16 KiB by default. A read in the middle of a segment scans up
	// to that much to find its frame.
	IndexBytes int
	// OpenSegments is how many sealed segments are kept ready for readers, 4 by default. Each costs a file descriptor
	// and up to 36 bytes of memory per IndexBytes.
	OpenSegments int
	// Synced is where the log was durable at the last checkpoint. With the zero SyncPoint, nothing was durable, and
	// every frame is verified. Nil means that there is no checkpoint: then all segments except the last are assumed to
	// be complete.
	Synced *SyncPoint
	// Repair is called when a read finds damage. It calls fill with frames of another replica that have at least the
	// records of the damage, and returns nil once fill has succeeded: then the read continues. The read returns an error
	// of kind Unavailable as it is. Nil means that there are no other replicas.
	Repair func(d Damage, fill func(frames []byte) error) error
	// Exclusive calls its argument, which replaces files, while no Snapshot of the partition is in use, or returns an
	// error. Nil means that there are no Snapshots.
	Exclusive func(replace func() error) error
	// Unpacker decodes packed batches. Without one, Read fails at them.
	Unpacker *Unpacker
	// Root is a directory above the partition's own whose name is known to be durable, the parent by default. Sync
	// makes the names below it durable.
	Root string
}

const (
	defaultSegmentBytes = 64 << 20
	maxSegmentBytes     = 2 << 30
	defaultIndexBytes   = 16 << 10
	defaultOpenSegments = 4
)

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = OS()
	}
	if o.SegmentBytes <= 0 {
		o.SegmentBytes = defaultSegmentBytes
	}
	o.SegmentBytes = min(o.SegmentBytes, maxSegmentBytes)
	if o.IndexBytes <= 0 {
		o.IndexBytes = defaultIndexBytes
	}
	if o.OpenSegments <= 0 {
		o.OpenSegments = defaultOpenSegments
	}
	if o.Exclusive == nil {
		o.Exclusive = func(replace func() error) error { return replace() }
	}
	return o
}

// SyncPoint is a position in a log up to which everything was durable. If it is saved and passed to Open after a
// restart, Open can distinguish damage from a torn write.
type SyncPoint struct {
	Segment   Offset    // base of the segment with the position
	SizeBytes int64     // the position in that segment's file, 0 if there is no file yet
	Next      Offset    // one past the last record before it
	RaftIndex RaftIndex // of the last frame before it
}

// Partition is the log of one partition: records numbered from First to Next, in segment files in one directory that
// nothing else uses. There are no gaps, unless Rewrite has removed records.
//
// Append, CutAfter and Close must be called by one goroutine at a time, the writer. All other methods may run at any
// time. After a failed write or sync every later Append, Sync and CutAfter fails with that error; reads continue.
//
// The layout has the segments and the range of records. The reader finds and reads frames in it. The methods here
// append, sync and remove.
type Partition struct {
	dir     string
	options Options
	handles handles
	layout  layout
	reader

	timestamps timestampIndex
	rewritten  Offset // see RewrittenTo; guarded by layout.mu

	// Lock order: timestamps.mu, repairing, writer, maintenance, layout.mu, then the locks of handles.
	repairing   iolock.Mutex // one repair at a time; held while Options.Repair asks other nodes
	exchanging  Offset       // the segment whose damage can only be repaired by exchanging it; guarded by repairing
	writer      sync.Mutex   // Append, CutAfter, Close
	maintenance sync.Mutex   // Sync, DropTrimmed, CutAfter, Close

	out       gather // guarded by writer
	indexFile File   // of the active segment; guarded by writer
	restored  string // the last segment whose header Open has restored
	rollNext  bool   // the active segment is damaged: the next Append begins another one; guarded by writer
	// unpackedBytes is the unpacked size of the batches appended to the active segment since Open; guarded by writer.
	unpackedBytes int64
	linked        lastLink // since Open; guarded by writer

	// The rest is guarded by layout.mu.
	failed   error    // the first failed write or sync
	unsynced []string // directories with names that may not be durable
	named    nameTime // time after the last of those names was created
	waiters  waiters
}

// First is the offset of the first record that can be read.
func (p *Partition) First() Offset { return p.layout.firstOffset() }

// Next is the offset that the next record appended will get.
func (p *Partition) Next() Offset { return p.layout.nextOffset() }

// Continue makes the next record get an offset, unless Next is above it already. Records before the offset are trimmed.
// Open forgets it if no record has been appended since.
func (p *Partition) Continue(at Offset) {
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	if len(p.layout.segments) == 0 {
		p.layout.next = max(p.layout.next, at) // the first segment begins there
	}
	p.layout.least, p.layout.first = max(p.layout.least, at), max(p.layout.first, at)
}

// Tail returns Next and the latest append time of the records before it, which may include removed ones. ok is false if
// there never were any.
func (p *Partition) Tail() (next Offset, timeMs int64, ok bool) {
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	timeMs = noTime
	for i := range p.layout.segments {
		timeMs = max(timeMs, p.layout.segments[i].maxTimeMs, p.layout.segments[i].beforeMs)
	}
	return p.layout.end(), timeMs, timeMs != noTime
}

// Restored returns the name of a file whose header Open has restored, "" if there is none.
func (p *Partition) Restored() string { return p.restored }

// End returns the position after the last record. It can be saved as a SyncPoint after a later Sync.
func (p *Partition) End() SyncPoint {
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	return p.layout.syncPoint()
}

// LastRaftIndex is the raft index of the last frame appended, trimmed or not, 0 if there was none.
func (p *Partition) LastRaftIndex() RaftIndex {
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	return p.layout.raftIndex
}

// SizeBytes is the length of all segment files, including trimmed records whose files still exist. Index files are not
// counted.
func (p *Partition) SizeBytes() int64 {
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	var total int64
	for i := range p.layout.segments {
		total += p.layout.segments[i].sizeBytes
	}
	return total
}

// Close closes the files without a sync. Reads in progress finish; later calls fail.
func (p *Partition) Close() error {
	p.writer.Lock()
	defer p.writer.Unlock()
	p.maintenance.Lock()
	defer p.maintenance.Unlock()
	p.layout.mu.Lock()
	if p.layout.closed {
		p.layout.mu.Unlock()
		return nil
	}
	p.layout.closed = true
	p.waiters.wake(&p.layout)
	active := p.layout.active
	p.layout.active = nil
	p.layout.mu.Unlock()

	p.handles.close()
	p.unpacking.close()
	if active == nil {
		return nil
	}
	p.handles.discard(active)
	if err := p.indexFile.Close(); err != nil {
		return fmt.Errorf("close index in %s: %w", p.dir, err)
	}
	return nil
}

// writable returns nil, or an error if the partition is closed or has failed. The caller must hold layout.mu.
func (p *Partition) writable() error {
	if p.layout.closed {
		return p.layout.errClosed()
	}
	if p.failed != nil {
		return fmt.Errorf("the log in %s takes no writes after an earlier error: %w", p.dir, p.failed)
	}
	return nil
}

// fail makes every later write fail with err.
func (p *Partition) fail(err error) error {
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	if p.failed == nil {
		p.failed = err
	}
	return err
}
