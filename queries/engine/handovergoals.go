package engine

import (
	"maps"
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/input"
	"leat/queries/stored/checkpoint"
)

// A pass of a handover reads each input up to the offsets of the predecessor. A new input has no such offsets:
//
//   - A topic is read to its end. So is the loaded side of a join, because the other side waits for that.
//   - A database table is read to a cut that has the other tables at the predecessor's offsets, so that the backfill
//     shows a state of the database. A pass that knows no such cut emits nothing, unless the predecessor has stopped
//     and can name none. The table is then read to the newest cut.

// counterpart returns the progress in old that corresponds to a source in own, or nil if old does not read its topic.
func (h *handover) counterpart(old, own *checkpoint.Checkpoint, source int) (found *checkpoint.SourceProgress) {
	topic, before := own.Sources[source].TopicID, 0
	if source < len(h.from.Counterparts) {
		if i := h.from.Counterparts[source]; i >= 0 && i < len(old.Sources) && old.Sources[i].TopicID == topic {
			return &old.Sources[i]
		}
	}
	for _, s := range own.Sources[:source] {
		if s.TopicID == topic {
			before++
		}
	}
	for i := 0; i < len(old.Sources) && before >= 0; i++ {
		if old.Sources[i].TopicID == topic {
			found, before = &old.Sources[i], before-1
		}
	}
	return found
}

// setGoals sets h.read and h.emitted for the pass to h.old. It also chooses where bounded database tables end.
func (h *handover) setGoals() (err error) {
	readers := h.flow.sources.Readers
	h.read, h.emitted = make([]log.Offset, len(readers)), make([]log.Offset, len(readers))
	for i, r := range readers {
		h.read[i], h.emitted[i] = h.goalOf(r)
	}
	var ends map[string]log.Offset
	needsCut := func(r *input.Reader) bool { return r.Source.Cuts && (h.isNew(r) || r.Source.UntilEnd && r.Stop < 0) }
	h.silent = false
	if !h.retired && slices.ContainsFunc(readers, needsCut) {
		if ends, err = h.chooseCut(); err != nil {
			return err
		}
	}
	for i, r := range readers {
		if h.isNew(r) {
			end, err := h.endOfNewInput(r, ends)
			if err != nil {
				return err
			}
			h.read[i], h.emitted[i] = max(r.Next, end), max(r.Next, end)
		} else if h.silent { // a later pass may have to emit at these offsets
			h.read[i] = max(r.Next, h.emitted[i])
		}
	}
	return nil
}

// chooseCut returns the ends of the complete tables in the cut for new inputs. It sets h.silent, Pass.Incomplete, and
// the ends of bounded tables.
func (h *handover) chooseCut() (map[string]log.Offset, error) {
	newest, copying, err := cuts.NewestEnds(h.flow.plan, h.flow.topics, h.store.Docs)
	if err != nil || copying != nil {
		h.silent, h.pass.Incomplete = !h.lacksRound(), !h.lacksRound()
		return newest, err
	}
	last, atLast, isWhole := h.from.LastCut(), maps.Clone(newest), true
	for _, r := range h.flow.sources.Readers {
		if r.Source.Cuts && r.Source.UntilEnd && r.Stop < 0 {
			r.Stop = max(r.Next, newest[r.Topic])
		}
		if last == nil || !r.Source.Cuts || r.Source.Writer != nil || r.Source.UntilEnd {
			continue
		}
		if cut, ok := last.Sources[r.Source.Info.Source()]; ok {
			at := cut.Topics[h.store.Saved.Sources[r.Input].TopicID]
			atLast[r.Topic], isWhole = at.End, isWhole && at.Whole && !r.Source.ReadsAny(at.PendingColumns)
		}
	}
	switch {
	case h.lacksRound() || !h.isPastPredecessor(newest):
	case last == nil:
		h.silent = !h.pass.Halting
	case !isWhole: // the predecessor has to continue to a later cut
		h.silent, h.pass.Incomplete = true, h.pass.Halting
	default:
		h.silent = h.isPastPredecessor(atLast)
		return atLast, nil
	}
	return newest, nil
}

// isNew reports whether the pass reads a partition regardless of the predecessor's offsets.
func (h *handover) isNew(r *input.Reader) bool {
	if _, continues := h.from.Backfills[r.Topic]; continues || h.retired || len(h.old.Sources) == 0 {
		return false
	}
	was := h.counterpart(&h.old, &h.store.Saved, r.Input)
	isLoading := func(p checkpoint.PartitionProgress) bool { return p.Stop != nil && !p.Finished() }
	return was == nil || h.from.NewTables && r.Source.Cuts && r.Source.Table ||
		r.Source.Static && !slices.ContainsFunc(was.Partitions, isLoading)
}

// goalOf returns the elements of h.read and h.emitted that follow from the predecessor's offsets.
func (h *handover) goalOf(r *input.Reader) (read, emitted log.Offset) {
	if end, continues := h.from.Backfills[r.Topic]; continues {
		return max(r.Next, end), max(r.Next, end)
	}
	own := &h.store.Saved
	was := h.counterpart(&h.old, own, r.Input)
	if was == nil || int(r.Partition) >= len(was.Partitions) || h.from.NewTables && r.Source.Cuts && r.Source.Table {
		return r.Next, r.Next
	}
	at := &was.Partitions[r.Partition]
	read = max(at.Offset, r.Next)
	if at.Again != nil {
		read = max(read, *at.Again)
	}
	if at.Emitted == nil || at.Again != nil || !h.flow.plan.Changes || r.Source.Static {
		return read, read
	}
	began := &own.Sources[r.Input].Partitions[r.Partition]
	return read, max(*at.Emitted, began.From, began.Seeded)
}

// isPastPredecessor reports whether the ends of a cut include changes that the predecessor has yet to emit.
func (h *handover) isPastPredecessor(ends map[string]log.Offset) bool {
	for i, r := range h.flow.sources.Readers {
		if ends[r.Topic] > h.emitted[i] && r.Source.Writer == nil && !r.Source.UntilEnd && !h.isNew(r) {
			return true
		}
	}
	return false
}

// endOfNewInput returns the offset up to which the pass reads a new input. ends is the result of chooseCut.
func (h *handover) endOfNewInput(r *input.Reader, ends map[string]log.Offset) (log.Offset, error) {
	if r.Source.UntilEnd && r.Stop >= 0 {
		return r.Stop, nil
	}
	if end, isWhole := ends[r.Topic]; isWhole {
		return end, nil
	}
	_, err := r.Refresh(h.flow.topics)
	return r.End, err
}

// readOnRecords is by how much readOn extends a pass at a time.
const readOnRecords = 256

// readOn extends a pass that has reached the offsets of a predecessor which has failed at a late row. The job reads on
// while a longer delay keeps its watermark below the predecessor's, because raiseWatermarks would make that row late
// again. The operators emit nothing beyond the predecessor's watermark meanwhile.
func (h *handover) readOn() error {
	if h.from.FailedAtLateRow == nil || h.retired || h.watermark == dataflow.MaxTime || h.flow.plan.PairsOnArrival ||
		!h.isAt(h.read) {
		return nil
	}
	if failed, err := h.from.FailedAtLateRow(h.old.Generation); err != nil || !failed {
		return err
	}
	s := h.flow.sources
	for i, r := range s.Readers {
		if r.Source.Apart || r.Source.Cuts || s.Times[i].Watermark(i) >= h.watermark {
			continue
		}
		if _, err := r.Refresh(h.flow.topics); err != nil {
			return err
		}
		h.read[i] = max(r.Next, min(r.End, r.Next+readOnRecords))
	}
	return nil
}
