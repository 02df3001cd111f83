package oracle

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Loss is a reason to refuse a replacement.
type Loss struct {
	Kind, Detail string
	// Certain means that the replacement has to be refused. Otherwise the engine may be unable to rule the loss out, or
	// may know that it does no harm.
	Certain bool
}

// The kinds of losses.
const (
	expiredRecords = "expired records"
	recordsLeftOut = "records that are left out"
	failedRows     = "rows that fail"
	otherRelease   = "rows at other times"
)

// Replacement is a change whose losses are in question.
type Replacement struct {
	Old        *History // has evaluated the records so far
	Spec       *Query
	First      [2 * maxPartitions]int // the offsets of the oldest records that still exist
	Logs       [][]Record             // includes the records that are yet to come
	HasReaders bool
}

// Losses returns the reasons to refuse the replacement.
func (r Replacement) Losses() []Loss {
	if r.Spec.isStateless() && !r.HasReaders {
		return nil
	}
	old, next := r.Old.last.out, r.Old.Replaced(r.Spec, r.First).last.out
	return slices.Concat(r.byExpiry(), r.byRejection(old, next), r.byFailure(old, next), r.byRelease())
}

// needsAllRecords reports whether a view or a reader shows the rows of earlier records.
func (r Replacement) needsAllRecords() bool { return r.Spec.Window > 0 || r.HasReaders }

func (r Replacement) byExpiry() []Loss {
	began := r.Old.c.Trimmed
	if r.First == began {
		return nil
	}
	laterRows := func(first [2 * maxPartitions]int) []string {
		h := r.Old.Replaced(r.Spec, first)
		h.Evaluate(r.Logs)
		return slices.Sorted(slices.Values(h.Delivered()))
	}
	isNeeded := r.needsAllRecords() || !slices.Equal(laterRows(began), laterRows(r.First))
	return []Loss{{expiredRecords, fmt.Sprint("the logs begin at ", r.First[:len(r.Logs)]), isNeeded}}
}

// byRejection compares the late rows and dead letters. A record with "unnest" may have several.
func (r Replacement) byRejection(old, next *Outcome) (losses []Loss) {
	before := old.rejections()
	for place, count := range next.rejections() {
		if count > before[place] {
			detail := fmt.Sprintf("offset %d of log %d", place[1], place[0])
			losses = append(losses, Loss{recordsLeftOut, detail, before[place] == 0 && r.needsAllRecords()})
		}
	}
	if next.Counts.LateWindows > old.Counts.LateWindows { // these have no offsets
		losses = append(losses, Loss{recordsLeftOut, "of some of their windows", false})
	}
	return losses
}

// rejections counts the late rows and dead letters by their log and offset.
func (o *Outcome) rejections() map[[2]int]int {
	counts := map[[2]int]int{}
	for p := range o.Late {
		for _, text := range o.Late[p] {
			var late struct {
				Offset int `json:"offset"`
			}
			must(json.Unmarshal([]byte(text), &late))
			counts[[2]int{p, late.Offset}]++
		}
		for _, text := range o.Dead[p] {
			offset, err := strconv.Atoi(strings.Fields(text)[0])
			must(err)
			counts[[2]int{p, offset}]++
		}
	}
	return counts
}

// byFailure compares the grouped and joined rows that fail, which have no offsets. With changes, a group fails at each
// commit that changes it, so their number is not defined.
func (r Replacement) byFailure(old, next *Outcome) []Loss {
	isCounted := !r.Spec.Changes && !r.Old.c.Query.Changes
	if next.failures() == 0 || isCounted && next.failures() <= old.failures() {
		return nil
	}
	detail := fmt.Sprintf("%d instead of %d", next.failures(), old.failures())
	return []Loss{{failedRows, detail, isCounted && r.needsAllRecords()}}
}

// byRelease finds the changes after which a sink without a key may miss a period or get it twice.
func (r Replacement) byRelease() []Loss {
	old, q := r.Old.c.Query, r.Spec
	switch {
	case q.hasSinkKey():
	case old.Window != q.Window:
		return []Loss{{otherRelease, "other windows", !q.Running && old.Sink == q.Sink}}
	case old.Changes != q.Changes:
		return []Loss{{otherRelease, "another emit", false}}
	case q.Join != nil && (old.Join.Type != q.Join.Type || old.Join.Before != q.Join.Before):
		return []Loss{{otherRelease, "another join", false}}
	}
	return nil
}
