package over

import "leat/operators/internal/entry"

// The partial results of an aggregate such as count_distinct are as large as their rows, so the branches cannot have
// them. Instead each partition stores one partial result, which holds the frame that was computed last. It gets to
// another frame by adding and retracting rows. The state of the call has the bounds of the pieces, and that result.

func (a *aggregator) appendHeld(dst []byte) []byte {
	for _, s := range a.held {
		dst = appendInts(dst, s.lo, s.hi)
	}
	return a.Encode(dst, totalSlot)
}

func (a *aggregator) readHeld(state []byte) {
	in := &entry.Reader{Src: state}
	for k := range a.held {
		a.held[k] = span{readInt(in), readInt(in)}
	}
	a.c.w.note(a.Decode(totalSlot, in.Src))
}

// slideTo moves toward a frame as far as the budget of the step allows, and reports whether it has got there.
func (a *aggregator) slideTo(frame pieces) (done bool) {
	w := a.c.w
	for k, want := range frame {
		for have := &a.held[k]; *have != want; {
			switch {
			case have.size() == 0 && have.lo != want.lo:
				*have = span{want.lo, want.lo}
			case w.slid >= w.budget:
				return false
			case have.lo < want.lo:
				a.release(w.row(have.lo))
				have.lo++
			case have.hi > want.hi:
				have.hi--
				a.release(w.row(have.hi))
			case have.lo > want.lo:
				have.lo--
				a.hold(w.row(have.lo))
			default:
				a.hold(w.row(have.hi))
				have.hi++
			}
		}
	}
	return true
}

func (a *aggregator) hold(r *row) {
	a.c.w.slid += workOf(r.bytes())
	a.addRow(totalSlot, r)
}

func (a *aggregator) release(r *row) {
	a.c.w.slid += workOf(r.bytes())
	a.Retract(totalSlot, a.c.arguments(r), r.key)
}

// replaceHeld tells the aggregates that slide about a change at a position. old is nil for an insertion, and next for a
// removal.
func (w *window) replaceHeld(at int, old, next *row) {
	for _, c := range w.calls {
		for k := 0; c.slides() && k < len(pieces{}); k++ {
			a, s := c.aggregate, &c.aggregate.held[k]
			inside, before := s.has(at), at < s.lo
			if old != nil && inside {
				a.release(old)
				s.hi--
			} else if old != nil && before {
				*s = span{s.lo - 1, s.hi - 1}
			}
			if next != nil && inside {
				a.hold(next)
				s.hi++
			} else if next != nil && before {
				*s = span{s.lo + 1, s.hi + 1}
			}
		}
	}
}
