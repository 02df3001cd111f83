package catalogue

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"leat/queries/plan"
)

// TestSemantics: the members that each release has stored select its behaviour. A restart changes only the rule for
// sessions, and a version that computes the results again drops only the columns for release 0.3.
func TestSemantics(t *testing.T) {
	t.Parallel()
	for stored, want := range map[string]plan.Semantics{
		`{}`:             {Dialect: plan.Dialect02, Keys: plan.Keys04, KeepsFilters: true, StrictSessions: true},
		`{"sessions":1}`: {Dialect: plan.Dialect03, Keys: plan.Keys04, KeepsFilters: true},

		`{"sessions":1,"release":"0.2"}`:                       {Dialect: plan.Dialect02, Keys: plan.Keys04, KeepsFilters: true},
		`{"sessions":1,"release":"0.4","beside_03":true}`:      {Keys: plan.Keys04, KeepsFilters: true, Beside03: true},
		`{"sessions":1,"release":"0.4","pushes_filters":true}`: {Keys: plan.Keys04},
		`{"sessions":1,"release":"0.4","exact_keys":true}`:     {Keys: plan.ExactKeys, KeepsFilters: true},
		`{"sessions":1,"release":"0.4","joins_after_06":true}`: {Keys: plan.Keys04, KeepsFilters: true},
	} {
		want.Joins06 = !strings.Contains(stored, "joins_after_06")
		want.Records06 = !strings.Contains(stored, "records_after_06")
		want.KeySchemas = []string{}
		var v, heir Version
		if err := json.Unmarshal([]byte(stored), &v); err != nil {
			t.Fatal(err)
		}
		if got := v.Semantics(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s has %+v, want %+v", stored, got, want)
		}
		inherited, restarted := want, want
		inherited.Beside03, restarted.StrictSessions = false, false
		heir.InheritSemantics(&v)
		if got := heir.Semantics(); !reflect.DeepEqual(got, inherited) {
			t.Errorf("%s passes on %+v, want %+v", stored, got, inherited)
		}
		v.RestartSemantics()
		if got := v.Semantics(); !reflect.DeepEqual(got, restarted) {
			t.Errorf("%s is restarted with %+v, want %+v", stored, got, restarted)
		}
	}
}
