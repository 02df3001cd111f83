package aggregates

import (
	"bytes"
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// Runs are compacted and sets are deleted in steps, between which the job can commit and evict. Each step of a
// compaction moves the lowest values of some runs to a new one, and leaves a valid set. So a job that stops in between
// does not have to continue it.

const (
	// tidyBytes is how much a step writes or deletes.
	tidyBytes = 512 << 10
	// mergeFactor says when a run is merged with all smaller ones: when these are so many times as large together. That
	// bounds the disk use of repeated values, and the number of runs grows only with the logarithm of their size.
	mergeFactor = 3
)

// Tidy takes a step of the work that is due at a watermark, and reports whether there was any.
func (s *SpilledValues) Tidy(w dataflow.Time) (worked bool) {
	if s.compaction == nil && len(s.due) == 0 {
		return s.sets.Len() > 0 && s.deleteExpired(w)
	}
	for written := int64(0); written < tidyBytes && (s.compaction != nil || len(s.due) > 0); {
		written += s.compact()
	}
	return true
}

// runsToMerge returns the runs that are due for a compaction.
func (h *setHeader) runsToMerge() (due []runSize) {
	runs := slices.SortedFunc(slices.Values(h.runs), func(x, y runSize) int { return cmp.Compare(x.bytes, y.bytes) })
	var smaller int64
	for i, r := range runs {
		if smaller >= mergeFactor*r.bytes {
			due = runs[:i+1]
		}
		smaller += r.bytes
	}
	return due
}

// compaction merges some runs of a set.
type compaction struct {
	from   []*runReader
	merged *valueCursor
	to     runWriter
}

// compact continues the running compaction or begins the next one, and returns how many bytes it has written.
func (s *SpilledValues) compact() (written int64) {
	var h setHeader
	if s.compaction != nil {
		h = s.header(s.compaction.to.name)
	} else {
		h = s.beginCompaction()
	}
	c := s.compaction
	if c == nil {
		return 0
	}
	for c.to.added < tidyBytes {
		if !c.merged.next() {
			s.compaction = nil
			break
		}
		c.to.add(c.merged.value, c.merged.count)
	}
	written = c.to.flush()
	h.grow(c.to.run, written)
	for _, r := range c.from {
		h.grow(r.run, -r.trim())
	}
	s.putHeader(c.to.name, h)
	return written
}

// beginCompaction takes the first set that is due, and returns its new header. It does nothing more if the set has been
// compacted in the meantime.
func (s *SpilledValues) beginCompaction() setHeader {
	name := s.due[0]
	s.due = s.due[1:]
	h := s.header(name)
	runs := h.runsToMerge()
	if len(runs) == 0 {
		return h
	}
	c := &compaction{to: runWriter{sets: s.sets, name: name, run: h.addRun()}}
	var cursors []*valueCursor
	for _, run := range runs {
		r := s.readRun(name, run.number)
		r.removes = true
		c.from, cursors = append(c.from, r), append(cursors, &r.valueCursor)
	}
	c.merged, s.compaction = mergeValues(cursors), c
	return h
}

// expireAt schedules the deletion of a set.
func (s *SpilledValues) expireAt(name []byte, w dataflow.Time) {
	member := append(entry.AppendTime(nil, w), name...)
	s.sets.Put(nil, member, nil)
	if s.expires == nil || bytes.Compare(member, s.expires) < 0 {
		s.expires, s.deleted = member, nil
	}
}

// deleteExpired deletes some entries of the sets that have expired, and reports whether there were any.
func (s *SpilledValues) deleteExpired(w dataflow.Time) (some bool) {
	for size := 0; size < tidyBytes && s.findExpired(w); some = true {
		name := s.expires[8:]
		var entries []keyed.Entry
		for member, value := range s.sets.Scan(name, append(slices.Clip(s.deleted), 0)) {
			entries = append(entries, keyed.Entry{Member: member, Value: value})
			if size += len(member) + len(value); size >= tidyBytes {
				break
			}
		}
		for _, e := range entries {
			s.sets.Remove(name, e.Member, len(e.Value))
			s.deleted = e.Member
		}
		if size < tidyBytes {
			s.sets.Remove(nil, s.expires, 0)
			s.deleted = nil
		}
	}
	return some
}

// findExpired reports whether a set has expired. s.expires is then the member of its expiry entry.
func (s *SpilledValues) findExpired(w dataflow.Time) bool {
	if s.expires == nil || entry.ReadTime(s.expires) > w {
		return false
	}
	for member := range s.sets.Scan(nil, s.expires) {
		if len(member) != 8+setNameBytes {
			keyed.Fail(entry.ErrDamaged)
		}
		s.expires = member
		return entry.ReadTime(member) <= w
	}
	s.expires = nil
	return false
}
