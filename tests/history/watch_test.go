package history

import "testing"

func TestCheckWatch(t *testing.T) {
	t.Parallel()
	h := NewRegisters("n")
	h.keys["n/k"] = []*keyOp{
		{kind: put, cas: -1, value: 1, version: 1},
		{kind: remove, cas: -1, deleted: true},
		{kind: put, cas: 0, value: 3, version: 3},
		{kind: put, cas: -1, value: 4, outcome: Unknown},
		{kind: put, cas: -1, value: 5, outcome: Rejected},
	}
	set := func(n int64) Change { return Change{Key: "k", Cas: n, Value: []byte(payload(uint64(n), 40))} }
	deleted := Change{Key: "k", Cas: 2, Deleted: true}
	for want, changes := range map[string][]Change{
		"":                    {set(1), deleted, set(3), set(4)},
		"missed version 1":    {deleted, set(3)},
		"missed version 3":    {set(1), deleted},
		"missed the deletion": {set(1), set(3)},
		"version 3 after 3":   {set(1), deleted, set(3), set(3)},
		"nobody has written":  {set(1), deleted, set(3), set(5)},
	} {
		expect(t, h.CheckWatch(Watch{Namespace: "n", Through: 9, Changes: changes}), want)
	}
}
