package members

import (
	"slices"
	"testing"

	"leat/cluster/logtime"
	"leat/cluster/membership"
)

// TestSurveyClocks: the reports of this release and of 0.7 arrive, and an absent member counts only if it votes.
func TestSurveyClocks(t *testing.T) {
	t.Parallel()
	list := membership.List{NextReplicaID: 1}
	for i, name := range []string{"self", "current", "old", "down", "joiner"} {
		list.Add(membership.Node{ID: name})
		if name != "joiner" {
			list.Members[i].State = membership.Voting
		}
	}
	p := New(Config{Settings: new(membership.Settings)}, &membership.Identity{ReplicaID: 1})
	p.Use(list, 0)
	report, current := logtime.Report{WallMs: 9000, NodeMs: 5000, IsSet: true}, &Status{asked: 1, arrived: 2}
	current.SetClocks(report)
	p.Members().Others[2].status.Store(current)
	p.Members().Others[3].status.Store(&Status{WallMs: 7000})
	want := []logtime.Sample{{Report: report, Asked: 1, Arrived: 2}, {Report: logtime.Report{WallMs: 7000, NodeMs: 7000}}}
	if got := p.SurveyClocks(); got.Others != 3 || !slices.Equal(got.Samples, want) {
		t.Errorf("the survey is %+v", got)
	}
	if current.WallMs != report.NodeMs {
		t.Errorf("a node of release 0.7 gets the time %d, want %d", current.WallMs, report.NodeMs)
	}
}
