package shared

import (
	"fmt"
	"math"

	"github.com/anishathalye/porcupine"

	"leat/tests/history"
)

type kind string

const (
	assigned   kind = "assigned"   // the member was told that it owns the partition
	read       kind = "read"       // it got the records after the group's offset
	committed  kind = "committed"  // its commit was accepted
	unanswered kind = "unanswered" // its commit has an unknown outcome
)

// event is what a member has observed in one partition.
type event struct {
	kind      kind
	member    string
	offset    int64 // of a commit
	stored    int64 // the group's offset according to the answer, -1 = none
	call, ret int64 // nanoseconds
}

// ownership is the state of a partition in a group.
type ownership struct {
	owner  string
	offset int64
}

func (s ownership) step(e event) (possible bool, after ownership) {
	switch e.kind {
	case assigned:
		return true, ownership{e.member, s.offset}
	case read:
		return s.offset == e.stored, s
	}
	if s.owner == e.member {
		s.offset = max(s.offset, e.offset)
	}
	return e.kind == unanswered || s.owner == e.member && s.offset == e.stored, s
}

// checkEvents checks that only the owner of a partition has committed, and that each read began after the last commit.
func checkEvents(events []event) error {
	seen := make(map[int64]bool)
	for _, e := range events {
		if e.kind == read || e.kind == committed {
			seen[e.stored] = true
		}
	}
	var operations []porcupine.Operation
	for _, e := range events {
		if e.kind == unanswered {
			e.ret = math.MaxInt64
		}
		if e.kind != unanswered || seen[e.offset] { // the others explain no answer
			operations = append(operations, porcupine.Operation{Input: e, Call: e.call, Return: e.ret})
		}
	}
	return history.Linearizable(porcupine.Model{
		Init:              func() any { return ownership{offset: -1} },
		Step:              func(state, input, _ any) (bool, any) { return state.(ownership).step(input.(event)) },
		DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", input) },
	}, operations)
}
