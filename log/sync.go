package log

import (
	"errors"
	"fmt"
)

// Sync makes all records that were appended before the call durable, including the names of the files, and returns the
// position after them. It does not access the disk if there is nothing new. Appends and reads continue meanwhile. A
// failed sync is not retried: after it the partition takes no more writes.
func (p *Partition) Sync() (SyncPoint, error) {
	p.maintenance.Lock()
	defer p.maintenance.Unlock()
	p.reader.replay.forget()
	return p.sync()
}

// sync is Sync for callers that hold maintenance.
func (p *Partition) sync() (SyncPoint, error) {
	p.layout.mu.Lock()
	if err := p.writable(); err != nil {
		p.layout.mu.Unlock()
		return SyncPoint{}, err
	}
	point := p.layout.syncPoint()
	var dirty []segment
	for i := range p.layout.segments {
		if s := p.layout.segments[i]; s.synced < s.sizeBytes {
			dirty = append(dirty, s)
		}
	}
	dirs, named := p.unsynced, p.named
	p.unsynced = nil
	p.layout.mu.Unlock()

	for _, s := range dirty {
		if err := p.syncSegment(s); err != nil {
			return SyncPoint{}, p.fail(err)
		}
	}
	for _, dir := range dirs {
		if err := p.syncNames(dir, named); err != nil {
			return SyncPoint{}, p.fail(diskError(err, "sync", dir))
		}
	}
	// The cache may have synced and closed a file meanwhile, and that sync may have failed.
	if err := p.handles.failed.error(); err != nil {
		return SyncPoint{}, p.fail(fmt.Errorf("sync %s: %w", p.dir, err))
	}
	p.layout.markSynced(dirty)
	p.handles.trim()
	return point, nil
}

// syncNames makes the names in dir durable that were created up to the time made. The parent directories are shared
// with other partitions.
func (p *Partition) syncNames(dir string, made nameTime) error {
	files := p.handles.files
	if dir == p.dir {
		return files.SyncDir(dir)
	}
	return files.names.sync(files, dir, made)
}

// markSynced records what is durable: the segments that were in the list when the sync began, with their length at that
// time.
func (l *layout) markSynced(done []segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.segments {
		for _, s := range done {
			if s.base == l.segments[i].base {
				l.segments[i].synced = s.sizeBytes
			}
		}
	}
}

func (p *Partition) syncSegment(s segment) error {
	name := segmentName(p.dir, s.base)
	p.layout.mu.Lock()
	h := p.layout.active
	if h != nil && h.base == s.base {
		p.handles.retain(h)
	} else {
		h = nil
	}
	p.layout.mu.Unlock()
	if h == nil {
		h = p.handles.lookup(s.base)
	}
	if h != nil {
		defer p.handles.release(h)
		if err := h.file.Sync(); err != nil {
			return diskError(err, "sync", name)
		}
		return nil
	}
	f, err := openSegment(p.options.FS, name)
	if err != nil {
		return diskError(err, "open", name)
	}
	if err := f.Sync(); err != nil {
		return errors.Join(diskError(err, "sync", name), f.Close())
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("close %s: %w", name, err)
	}
	return nil
}
