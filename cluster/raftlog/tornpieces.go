package raftlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"leat/log"
)

// A batch and its pieces are synced at the same time, so a power cut may keep the batch without them. That is a torn
// write too. A start therefore only applies a batch with new pieces when it knows that the batch was synced, or has
// verified them. DB.confirm lets it know that of every batch that was acknowledged, unless a power cut followed.

// heldBatch is a complete batch that is not applied yet.
type heldBatch struct {
	records  []record
	pos, end int64
}

// hasNewPieces reports whether the record was written together with pieces. Those of a copy were durable before.
func (r *record) hasNewPieces() bool { return r.flags&(flagLinked|flagCopied) == flagLinked }

// take applies a batch, or holds it back if its pieces or those of an earlier batch may be torn.
func (s *scan) take(b heldBatch) {
	s.held = append(s.held, b)
	synced := max(s.recovery.reached, s.recovery.journal.commit.durable.Load())
	for len(s.held) > 0 {
		first := &s.held[0]
		if s.last && s.seg.base+uint64(first.end) > synced &&
			slices.ContainsFunc(first.records, func(r record) bool { return r.hasNewPieces() }) {
			return
		}
		s.apply(first)
		s.held = s.held[1:]
	}
}

func (s *scan) apply(b *heldBatch) {
	for i := range b.records {
		r := &b.records[i]
		s.recovery.index.apply(&r.header, r.body, s.seg, r.pos)
	}
}

// settleHeld applies the batches that are still held back, and makes their pieces durable. It cuts the segment before
// the first one with a torn piece.
func (s *scan) settleHeld() error {
	for i := range s.held {
		b := &s.held[i]
		for _, r := range b.records {
			if !r.hasNewPieces() {
				continue
			}
			_, l, _ := readLinked(r.body) // checkType has done the same
			for k := range l.pieces {
				torn, err := s.recovery.journal.payloads.settle(&l, k)
				if err != nil {
					return err
				}
				if torn {
					return s.cut(b.pos, s.seg.end)
				}
			}
		}
		s.apply(b)
	}
	return nil
}

// settle verifies piece k of an entry. Unless the piece is torn, settle writes it again and syncs it, see log.Rewrite.
// Damage that no interrupted write explains is kept for a repair, because the entry may have been acknowledged.
func (p *payloads) settle(l *layout, k int) (torn bool, err error) {
	c := &l.pieces[k]
	name := log.PayloadName(p.dir, c.File)
	file, err := p.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("open a payload file: %w", err)
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	data := make([]byte, c.Bytes)
	switch n, err := file.ReadAt(data, c.Offset); {
	case n < len(data) && errors.Is(err, io.EOF):
		return true, nil
	case n < len(data):
		return false, fmt.Errorf("read %s: %w", name, err)
	case checksum(0, data) != c.Checksum && l.lacksSector(k, data):
		return true, nil
	}
	if _, err := file.WriteAt(data, c.Offset); err != nil {
		return false, writeError(name, err)
	}
	if err := file.Sync(); err != nil {
		return false, fmt.Errorf("sync raft log %s: %w", name, err)
	}
	return false, nil
}

// lacksSector reports whether data, the bytes of piece k, may be what an interrupted write leaves. Each block was
// written by itself, so its end or its part of any sector may be zeros.
func (l *layout) lacksSector(k int, data []byte) bool {
	at := l.pieces[k].Offset
	for _, c := range l.cutouts {
		if c.piece != k {
			continue
		}
		block := data[:c.end-c.start]
		data = data[len(block):]
		if trailingZeros(block) > c.zeros {
			return true
		}
		for block = block[:len(block)-c.zeros]; len(block) > 0; {
			n := min(int64(len(block)), sectorSize-at%sectorSize)
			if allZero(block[:n]) {
				return true
			}
			block, at = block[n:], at+n
		}
		at += int64(c.zeros)
	}
	return false
}
