package shared

import "testing"

func TestCheckEvents(t *testing.T) {
	t.Parallel()
	a, b := event{kind: assigned, member: "a"}, event{kind: assigned, member: "b"}
	commit, lost := event{kind: committed, member: "a", offset: 5, stored: 5}, event{kind: unanswered, member: "a", offset: 5}
	fromStart, afterCommit := event{kind: read, stored: -1}, event{kind: read, stored: 5}
	for name, c := range map[string]struct {
		events []event
		ok     bool
	}{
		"takeover":                     {[]event{a, fromStart, commit, b, afterCommit}, true},
		"late commit":                  {[]event{a, lost, fromStart, afterCommit}, true},
		"commit of a former owner":     {[]event{a, b, commit}, false},
		"late commit after a takeover": {[]event{a, lost, b, fromStart, afterCommit}, false},
		"delivered after the commit":   {[]event{a, commit, fromStart}, false},
		"records skipped":              {[]event{a, afterCommit}, false},
	} {
		for i := range c.events {
			c.events[i].call, c.events[i].ret = int64(2*i), int64(2*i+1)
		}
		if err := checkEvents(c.events); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}
