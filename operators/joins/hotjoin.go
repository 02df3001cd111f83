package joins

import (
	"bytes"
	"slices"

	"leat/dataflow"
)

// hotKeyBytes is the memory of the rows of one key above which a hotJoin takes them instead of the workbench.
const hotKeyBytes = 4 * stepBytes

// hotRows has the rows of a hot key. A few rows with other keys may be among them. They must not change during a
// hotJoin.
type hotRows interface {
	// isDue reports whether the joined rows that are due to a row have to be made.
	isDue(r rowView) bool
	// dueRows reads the rows of a side for which isDue is true.
	dueRows(side int) rowReader
	// contenders reads the due left rows, and at least those others that a due right row may be joined to.
	contenders() rowReader
	// partners reads at least the rows of a side between two times, and the due rows before them.
	partners(side int, from, to dataflow.Time) rowReader
}

// hotJoin joins the rows of a key that is too large for the workbench, as a block nested loop. It loads a piece of the
// due rows of one side, and lets them probe each piece of the other side until none of them needs further partners. The
// left rows probe first, and then the right ones. hotprobe.go has the rules for a single row.
//
// Its position is not stored. After a restart it begins again, and adds the same records to the list of joined rows.
type hotJoin struct {
	*Join
	source hotRows
	tester *owner // evaluates the condition

	// onMark is called for the rows of pairs that have no mark, perhaps repeatedly. If it is nil, each due row without
	// a mark is taken off unmatched if it has any partner.
	onMark    func(rowView)
	unmatched sideCounts

	side             int    // of probes
	key              []byte // of probes
	probes, partners piece
	pass             pass
	next             int // index in probes of the next row that probes the current partners
	nextPartner      int // index in partners at which that row has paused, or 0

	ranks  *reached // of partners; nil until it is needed
	chosen bitSet   // with once: the pieceRow.number of each due right row that is joined to a left row

	// Of the current step.
	made  []joined
	spent int // bytes of made, plus a charge for each tested pair
}

// pass is the purpose for which the probing rows read their partners.
type pass uint8

const (
	// screening is for a join with once. It drops the left rows that are not due and match no due right row, so that
	// these do not search for their first partners again and again.
	screening pass = iota
	joining
	// rejecting finds the first failed pair of each left row of a semi or an anti join whose answer is unknown. Keeping
	// these partners from the previous pass could take any amount of memory.
	rejecting
)

func newHotJoin(j *Join, source hotRows, onMark func(rowView)) *hotJoin {
	h := &hotJoin{Join: j, source: source, tester: j.newOwner(1), onMark: onMark}
	if j.once {
		h.probes.open(source.contenders())
	} else {
		h.probes.open(source.dueRows(Left))
	}
	return h
}

// pieceBytes is about the size of a piece, and of the joined rows of a step.
func (d *disk) pieceBytes() int { return d.hotBytes / (hotKeyBytes / stepBytes) }

// step loads a piece, or adds some joined rows to the list. It returns true when all have been added.
func (h *hotJoin) step() (done bool) {
	switch {
	case h.next < len(h.probes.rows):
		h.probeSome()
	case h.partners.more && slices.ContainsFunc(h.probes.rows, func(r pieceRow) bool { return !r.done }):
		h.loadPartners()
	case len(h.probes.rows) > 0:
		h.endPass()
	case h.probes.more:
		h.loadProbes()
	case h.side == Left && h.existence == Pairs:
		h.side = Right
		h.probes.open(h.source.dueRows(Right))
	default:
		return true
	}
	h.disk.addRun(h.made, h.tester.failed)
	h.made, h.spent, h.tester.failed = h.made[:0], 0, false
	return false
}

// loadProbes loads the next probing rows, as long as they have the same key.
func (h *hotJoin) loadProbes() {
	p, size, first := &h.probes, 0, joining
	p.more = p.read(func(r rowView) bool {
		if size == 0 {
			h.key = append(h.key[:0], r.key...)
		} else if size >= h.disk.pieceBytes() || !bytes.Equal(r.key, h.key) {
			return false
		}
		size += r.loadedBytes()
		isDue := h.source.isDue(r)
		if !isDue {
			first = screening
		}
		p.add(r, p.count(isDue))
		return true
	})
	h.beginPass(first)
}

// loadPartners loads the next partners, and lets all probing rows begin with them.
func (h *hotJoin) loadPartners() {
	p, size := &h.partners, 0
	p.clear()
	p.more = p.read(func(r rowView) bool {
		if size >= h.disk.pieceBytes() {
			return false
		}
		size += r.loadedBytes()
		number := p.count(h.source.isDue(r))
		if bytes.Equal(r.key, h.key) {
			p.add(r, number)
		}
		return true
	})
	h.next, h.ranks = 0, nil
}

func (h *hotJoin) beginPass(p pass) {
	rows := h.probes.rows
	h.pass, h.next = p, len(rows)
	for i := range rows {
		rows[i].matched, rows[i].done = false, p == screening && rows[i].isDue()
	}
	switch {
	case len(rows) == 0:
		h.probes.clear()
	case len(h.key) == 0:
		h.partners.more = false
	case h.once && h.side == Right: // the left rows have made all pairs
		h.partners.more = false
		for i := range rows {
			rows[i].matched = h.chosen.has(rows[i].number)
		}
	case p == screening:
		h.partners.open(h.source.dueRows(Right))
	default:
		from, _ := h.reach.span(h.side, rows[0].t)
		_, to := h.reach.span(h.side, rows[len(rows)-1].t)
		h.partners.open(h.source.partners(1-h.side, from, to))
	}
}

// endPass drops the probing rows that need no further pass.
func (h *hotJoin) endPass() {
	p := &h.probes
	switch h.pass {
	case screening:
		p.rows = slices.DeleteFunc(p.rows, func(r pieceRow) bool { return !r.isDue() && !r.matched })
		h.beginPass(joining)
	case joining:
		for i := range p.rows {
			h.conclude(&p.rows[i])
		}
		p.rows = slices.DeleteFunc(p.rows, func(r pieceRow) bool { return r.matched || !r.failed })
		h.beginPass(rejecting)
	case rejecting:
		p.clear()
	}
}
