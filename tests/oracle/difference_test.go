package oracle

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// letter is a record of the late or dead-letter log.
type letter struct {
	Partition *int    `json:"partition"`
	Offset    *int64  `json:"offset"`
	Operator  string  `json:"operator"`
	Reason    string  `json:"reason"`
	Value     string  `json:"value_b64"`
	Topic     *string `json:"topic"`
}

// difference says in what the engine departs from the oracle, nil if in nothing.
func difference(c *Case, want *Outcome, got *observed) error {
	if n := got.counts; n.In != n.Used+n.Filtered+n.Late+n.DeadLettered {
		return fmt.Errorf("rows got lost: %+v", n)
	}
	if c.Query.UntilEnd && got.stateBytes != 0 {
		return fmt.Errorf("%d bytes of state are left at the end", got.stateBytes)
	}
	if err := sameResults(c.Query, want, got); err != nil {
		return err
	}
	late := make([][]string, len(c.Logs))
	dead := make([][]string, len(c.Logs))
	var failed []string
	for _, text := range slices.Concat(got.late, got.dead) {
		var l letter
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			return fmt.Errorf("letter %s: %w", text, err)
		}
		switch {
		case l.Topic == nil || !c.reads(*l.Topic):
			return fmt.Errorf("a letter of another topic: %s", text)
		case l.Operator == "":
			p := c.partitionOf(*l.Topic, *l.Partition)
			late[p] = append(late[p], text)
		case l.Reason == "":
			return fmt.Errorf("a dead letter without a reason: %s", text)
		case l.Partition == nil:
			failed = append(failed, l.Operator+" "+l.Value)
		default:
			p := c.partitionOf(*l.Topic, *l.Partition)
			dead[p] = append(dead[p], fmt.Sprintf("%d %s %s", *l.Offset, l.Operator, l.Value))
		}
	}
	c.mergeSides(want, late, dead)
	for p := range c.Logs {
		if err := sameList(fmt.Sprintf("late row of partition %d", p), want.Late[p], late[p]); err != nil {
			return err
		}
		if err := sameDead(c, p, want.Dead[p], dead[p]); err != nil {
			return err
		}
	}
	if c.Query.Join != nil {
		// Of joined rows only the operators are compared, and those of grouped rows may
		// come before or after them.
		if err := sameList("failed row", operatorsOf(want.Failed), operatorsOf(failed)); err != nil {
			return err
		}
	} else if c.Query.Top != nil { // those that fail in the select come behind those of other windows
		if err := sameList("failed grouped row", slices.Sorted(slices.Values(want.Failed)),
			slices.Sorted(slices.Values(failed))); err != nil {
			return err
		}
	} else if err := sameList("failed grouped row", want.Failed, failed); err != nil {
		return err
	}
	if want.Counts != got.counts {
		return fmt.Errorf("counts: want %+v, got %+v", want.Counts, got.counts)
	}
	return sameUnmatched(want.Unmatched, got)
}

// sameResults compares the rows, and their order as far as it is defined.
func sameResults(q *Query, want *Outcome, got *observed) error {
	switch {
	case q.Changes:
		want.Counts.Out = got.counts.Out // how often a row changes is not for the oracle
		return sameChanges(q, want, got)
	case q.Pairs && q.pairsOnArrival(q.lastJoin()):
		return sameSet("pair", want.Rows, got.rows)
	case q.Window > 0 || q.Join != nil:
		return sameList("row", want.Rows, got.rows)
	}
	return sameShuffle(want.ByPartition, got.rows)
}

// mergeSides sorts late records and dead letters of a self-join, which do not say to which side they belong.
func (c *Case) mergeSides(want *Outcome, late, dead [][]string) {
	if c.Query.Join == nil || c.Query.Join.Topic != c.Query.Topic {
		return
	}
	for p := range c.Left {
		for _, sides := range [][][]string{want.Late, want.Dead} {
			sides[p], sides[p+c.Left] = slices.Sorted(slices.Values(slices.Concat(sides[p], sides[p+c.Left]))), nil
		}
		slices.Sort(late[p])
		slices.Sort(dead[p])
	}
}

// sameChanges checks that the last row of each group and window is the one that it has to
// be. A group that cannot be given in
// the end may have been before: its rows are not known, unless rows are withdrawn.
func sameChanges(q *Query, want *Outcome, got *observed) error {
	last := map[string]string{}
	for i, row := range got.rows {
		if key := got.keys[i]; isWithdrawal(key) {
			if !strings.HasSuffix(row, `,"withdrawn":true}`) {
				return fmt.Errorf("row %d is withdrawn, and is %s", i, row)
			}
			delete(last, key[:1]+key[2:])
			continue
		}
		last[got.keys[i]] = row
	}
	present := slices.Sorted(maps.Values(last))
	left := slices.Clone(present)
	for _, row := range slices.Concat(want.Rows, want.Present) {
		i, found := slices.BinarySearch(left, row)
		if !found {
			return fmt.Errorf("no group and window has as its last row %s", row)
		}
		left = slices.Delete(left, i, i+1)
	}
	unknown := len(want.Failed) + want.PresentFailed
	if q.Having != nil || q.Session && !q.Running {
		unknown = 0
	}
	if len(left) > unknown {
		return fmt.Errorf("%d groups and windows more have rows, %d can have: %s", len(left), unknown, left[0])
	}
	if int64(len(got.rows)) != got.counts.Out {
		return fmt.Errorf("%d rows are counted, there are %d", got.counts.Out, len(got.rows))
	}
	return nil
}

// isWithdrawal tells whether a record of the result log withdraws a row, by its key.
func isWithdrawal(key string) bool { return len(key) > 1 && key[0] == 0 && key[1] == 0xFF }

func operatorsOf(failed []string) []string {
	var names []string
	for _, f := range failed {
		name, _, _ := strings.Cut(f, " ")
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func sameDead(c *Case, p int, want, got []string) error {
	if c.Query.waits() { // rows fail before and after they have waited
		want, got = slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))
	}
	return sameList(fmt.Sprintf("dead letter of partition %d", p), want, got)
}

func sameList(what string, want, got []string) error {
	for i := range max(len(want), len(got)) {
		switch {
		case i >= len(got):
			return fmt.Errorf("%s %d of %d is missing: %s", what, i, len(want), want[i])
		case i >= len(want):
			return fmt.Errorf("%s %d is too many: %s", what, i, got[i])
		case want[i] != got[i]:
			return fmt.Errorf("%s %d:\nwant %s\ngot  %s", what, i, want[i], got[i])
		}
	}
	return nil
}

// sameShuffle checks that the log holds the rows of all partitions and nothing else,
// those of each partition in order.
func sameShuffle(want [][]string, got []string) error {
	if err := sameList("row, sorted,", slices.Sorted(slices.Values(slices.Concat(want...))), slices.Sorted(slices.Values(got))); err != nil {
		return err
	}
	for p, rows := range want {
		at := 0
		for _, row := range got {
			if at < len(rows) && rows[at] == row {
				at++
			}
		}
		if at < len(rows) {
			return fmt.Errorf("row %d of partition %d is out of order: %s", at, p, rows[at])
		}
	}
	return nil
}
