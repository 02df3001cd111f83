package oneshot

import (
	"context"
	"errors"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/node/workload"
	"leat/queries/output"
)

// joinInput has the rows of both sides of a join. If they do not fit in memory, it keeps only their keys and times, and
// reads the records of the result a second time.
type joinInput struct {
	join    *Join
	reader  output.Reader
	limits  Limits
	account *workload.Account

	rows     [2][]joinRow
	held     int // bytes of rows
	skipped  [2]int
	keysOnly bool // the JSON of the rows has been dropped
}

func (in *joinInput) source(side int) *Source { return [2]*Source{&in.join.Left, &in.join.Right}[side] }

// read adds the rows of one side, and has the results of scan.run.
func (in *joinInput) read(ctx context.Context, side int, r Range) (next log.Offset, consumed int, err error) {
	room, unread := in.limits.room(), in.limits.Bytes
	if side == 0 {
		room -= room / 4 // the right side has to advance too
	}
	s := &scan{source: in.source(side), account: in.account, kept: in.held}
	defer func() { in.skipped[side] = s.skipped }()
	return s.run(ctx, in.reader, r, in.limits.Records, func() (bool, error) {
		first := len(in.rows[side])
		bytes := in.join.keep(s, &in.join.sides[side], &in.rows[side], max(0, min(unread, room-in.held)))
		unread -= bytes
		in.held += bytes
		switch {
		case in.keysOnly:
			in.drop(in.rows[side][first:])
		case in.held >= room:
			in.keysOnly = true
			in.drop(in.rows[0])
			in.drop(in.rows[1])
		}
		s.kept = in.held
		return unread > 0 && in.held < room, nil
	})
}

func (in *joinInput) drop(rows []joinRow) {
	for i := range rows {
		in.held -= len(rows[i].row)
		rows[i].row = ""
	}
}

// reload restores the JSON of the wanted rows of one side, which Limits.Answer bounds. It continues past the deadline
// of ctx, because the result covers all that has been read by then.
func (in *joinInput) reload(ctx context.Context, side int) error {
	var wanted []*joinRow
	for i := range in.rows[side] {
		if r := &in.rows[side][i]; r.wanted {
			wanted = append(wanted, r)
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	s, r := &scan{source: in.source(side)}, Range{From: wanted[0].offset, End: wanted[len(wanted)-1].offset + 1}
	_, _, err := s.run(context.WithoutCancel(ctx), in.reader, r, in.limits.Records, func() (bool, error) {
		for row, offset := range s.batch.Offsets {
			if len(wanted) > 0 && wanted[0].offset == offset && !s.bad[row] {
				wanted[0].row = string(in.join.sides[side].rows.append(nil, &s.batch, row))
				wanted = wanted[1:]
			}
		}
		if err := s.task.Step(); !errors.Is(err, context.DeadlineExceeded) {
			return true, err
		}
		return true, nil
	})
	if err == nil && len(wanted) > 0 {
		return fault.New(fault.Unavailable, "overloaded",
			"the node has too little memory to keep the records of this join, and some of them were deleted while it ran; "+
				"try again")
	}
	return err
}
