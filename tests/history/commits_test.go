package history

import (
	"testing"
)

// TestCommitCheckSees: a group's commit never goes back and never loses one.
func TestCommitCheckSees(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		history []committed
		ok      bool
	}{
		"forward":               {[]committed{{offset: -1, stands: -1}, {offset: 5, stands: 5}, {offset: 3, stands: 5}, {offset: -1, stands: 5}}, true},
		"back":                  {[]committed{{offset: 5, stands: 5}, {offset: 3, stands: 3}}, false},
		"seen back":             {[]committed{{offset: 5, stands: 5}, {offset: -1, stands: 4}}, false},
		"gone":                  {[]committed{{offset: 5, stands: 5}, {offset: -1, stands: -1}}, false},
		"from nowhere":          {[]committed{{offset: 5, stands: 5}, {offset: -1, stands: 6}}, false},
		"unanswered":            {[]committed{{offset: 5, stands: 5}, {offset: 8, outcome: Unknown}, {offset: -1, stands: 5}, {offset: -1, stands: 8}}, true},
		"unanswered, then back": {[]committed{{offset: 8, outcome: Unknown}, {offset: -1, stands: 8}, {offset: 5, stands: 5}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for i := range c.history {
				c.history[i].call, c.history[i].ret = int64(i)*10, int64(i)*10+5
			}
			if err := checkCommits(c.history); (err == nil) != c.ok {
				t.Errorf("the check says %v", err)
			}
		})
	}
}
