package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/operators/tables"
	"leat/queries/engine/internal/state"
	"leat/queries/stored/checkpoint"
)

// If the topic of a table has lost records, a job that takes over seeds the table: it copies the rows from the state
// that its predecessor has saved, and reads the topic from the offsets of that state on. All other state follows from
// these rows, as it would from records. The predecessor may run meanwhile, and the passes begin afterwards.
//
// Invariants:
//
//  1. While Checkpoint.Seeding is set, the job reads no record, and its tables emit nothing. It commits only so that
//     rows can be evicted.
//  2. Each claim of such a checkpoint takes the offsets of the predecessor anew, and the job first deletes the rows
//     that it finds. So the rows and the offsets stem from one checkpoint, whatever has happened before a crash.

// seedBytes is how much of the predecessor's state the job reads between two safepoints.
const seedBytes = 64 << 10

// inheritOffsets sets the progress of the seeded sources in next to that of the predecessor's saved state.
func (h *handover) inheritOffsets(next *checkpoint.Checkpoint) (err error) {
	if h.old, _, err = h.load(); err != nil {
		return err
	}
	old := h.old.SavedEpoch()
	next.Sources, next.Rows = slices.Clone(next.Sources), checkpoint.RowCounts{}
	for _, s := range h.from.Seeds {
		own := &next.Sources[s.Source]
		if s.From >= len(old.Sources) || old.Sources[s.From].TopicID != own.TopicID {
			return fault.New(fault.Unprocessable, "state_incompatible", "the earlier version has no rows of topic %q",
				h.flow.plan.Sources[s.Source].Topic)
		}
		own.Partitions = slices.Clone(own.Partitions)
		read := old.Sources[s.From].Partitions
		for number, was := range read[:min(len(read), len(own.Partitions))] {
			at := &own.Partitions[number]
			at.Offset, at.Seeded, at.From, at.Again, at.Highest = was.Offset, was.Offset, was.From, was.Again, was.Highest
			at.Floating, at.Emitted = nil, nil
			next.Rows.Used += int64(max(0, was.Offset-was.From))
		}
	}
	r := old.Rows // the counters do not tell sources apart
	if len(h.from.Seeds) == len(next.Sources) && len(old.Sources) == len(next.Sources) {
		next.Rows = checkpoint.RowCounts{Used: r.Used, Filtered: r.Filtered, Late: r.Late, DeadLettered: r.DeadLettered}
	}
	next.Rows.In = next.Rows.Used + next.Rows.Filtered + next.Rows.Late + next.Rows.DeadLettered
	return nil
}

// seeding is one attempt to seed the tables of a job.
type seeding struct {
	job     *Job
	seeders []*tables.Seeder // indexed like Predecessor.Seeds
	unseen  int              // bytes read since the last safepoint
}

// seed copies the rows of the checkpoint from which the claim has taken the offsets.
func (j *Job) seed(ctx context.Context) (err error) {
	defer keyed.Recover(&err)
	s, h := &seeding{job: j}, &j.handover
	for _, seed := range h.from.Seeds {
		cells, err := j.plan.CellsOf(seed)
		if err != nil {
			return fault.New(fault.Unprocessable, "state_incompatible", "the rows of the earlier version %v", err)
		}
		first := slices.IndexFunc(j.flow.lanes, func(l *lane) bool { return l.Input == seed.Source })
		s.seeders = append(s.seeders, j.flow.built.Tables[first].NewSeeder(cells, seed.LooseNames))
	}
	if err := s.repeat(ctx, (*tables.Seeder).Clear); err != nil {
		return err
	}
	if err := s.copyRows(ctx); err != nil {
		return fmt.Errorf("copy the rows of the earlier version: %w", err)
	}
	if err := s.repeat(ctx, (*tables.Seeder).Rekey); err != nil {
		return err
	}
	if err := j.commitDurably(ctx); err != nil {
		return err
	}
	next := j.store.Saved
	next.Epoch, next.Seeding = next.Epoch+1, false
	return j.store.Commit(ctx, next, bus.Txn{})
}

// repeat takes a step with each seeder until it is done.
func (s *seeding) repeat(ctx context.Context, step func(*tables.Seeder) (done bool, err error)) (err error) {
	for _, seeder := range s.seeders {
		for done := false; !done; {
			if done, err = step(seeder); err != nil {
				return fault.New(fault.Unprocessable, "row_failed", "in the state of the earlier version, %w", err)
			}
			if err := s.pause(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *seeding) copyRows(ctx context.Context) error {
	j, h := s.job, &s.job.handover
	add := func(node, size int, to func(*tables.Seeder) error) error {
		for i, seed := range h.from.Seeds {
			if seed.Number != node {
				continue
			}
			if err := to(s.seeders[i]); fault.As(err) != nil || ctx.Err() != nil {
				return cmp.Or(err, context.Cause(ctx))
			} else if err != nil {
				return fault.New(fault.Corrupt, "corrupt_record", "%w", err)
			}
		}
		if s.unseen += size; s.unseen < seedBytes {
			return nil
		}
		return s.pause(ctx)
	}
	err := state.Other{
		Topics: j.flow.topics, ID: h.from.ID, Saved: &h.old,
		Keyed: func(id keyed.ID, key, value []byte, deleted bool) error {
			node, space := id.Numbers()
			return add(node, len(key)+len(value), func(to *tables.Seeder) error {
				return to.AddKeyed(space, key, value, deleted)
			})
		},
		Logged: func(node int, e dataflow.StateEntry) error {
			return add(node, len(e.Key)+len(e.Value), func(to *tables.Seeder) error { return to.AddLogged(e) })
		},
	}.Replay(ctx)
	if err != nil || h.old.Keyed != nil {
		return err
	}
	// Without Keyed, the checkpoint does not say where its state ends in the logs.
	now, _, err := h.load()
	if err == nil && now.Keyed != nil {
		return fault.New(fault.Unavailable, "not_ready", "it has saved its state again")
	}
	return err
}

// pause keeps the copied rows within the limits of the job.
func (s *seeding) pause(ctx context.Context) error {
	j := s.job
	s.unseen = 0
	if j.state.Keyed.ChangedBytes() >= j.pace.mostKeyedBytes() {
		if err := j.commits.commitState(ctx); err != nil {
			return err
		}
	}
	if err := j.safepoint.pause(ctx); err != nil {
		return err
	}
	return j.state.Limits.Check()
}
