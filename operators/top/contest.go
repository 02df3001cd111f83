package top

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/dataflow"
)

// If a Stream ranks by time, or by another value that rises, each row displaces an earlier one. Most rows of a busy
// ranking are then displaced within their batch. So these rows first compete in memory, and only those that are left at
// the end of the batch are stored. The state after a batch is the same as if each row had been stored at once.

// contests has the busy rankings of the current batch.
type contests struct {
	slots [maxContests]contestSlot // by the hash of a ranking
	open  int                      // slots with a contest
}

// contestSlot belongs to the last ranking that has stored a row, until that has got a contest.
type contestSlot struct {
	hash, stored uint32 // of the ranking, and the number of its rows that were stored at once
	contest      *contest
}

// contest has the first rows of a ranking that is full, in order.
type contest struct {
	per  []byte
	rows []contender
	last dataflow.Time // replaces the entry in expiry.lasts
}

type contender struct {
	rank []byte // with the position
	row  int    // in the batch; -1 for a stored row
}

// These limit the memory of the contests, and the time for each row.
const (
	maxContests    = 64
	maxContenders  = 128
	maxContestRank = 256 // bytes, also of the values of Per
)

// of returns the contest of a ranking, or nil.
func (cs *contests) of(per []byte) *contest {
	if cs.open == 0 {
		return nil
	}
	if c := cs.slots[codecs.KeyHash(per)%maxContests].contest; c != nil && bytes.Equal(c.per, per) {
		return c
	}
	return nil
}

// remove drops the contest of a ranking, which must have one.
func (cs *contests) remove(per []byte) {
	cs.slots[codecs.KeyHash(per)%maxContests] = contestSlot{}
	cs.open--
}

func (c *contest) admits(rank []byte) bool {
	return bytes.Compare(rank, c.rows[len(c.rows)-1].rank) <= 0
}

// enter adds a row that admits has accepted, and drops the last one.
func (c *contest) enter(rank []byte, row int) {
	last := len(c.rows) - 1
	var buffer []byte
	if c.rows[last].row >= 0 { // the rank of a stored row must not be overwritten
		buffer = c.rows[last].rank[:0]
	}
	at, _ := slices.BinarySearchFunc(c.rows[:last], rank, func(x contender, rank []byte) int {
		return bytes.Compare(x.rank, rank)
	})
	copy(c.rows[at+1:], c.rows[at:])
	c.rows[at] = contender{append(buffer, rank...), row}
}

// noteKept is called after a row of the ranking s.per has been stored. It opens a contest if that has happened often
// enough in this batch to pay for reading the ranking.
func (s *Stream) noteKept(t dataflow.Time) {
	cs := &s.contests
	if s.N == 1 || s.many != nil || s.end() > maxContenders || max(len(s.per), len(s.rank)) > maxContestRank {
		return
	}
	hash := codecs.KeyHash(s.per)
	slot := &cs.slots[hash%maxContests]
	if slot.hash != uint32(hash>>32) {
		slot.hash, slot.stored = uint32(hash>>32), 0
	}
	slot.stored++
	if slot.contest != nil || int(slot.stored) < 3+s.end()/8 {
		return
	}
	if n, _ := s.finalsOf(s.per); n < s.end() {
		return
	}
	c := contest{per: bytes.Clone(s.per), rows: make([]contender, 0, s.end()), last: t}
	for member, value := range s.order.Scan(s.per, nil) {
		c.rows = append(c.rows, contender{rankOf(member, value), -1})
	}
	slot.contest = &c
	cs.open++
}

// endContests is called at the end of a batch.
func (s *Stream) endContests(b *dataflow.Batch) (err error) {
	for i := 0; s.contests.open > 0 && err == nil; i++ {
		if c := s.contests.slots[i].contest; c != nil {
			err = s.endContest(c, b)
		}
	}
	return err
}

// endContest stores the rows of the batch that are left in a contest.
func (s *Stream) endContest(c *contest, b *dataflow.Batch) error {
	s.contests.remove(c.per)
	if s.ttl > 0 {
		s.setLast(c.per, c.last)
	}
	current := s.standing
	defer func() { s.standing = current }()
	for _, winner := range c.rows {
		if winner.row < 0 {
			continue
		}
		s.standing = standing{per: c.per, rank: winner.rank}
		if err := s.keep(b, winner.row); err != nil {
			return err
		}
	}
	return nil
}
