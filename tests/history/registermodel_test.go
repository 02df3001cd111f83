package history

import (
	"testing"
	"time"
)

func keyOpAt(at int, o keyOp) *keyOp {
	o.call, o.ret, o.key = int64(at)*int64(time.Second), int64(at)*int64(time.Second)+int64(time.Millisecond), "k"
	if o.cas == 0 {
		o.cas = -1
	}
	return &o
}

// TestRegisterCheckSees: histories of one key, each operation a second after the
// one before, and whether a register with TTL could have answered so.
func TestRegisterCheckSees(t *testing.T) {
	t.Parallel()
	const create = -2 // stands for cas=0 below
	absent, expired := keyOp{outcome: Conflict}, keyOp{outcome: Conflict, expired: true}
	write := func(value uint64, version int64) keyOp { return keyOp{kind: put, value: value, version: version} }
	read := func(value uint64, version int64) keyOp { return keyOp{value: value, version: version} }
	brief := keyOp{kind: put, value: 1, version: 1, ttl: 1500 * time.Millisecond, late: 3 * time.Second}
	lost := keyOp{kind: put, value: 9, outcome: Unknown}
	mismatch := func(cas, present int64) keyOp {
		return keyOp{kind: put, value: 5, cas: cas, version: present, outcome: Conflict}
	}
	deletes := func(deleted bool) keyOp { return keyOp{kind: remove, deleted: deleted} }
	for name, c := range map[string]struct {
		history []keyOp
		ok      bool
	}{
		"read what is written":      {[]keyOp{absent, write(1, 1), read(1, 1), write(2, 5), read(2, 5), deletes(true), absent, deletes(false)}, true},
		"stale read":                {[]keyOp{write(1, 1), write(2, 2), read(1, 1)}, false},
		"lost write":                {[]keyOp{write(1, 1), absent}, false},
		"read of nothing":           {[]keyOp{read(1, 1)}, false},
		"deleted comes back":        {[]keyOp{write(1, 1), deletes(true), read(1, 1)}, false},
		"deleted nothing":           {[]keyOp{write(1, 1), deletes(false)}, false},
		"deleted what is not there": {[]keyOp{absent, deletes(true)}, false},
		"version used again":        {[]keyOp{write(1, 3), deletes(true), write(2, 3)}, false},
		"version goes back":         {[]keyOp{write(1, 3), write(2, 2)}, false},
		"cas holds":                 {[]keyOp{write(1, 3), {kind: put, cas: 3, value: 2, version: 4}, read(2, 4)}, true},
		"cas held and should not":   {[]keyOp{write(1, 3), write(2, 4), {kind: put, cas: 3, value: 3, version: 5}}, false},
		"cas refused":               {[]keyOp{write(1, 3), mismatch(2, 3), read(1, 3)}, true},
		"cas refused and holds":     {[]keyOp{write(1, 3), mismatch(3, 3)}, false},
		"refused with an old cas":   {[]keyOp{write(1, 3), write(2, 4), mismatch(2, 3)}, false},
		"refused and written":       {[]keyOp{write(1, 3), mismatch(2, 3), read(5, 4)}, false},
		"created":                   {[]keyOp{{kind: put, cas: create, value: 1, version: 1}, mismatch(create, 1)}, true},
		"created twice":             {[]keyOp{write(1, 1), {kind: put, cas: create, value: 2, version: 2}}, false},
		"unanswered, and there":     {[]keyOp{write(1, 1), lost, read(9, 4), mismatch(1, 4)}, true},
		"unanswered, then there":    {[]keyOp{write(1, 1), lost, read(1, 1), read(9, 4)}, true},
		"unanswered, never there":   {[]keyOp{write(1, 1), lost, read(1, 1)}, true},
		"unanswered, twice":         {[]keyOp{write(1, 1), lost, read(9, 4), write(2, 5), read(9, 4)}, false},
		"unanswered, two versions":  {[]keyOp{lost, read(9, 4), read(9, 5)}, false},
		"expires":                   {[]keyOp{brief, read(1, 1), expired, deletes(false), expired, write(2, 4), read(2, 4)}, true},
		"expires unsaid":            {[]keyOp{brief, read(1, 1), absent}, true},
		"expires too early":         {[]keyOp{brief, expired}, false},
		"never expires":             {[]keyOp{brief, read(1, 1), read(1, 1), read(1, 1), read(1, 1), read(1, 1), read(1, 1)}, false},
		"expired comes back":        {[]keyOp{brief, read(1, 1), expired, read(1, 1)}, false},
		"expired without a ttl":     {[]keyOp{write(1, 1), deletes(true), expired}, false},
		"ttl cleared":               {[]keyOp{brief, write(2, 2), read(2, 2), read(2, 2), expired}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var history []*keyOp
			for i, o := range c.history {
				made := keyOpAt(i, o)
				if made.cas == create {
					made.cas = 0
				}
				history = append(history, made)
			}
			if err := checkRegister(history); (err == nil) != c.ok {
				t.Errorf("the check says %v", err)
			}
		})
	}
}
