package engine

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/pattern"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/keyedlog"
)

// Sinks have received the alarms that fire in the predecessor's state. So after the backfill, the job writes "cleared"
// for each key that fires only there, and "firing" for each key that fires only in its own state. The operator emits
// them, so that they pass through "select" and reach readers like any other change of an alarm.
//
// They are committed before the takeover, which then records where they begin. If the job ends in between, they count
// as backfill, and the next job writes them again.

// correctAlarms emits and commits these rows. The state of the job has to be saved, and the predecessor retired.
func (j *Job) correctAlarms(ctx context.Context) error {
	h, corrects := &j.handover, false
	for _, step := range slices.Sorted(maps.Keys(h.from.Alarms)) {
		op, number := j.flow.built.AlarmOperator(step)
		if op == nil {
			continue
		}
		list, err := h.corrections(ctx, h.from.Alarms[step], number)
		if err != nil {
			return fmt.Errorf("compare the alarms with those of the earlier version: %w", err)
		}
		fallback := j.clock.Now().UnixMilli() // the job has no watermark
		if at := h.old.ClosedBefore(0); at != math.MinInt64 && at != math.MaxInt64 {
			fallback = at
		}
		op.Correct(list, dataflow.Time(fallback))
		corrects = corrects || len(list) > 0
	}
	if !corrects {
		return nil
	}
	if err := j.drainer.drain(ctx, func(sink dataflow.Sink) (done, moved bool, err error) {
		j.deferral.mustSave = true // a recomputation could not derive these rows from the records
		return j.flow.graph.Advance(j.progress.advanced, sink)
	}); err != nil {
		return err
	}
	return j.commitDurably(ctx)
}

// corrections compares the keys that fire in two operators, given by their numbers in the predecessor's state and in
// the job's. The first is negative if there is none.
func (h *handover) corrections(ctx context.Context, oldNumber, number int) (list []pattern.Correction, _ error) {
	fired, err := h.firingKeys(ctx, h.from.ID, &h.old, oldNumber)
	if err != nil {
		return nil, err
	}
	fires, err := h.firingKeys(ctx, h.store.ID, &h.store.Saved, number)
	if err != nil {
		return nil, err
	}
	for key := range fires {
		if _, also := fired[key]; !also {
			list = append(list, pattern.Correction{Key: key, Fires: true})
		}
		delete(fired, key)
	}
	for key := range fired {
		list = append(list, pattern.Correction{Key: key})
	}
	slices.SortFunc(list, func(a, b pattern.Correction) int { return strings.Compare(a.Key, b.Key) })
	return list, nil
}

// firingKeys reads the keys that fire from the log of a version's keyed state.
func (h *handover) firingKeys(
	ctx context.Context, id string, saved *checkpoint.Checkpoint, number int,
) (map[string]struct{}, error) {
	if number < 0 || saved.Keyed == nil {
		return nil, nil
	}
	p, err := h.flow.topics.Partition(output.Keyed.Topic(id), 0)
	if err != nil {
		return nil, err
	}
	keys, reader := map[string]struct{}{}, keyedlog.Reader{Topics: h.flow.topics, ID: id}
	space := keyed.MapID(number, pattern.StatesSpace)
	err = reader.ReplaySpaces(ctx, saved.Keyed.From, p.Next, func(of keyed.ID, key, value []byte, _ bool) error {
		if of == space && pattern.IsFiring(value) {
			keys[string(key)] = struct{}{}
		} else if of == space {
			delete(keys, string(key))
		}
		return nil
	})
	return keys, err
}
