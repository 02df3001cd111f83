package fsm

import (
	"io"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
)

// CheckState verifies the files that a start reads: the image and the state log after it. If they are damaged, it
// replaces them by a new image of the state in memory and reports that to the Repairer.
func (m *Machine) CheckState(done <-chan struct{}) error {
	m.images.making.Lock()
	damage, err := m.replaceState(done)
	m.images.making.Unlock()
	if damage == nil || err != nil {
		return err
	}
	if m.dir.repairer != nil {
		m.dir.repairer.Restored(damage.Error())
	}
	return m.Sync()
}

// replaceState writes a new image if the state on disk is damaged, and returns the damage. The caller holds making.
func (m *Machine) replaceState(done <-chan struct{}) (damage, err error) {
	m.store.mu.RLock()
	stateLog := m.store.stateLog
	m.store.mu.RUnlock()
	if stateLog == nil {
		return nil, nil
	}
	ref := m.images.current()
	if damage = m.images.verify(ref); damage == nil {
		damage = verifyFrom(stateLog, ref.next, done)
	}
	if damage == nil || fault.KindOf(damage) == fault.Unavailable {
		return nil, nil
	}
	// Readers of the state log after the new image begin with a new segment. The older ones are removed.
	if err := stateLog.Seal(); err != nil {
		return nil, err
	}
	m.writer.Lock()
	now := m.freezeAlways()
	m.writer.Unlock()
	return damage, m.images.save(now, func(w io.Writer) io.Writer { return m.throttled(w, done) })
}

// verify reads an image and returns what is wrong with it.
func (i *images) verify(ref imageRef) error {
	if ref.index == 0 {
		return nil
	}
	name := i.dir.image(ref.index)
	f, err := i.dir.fs.Open(name)
	if err != nil {
		return fault.New(fault.Corrupt, "corrupt", "%w", err)
	}
	defer func() { _ = f.Close() }()
	sections, _, err := imageSections(f)
	for body := []byte{0}; err == nil && len(body) > 0; {
		body, err = sections.next()
	}
	if err != nil {
		return fault.New(fault.Corrupt, "corrupt", "image %s: %w", name, err)
	}
	return nil
}

// verifyFrom reads the records of a log from an offset on and returns what is wrong with them.
func verifyFrom(p *log.Partition, from log.Offset, done <-chan struct{}) error {
	var frames log.Frames
	var err error
	for from < p.Next() {
		if tick.IsClosed(done) {
			return nil
		}
		if frames, err = p.ReadStored(from, 1<<20, frames.Bytes()); err != nil {
			return err
		}
		from = frames.Next()
	}
	return nil
}
