package joins

// These are the rules of match.go and existence.go for a row that sees its partners one piece at a time. A pair is due
// to the row with the higher rank, and that row makes it. With once, the left row makes it instead.

// testsPerPair is about how many tests of a pair take as long as storing it.
const testsPerPair = 16

// probeSome lets the next rows probe the current partners, until the step is full.
func (h *hotJoin) probeSome() {
	for ; h.next < len(h.probes.rows); h.next++ {
		if r := &h.probes.rows[h.next]; !r.done && !h.probe(r) {
			return
		}
		h.nextPartner = 0
	}
}

// probe tests r with the current partners in its reach. It returns false if it has paused.
func (h *hotJoin) probe(r *pieceRow) (ended bool) {
	first, end := h.partners.between(h.reach.span(h.side, r.t))
	if h.existence != Pairs && h.comparison != nil && end-first > fewPartners && h.compareRanks(r, first, end) {
		first = end
	}
	for i := max(first, h.nextPartner); i < end && !r.done; i++ {
		if h.spent >= h.disk.pieceBytes() {
			h.nextPartner = i
			return false
		}
		partner := &h.partners.rows[i]
		switch {
		case h.existence != Pairs:
			h.tryExistence(r, partner)
		case h.once:
			h.tryOnce(r, partner)
		default:
			h.tryPair(r, partner)
		}
	}
	r.done = r.done || end < len(h.partners.rows)
	return true
}

// compareRanks is like owner.compareRanks for the partners [first, end). It reports whether they need no tests.
func (h *hotJoin) compareRanks(left *pieceRow, first, end int) (known bool) {
	if h.ranks == nil {
		h.ranks = newReached()
	}
	x := h.ranks
	for i := max(first, int(x.last)+1); i < end; i++ {
		r := &h.partners.rows[i]
		x.add(h.comparison, r.t, h.tester.rankOfCells(Right, r.t, r.cells))
		x.last = int64(i)
	}
	from, _ := h.reach.span(Left, left.t)
	left.matched, known = x.decide(h.comparison, h.tester.rankOfCells(Left, left.t, left.cells), from)
	left.done = left.matched
	return known
}

// test evaluates the condition for a probing row and a partner, and returns their joined row.
func (h *hotJoin) test(r, partner *pieceRow) (p joined, holds, fails bool) {
	left, right := r, partner
	if h.side == Right {
		left, right = partner, r
	}
	p = joined{max(left.t, right.t), pair{left.place(), right.place()}, [2][]byte{left.cells, right.cells}}
	h.spent += p.loadedBytes() / testsPerPair
	holds, err := h.tester.testCells(p.t, p.cells)
	return p, holds && err == nil, err != nil
}

func (h *hotJoin) tryExistence(left, right *pieceRow) {
	switch p, holds, fails := h.test(left, right); {
	case holds:
		left.matched, left.done = true, true
	case fails && h.pass == rejecting:
		p.t, left.done = left.t, true
		h.push(p)
	case fails:
		left.failed = true
	}
}

func (h *hotJoin) tryOnce(left, right *pieceRow) {
	p, holds, fails := h.test(left, right)
	if !holds && !fails {
		return
	}
	left.matched, left.done = true, true
	if h.pass == screening {
		return
	}
	if right.isDue() {
		h.chosen.add(right.number)
	}
	if right.t > left.t && right.isDue() || right.t <= left.t && left.isDue() {
		h.pushPair(p, left, right)
	}
}

// tryPair makes the pair of r and an earlier partner. A later one can only show that r is not unmatched.
func (h *hotJoin) tryPair(r, partner *pieceRow) {
	isLater := compareRows(partner.rowView, r.rowView) > 0
	if isLater && (r.matched || !h.outer[h.side] && !h.countsAtEnd(r)) {
		r.done = true
		return
	}
	if p, holds, fails := h.test(r, partner); holds || fails {
		r.matched = true
		if !isLater {
			h.pushPair(p, r, partner)
		}
	}
}

// countsAtEnd reports whether conclude has to count a row if it has a partner.
func (h *hotJoin) countsAtEnd(r *pieceRow) bool {
	return h.marks && h.onMark == nil && r.mark == unmarked
}

// conclude is called for a row that has seen all the partners that it needs.
func (h *hotJoin) conclude(r *pieceRow) {
	switch {
	case !r.isDue():
	case r.matched && h.existence == Semi, !r.matched && !r.failed && h.outer[h.side]:
		h.push(alone(&r.rowView))
	case r.matched && h.countsAtEnd(r):
		h.unmatched[h.side]--
	}
}

func (h *hotJoin) pushPair(p joined, rows ...*pieceRow) {
	h.push(p)
	for _, r := range rows {
		if h.marks && h.onMark != nil && r.mark == unmarked {
			r.mark = marked
			h.onMark(r.rowView)
		}
	}
}

// push adds a joined row to those of the step, unless it has been emitted.
func (h *hotJoin) push(p joined) {
	if !h.progress.covers(&p) {
		h.made = append(h.made, p)
		h.spent += p.loadedBytes()
	}
}

func (p *joined) loadedBytes() int { return loadedRowBytes + len(p.cells[Left]) + len(p.cells[Right]) }

// bitSet is a set of small numbers that are not negative.
type bitSet []uint64

func (s *bitSet) add(n int) {
	for len(*s) <= n/64 {
		*s = append(*s, 0)
	}
	(*s)[n/64] |= 1 << (n % 64)
}

func (s bitSet) has(n int) bool { return n/64 < len(s) && s[n/64]&(1<<(n%64)) != 0 }
