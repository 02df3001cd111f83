package expr

import (
	"testing"

	"leat/codecs"
	"leat/queries/legacy"
)

// TestEarlierReleases: functions keep their results in the queries that release 0.3 stored.
func TestEarlierReleases(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][2]string{ // in new queries, and in stored ones
		`initcap("the baker's user_name")`:      {`"The Baker's User_name"`, `"The Baker'S User_Name"`},
		`format_time(0, "[HH:mm]")`:             {`"00:00"`, `"[00:00]"`},
		`year(parse_time("85", "yy", "UTC"))`:   {"2085", "1985"},
		`parse_time("08:30", "HH:mm", "UTC")`:   {"30600000", "-62167188600000"},
		`format_time(0, "X", "Asia/Kathmandu")`: {`"+0530"`, `"+0530"`},
	} {
		for i, rules := range []legacy.Rules{{}, {InitcapAtPunctuation: true, SimpleTimePatterns: true}} {
			e, err := Parse(text, &Fields{Settings: Settings{Legacy: rules}})
			if err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			if got := string(codecs.AppendJSON(nil, e.value)); got != want[i] {
				t.Errorf("%s with %+v is %s, want %s", text, rules, got, want[i])
			}
		}
	}
}
