package queries

import (
	"testing"

	"leat/api/access"
)

// TestGuardRemembersACheckOnce: each unknown name in a script checks all tables of the node.
func TestGuardRemembersACheckOnce(t *testing.T) {
	g := newSQLGuard(nil, nil, nil)
	calls := 0
	count := func(access.Grants) error {
		calls++
		return nil
	}
	for _, topics := range [][]string{{"a", "b"}, {"a b"}, {"a", "b"}} {
		if err := g.check(count, topics); err != nil {
			t.Fatal(err)
		}
	}
	calls = 0
	if err := g.recheck(g.grants); err != nil || calls != 2 {
		t.Errorf("%d checks were repeated: %v", calls, err)
	}
}
