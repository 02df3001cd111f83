package oracle

// timeExpr returns the event time of the source that partition p belongs to; nil for the append time.
func (e *evaluation) timeExpr(p int) *Expr {
	if j := e.c.right(p); j != nil {
		return j.EventTime
	}
	return e.q.EventTime
}

// delay returns how far the watermark of partition p stays behind.
func (e *evaluation) delay(p int) int64 {
	if j := e.c.right(p); j != nil {
		return j.OutOfOrder + e.q.Lateness
	}
	return e.q.OutOfOrder + e.q.Lateness
}

// watermark returns the watermark of partition p before offset. highest is the highest event time of the rows before
// it, nil if there are none. With "max_delay" it is an append time.
func (e *evaluation) watermark(p int, highest *int64, offset int, marks []Mark) (w int64, moved bool) {
	if highest != nil {
		w, moved = *highest-e.delay(p), true
	}
	for _, m := range marks {
		if m.Offset <= offset && (!moved || m.Watermark > w) {
			w, moved = m.Watermark, true
		}
	}
	return w, moved
}

// excused returns the time from which the watermark of a partition is derived at a log time.
func (e *evaluation) excused(p int, logMs int64) int64 {
	for _, gap := range e.c.Gaps {
		if e.q.MaxDelay && e.timeExpr(p) != nil && gap[0] < logMs && logMs < gap[1] {
			return gap[0]
		}
	}
	return logMs
}

// judgedBy returns the watermark by which a row with event time t is judged, and the value of highest after the row.
func (e *evaluation) judgedBy(p, offset int, highest *int64, marks []Mark, t, appendMs int64) (
	w int64, moved bool, after *int64) {
	if e.q.MaxDelay && e.timeExpr(p) != nil {
		appendMs = e.excused(p, appendMs)
		return appendMs - e.delay(p), true, &appendMs
	}
	w, moved = e.watermark(p, highest, offset, marks)
	if moves, ok := e.moves(p, t, appendMs); ok && (highest == nil || moves > *highest) {
		highest = &moves
	}
	return w, moved, highest
}
