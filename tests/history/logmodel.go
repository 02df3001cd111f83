package history

import (
	"fmt"
	"math"

	"github.com/anishathalye/porcupine"
)

// order checks that the operations on each end of the log are linearizable.
func (p *Partition) order(first, next, at int64) error {
	if p.HasRetention {
		return nil // a record may be deleted before anyone has read it
	}
	final := func(offset int64) porcupine.Operation {
		return porcupine.Operation{Input: endOf{kind: sees, at: offset, exact: true}, Call: at, Return: at + 1}
	}
	ends := append(p.ends(), final(next))
	if err := Linearizable(endModel(p.next), ends); err != nil {
		return fmt.Errorf("%s, the end of the log: %w", p, err)
	}
	starts := append(p.starts(), final(first))
	if err := Linearizable(startModel(p.first), starts); err != nil {
		return fmt.Errorf("%s, the beginning of the log: %w", p, err)
	}
	return nil
}

// endOf is an operation on one end of the log.
type endOf struct {
	kind  endKind
	at    int64 // where it happens, or what a read saw
	count int64
	exact bool // of a read: the end is at, and not only beyond it
}

type endKind uint8

const (
	grows  endKind = iota // puts count records at an offset
	repeat                // was told that they are there already
	tries                 // may have put them there, or found them there, with a key
	sees                  // reads
	empty                 // reads nothing from an offset
	trims                 // moves the beginning to an offset, over count records
	trim                  // the same without an answer
)

// ends are the operations on the end of the log. An unanswered append has taken effect only if its records
// have been read.
func (p *Partition) ends() []porcupine.Operation {
	first := make(map[string]bool) // keys whose first copy was acknowledged as such
	for _, a := range p.appends {
		if a.outcome == Done && !a.stored.duplicate {
			first[a.key] = true
		}
	}
	var all []porcupine.Operation
	add := func(call, ret int64, o endOf) {
		all = append(all, porcupine.Operation{Input: o, Call: call, Return: ret})
	}
	for _, a := range p.appends {
		o := endOf{kind: grows, at: p.records[a.ids[0]].at, count: int64(len(a.ids))}
		switch {
		case a.outcome == Done && a.stored.duplicate:
			o.kind = repeat
			if !first[a.key] {
				o.kind = tries // the node itself repeated the call, so the first copy has no other answer
			}
			add(a.call, a.ret, o)
		case a.outcome == Done:
			add(a.call, a.ret, o)
		case a.outcome == Rejected || o.at < p.next || a.key != "" && first[a.key]:
			// It did nothing, or found what was there at the last check.
		case a.key != "":
			o.kind = tries
			add(a.call, math.MaxInt64, o)
		default:
			add(a.call, math.MaxInt64, o)
		}
	}
	for _, c := range p.reads {
		if c.page.next == c.from {
			if !c.stale {
				add(c.call, c.ret, endOf{kind: empty, at: c.from})
			}
			continue
		}
		full := int64(len(c.page.ids)) >= c.limit || c.page.truncated
		add(c.call, c.ret, endOf{kind: sees, at: c.page.next, exact: !full && !c.stale})
	}
	return all
}

// starts are the operations on the beginning of the log.
func (p *Partition) starts() []porcupine.Operation {
	var all []porcupine.Operation
	add := func(call, ret int64, o endOf) {
		all = append(all, porcupine.Operation{Input: o, Call: call, Return: ret})
	}
	pending := make(map[int64]bool) // a retry without an answer explains no more than the first attempt
	for _, c := range p.trims {
		switch {
		case c.outcome == Done:
			add(c.call, c.ret, endOf{kind: trims, at: c.before, count: c.deleted})
		case c.outcome == Unknown && !pending[c.before]:
			pending[c.before] = true
			add(c.call, math.MaxInt64, endOf{kind: trim, at: c.before})
		}
	}
	for _, c := range p.reads {
		whole := c.page.next-c.from == int64(len(c.page.ids))+c.page.skipped
		start := c.from + c.page.skipped
		if n := len(c.page.offsets); n > 0 && c.page.offsets[0] != start {
			whole = false // it was overtaken while it read
		}
		switch {
		case whole && c.page.skipped > 0 && c.stale:
			add(c.call, c.ret, endOf{kind: trims, at: start}) // the log begins there or later
		case whole && c.page.skipped > 0:
			add(c.call, c.ret, endOf{kind: sees, at: start, exact: true})
		case whole && len(c.page.ids) > 0 && !c.stale:
			add(c.call, c.ret, endOf{kind: sees, at: start})
		}
	}
	return all
}

// endModel is the end of a log as an object: the next offset.
func endModel(next int64) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return next },
		Step: func(state, input, _ any) (bool, any) {
			next, o := state.(int64), input.(endOf)
			switch o.kind {
			case grows:
				return next == o.at, o.at + o.count
			case repeat:
				return next >= o.at+o.count, next
			case tries:
				return next == o.at || next >= o.at+o.count, max(next, o.at+o.count)
			case empty:
				return next <= o.at, next
			}
			return next == o.at || !o.exact && next > o.at, next
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", input) },
	}
}

// startModel is the beginning of a log as an object: the first offset.
func startModel(first int64) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return first },
		Step: func(state, input, _ any) (bool, any) {
			first, o := state.(int64), input.(endOf)
			after := max(first, o.at)
			switch o.kind {
			case trims:
				return after-first == o.count, after
			case trim:
				return true, after
			}
			return first == o.at || !o.exact && first < o.at, first
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", input) },
	}
}
