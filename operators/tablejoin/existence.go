package tablejoin

import (
	"bytes"

	"leat/operators/joins"
)

// A semi or an anti join emits and retracts left rows only. Its right side has no ids, so equal rows are counted in
// one entry.
//
// Without a condition the right rows have no cells. A join key then has a single entry on that side, and its left rows
// are visited only when the entry appears or disappears. With a condition, the entry of each left row has the number of
// its partners, see stored.matches. So each pair is tested, unless the condition is a comparison, see ranks.go.

// applyExistence is like apply for a semi or an anti join.
func (j *joiner) applyExistence(c *change) (done bool) {
	if j.Comparison != nil && len(c.key) > 0 {
		j.rankRows(c)
	}
	if c.side == joins.Left {
		done = j.changeLeft(c)
	} else {
		done = j.changeRight(c)
	}
	if done && c.ranking != nil {
		j.sides[joins.Right].setSummary(c.key, &c.ranking.after)
	}
	return done
}

// begin replaces the rows of a change in their side, unless it is being continued, and finds the partners to read.
func (j *joiner) begin(c *change) {
	if !j.at.begun {
		j.replace(c)
	}
	if j.Comparison != nil && len(c.key) > 0 {
		j.summarize(c)
	}
}

// keeps reports whether a row of the change of a left row is in the result, if it has this number of counted partners.
func (j *joiner) keeps(c *change, r *row, partners uint64) bool {
	byRank, _ := j.matchesByRank(c, r.rank)
	return (partners > 0 || byRank) == (j.Existence == joins.Semi)
}

// rightRows returns the number of right rows with a join key. The join must have no condition.
func (j *joiner) rightRows(key []byte) uint64 {
	if len(key) == 0 {
		return 0
	}
	return j.sides[joins.Right].get(countedMember, &row{key: key}).copies
}

// counts reports whether a pair counts as a match, and whether the condition fails for it. A missing right row is nil.
func (j *joiner) counts(left, right []byte) (match, failed bool) {
	if right == nil {
		return false, false
	}
	holds, err := j.test(joins.Left, left, right)
	if err != nil {
		return j.Existence == joins.Anti, true // in both kinds of join, that is no reason to keep the row
	}
	return holds, false
}

// changeLeft applies the change of a left row.
func (j *joiner) changeLeft(c *change) (done bool) {
	at, lefts, counted := &j.at, &j.sides[joins.Left], j.Condition != nil && len(c.key) > 0
	if !at.begun {
		var before uint64
		if !counted {
			before = j.rightRows(c.key)
			at.matches = before
		} else if c.old.cells != nil {
			before = max(1, lefts.get(c.old.kind(), &c.old).matches) - 1
		}
		j.begin(c)
		if c.old.cells != nil && c.new.cells != nil && bytes.Equal(c.old.cells, c.new.cells) { // only the ids differ
			if counted {
				lefts.setMatches(&c.new, before)
			}
			return true
		}
		if c.old.cells != nil && j.keeps(c, &c.old, before) {
			j.make(joins.Left, c.old.cells, nil, true)
		}
	} else {
		j.begin(c)
	}
	if c.new.cells == nil {
		return true
	}
	if counted {
		if !j.countPartners(c) {
			return false
		}
		lefts.setMatches(&c.new, at.matches)
	}
	if j.keeps(c, &c.new, at.matches) {
		j.make(joins.Left, c.new.cells, nil, false)
	}
	return true
}

// countPartners counts the partners of a new left row in j.at.matches, until it is done or the batch is full.
func (j *joiner) countPartners(c *change) (done bool) {
	for e := j.partner(c); e != nil; e = j.partner(c) {
		if !j.hasRoom() {
			return false
		}
		j.size += 1 + len(e.cells) + c.size()
		match, failed := j.counts(c.new.cells, e.cells)
		if match {
			j.at.matches += e.copies
		}
		if failed {
			j.make(joins.Left, c.new.cells, e.cells, false) // a dead letter
		}
		j.at.entry++
	}
	return true
}

// changeRight applies the change of a right row.
func (j *joiner) changeRight(c *change) (done bool) {
	at, begins := &j.at, !j.at.begun
	j.begin(c)
	if begins && j.Condition == nil {
		if rows := j.rightRows(c.key); rows > 1 || rows == 1 && c.old.cells != nil {
			return true // the key had a row before, and still has one
		}
	}
	for e := j.partner(c); e != nil; e = j.partner(c) {
		if !j.hasRoom() {
			return false
		}
		if finished := j.revise(c, e); finished {
			at.entry, at.copy = at.entry+1, 0
		} else {
			at.copy++
		}
	}
	return true
}

// revise emits or retracts one of the left rows that an entry stands for, if the change of a right row alters its
// answer. finished means that there is nothing to do for further rows of the entry.
func (j *joiner) revise(c *change, e *stored) (finished bool) {
	lefts := &j.sides[joins.Left]
	left, read := lefts.cellsOf(c.key, e, &j.arena)
	j.size += 1 + len(c.key) + read + c.size()
	if left == nil {
		return true
	}
	rank, _ := splitMember(e.member)
	lost, _ := j.counts(left, c.old.testedWith(rank))
	gained, failed := j.counts(left, c.new.testedWith(rank))
	had, has := j.matchesByRank(c, rank)
	if failed && j.at.copy == 0 {
		j.make(joins.Left, left, c.new.cells, false) // a dead letter
	}
	if lost == gained && had == has {
		return true
	}
	others := max(1, e.matches) - 1 // partners besides the rows of the change
	if lost && others > 0 {
		others--
	}
	if others == 0 && (lost || had) != (gained || has) {
		j.make(joins.Left, left, nil, (gained || has) == (j.Existence == joins.Anti))
		if j.at.copy+1 < e.copies {
			return false // each row needs the count from before the change
		}
	}
	if j.Condition != nil && lost != gained {
		e.matches = 1 + others
		if gained {
			e.matches++
		}
		lefts.put(c.key, e)
	}
	return true
}

// testedWith returns the cells of a row if its pair with a row of a rank has to be tested, and otherwise nil.
func (r *row) testedWith(rank []byte) (cells []byte) {
	if joins.NeedsTest(class(r.rank), class(rank)) {
		return r.cells
	}
	return nil
}

// setMatches stores the number of partners in the entry of a row.
func (s *side) setMatches(r *row, partners uint64) {
	if e := s.get(r.kind(), r); e.copies > 0 {
		e.matches = 1 + partners
		s.put(r.key, &e)
	}
}
