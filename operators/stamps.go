package operators

import "leat/dataflow"

// The final rows of a query keep their event times when another query reads them. Project passes them to the result
// log, and EventTime takes them from its records.

// Stamp is what a final row has besides its members.
type Stamp struct {
	Time      dataflow.Time // event time
	Watermark dataflow.Time // decides whether the row is late, see dataflow.Batch.Watermarks
	Reached   dataflow.Time // no later row has a lower Watermark; MinTime if the row does not tell
}

// OrderedStamp returns the stamp of a row in a stream that is in the order of event times.
func OrderedStamp(t dataflow.Time) Stamp { return Stamp{t, t, t} }

// Stamping says which times the output rows of a Project have.
type Stamping struct {
	// End is the column with the end of a row's window, whose last instant is its event time; -1 = the batch has them.
	End int
	// Unordered adds the watermarks of the rows.
	Unordered bool
}

// Stamp gives the output rows Times, and perhaps Watermarks.
func (p *Project) Stamp(s Stamping) { p.stamping = &s }

// stamp adds the times of a row to the output.
func (o *projection) stamp(s *Stamping, b *dataflow.Batch, row int32) {
	if s.End >= 0 {
		o.out.Times = append(o.out.Times, dataflow.Time(b.Columns.Cols[s.End].Value(int(row)).Int()).Minus(1))
		return
	}
	o.out.Times = append(o.out.Times, b.Times[row])
	if s.Unordered {
		o.out.Watermarks = append(o.out.Watermarks, b.Watermarks[row])
	}
}

// Stamps returns the stamp of a row of another query. If it has none, the row is a dead letter with the reason.
type Stamps func(b *dataflow.Batch, row int) (s Stamp, reason string)

// readStamps does the work of Process for rows with stamps. The highest event time of the partition is the highest
// Stamp.Reached.
func (e *EventTime) readStamps(b *dataflow.Batch, out dataflow.Emitter) {
	highest, kept := e.highest[b.Source], b.Selected[:0]
	for _, row := range b.Selected {
		s, reason := e.c.Stamps(b, int(row))
		if reason != "" {
			out.Dead(b, int(row), reason)
			continue
		}
		highest = max(highest, s.Reached)
		b.Times[row], b.Watermarks[row] = s.Time, max(e.watermark(b.Source, highest), s.Watermark.Minus(e.c.DelayMs))
		kept = append(kept, row)
	}
	e.highest[b.Source], b.Selected = highest, kept
}
