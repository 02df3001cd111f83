package groups

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"leat/internal/testenv"
)

// TestAssign: however members come and go, all have the same number of partitions or one more, and no more partitions
// move than that takes.
func TestAssign(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	for range 300 {
		partitions := 1 + r.IntN(20)
		var owners, members []string
		for range 20 {
			if name := fmt.Sprint("m", r.IntN(12)); slices.Contains(members, name) {
				members = slices.DeleteFunc(members, func(m string) bool { return m == name })
			} else {
				members = append(members, name)
				slices.Sort(members)
			}
			if r.IntN(8) == 0 {
				partitions++
			}
			next := assign(owners, members, partitions)
			if len(next) != partitions {
				t.Fatalf("%d partitions instead of %d", len(next), partitions)
			}
			if len(members) > 0 {
				checkAssignment(t, owners, next, members)
			}
			checkSuits(t, r, next, members)
			owners = next
		}
	}
}

func checkAssignment(t *testing.T, owners, next, members []string) {
	t.Helper()
	held, had, kept := map[string]int{}, map[string]int{}, 0
	for p, owner := range next {
		if !slices.Contains(members, owner) {
			t.Fatalf("partition %d belongs to %q, which is none of %v", p, owner, members)
		}
		held[owner]++
		if p < len(owners) {
			had[owners[p]]++
			if owners[p] == owner {
				kept++
			}
		}
	}
	least, more := len(next)/len(members), len(next)%len(members)
	most := 0 // that can stay where they are
	for _, m := range members {
		if held[m] != least && held[m] != least+1 {
			t.Fatalf("%s has %d of %d partitions among %d members", m, held[m], len(next), len(members))
		}
		most += min(had[m], least)
		if had[m] > least && more > 0 {
			most, more = most+1, more-1
		}
	}
	if kept != most {
		t.Fatalf("%d partitions stay instead of %d: from %v to %v", kept, most, owners, next)
	}
}

// checkSuits checks that an assignment suits all members if, and only if, it can stay.
func checkSuits(t *testing.T, r *rand.Rand, balanced, members []string) {
	t.Helper()
	if len(members) == 0 {
		return
	}
	random := make([]string, len(balanced))
	for p := range random {
		random[p] = members[r.IntN(len(members))]
	}
	for _, owners := range [][]string{balanced, random} {
		stays := slices.Equal(assign(owners, members, len(owners)), owners)
		suitsAll := !slices.ContainsFunc(members, func(m string) bool { return !suits(owners, m, len(owners)) })
		if suitsAll != stays {
			t.Fatalf("%v suits all of %v: %t, and can stay: %t", owners, members, suitsAll, stays)
		}
	}
}
