package legacy

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// The rules that each release was the last to have.
const (
	of02      = " StrictSessions NullProduceTime"
	of03      = " CapsFutureTimes IgnoresNullTests InitcapAtPunctuation SimpleTimePatterns RawDebeziumValues OmitsNullSinkKeys RecordKeyColumn"
	of04      = " FalseKeys NonNullWriterKeys WholeLagValues UntypedTimes ShortQuotients PlainUnnest PositionalState CopiesTimedRows UnrankedJoinRows"
	of06      = " Base64Bytes LooseKeyNames OpaqueRecordKeys NoMessageInference PlainProtobuf LossyKeyText SinkKeyIsField TextualSinkKeys NoDetailsInState"
	unchanged = " KeepsFilters OrderedJoins" // also of new plans that push no filter and join no streams
)

func names(r Rules) (set []string) {
	for field, value := range reflect.ValueOf(r).Fields() {
		if value.Bool() {
			set = append(set, field.Name)
		}
	}
	slices.Sort(set)
	return set
}

// TestRulesOfReleases: the fields that each release has stored select its rules. A restart drops only StrictSessions,
// and a recomputation only the column that a node of release 0.3 needed.
func TestRulesOfReleases(t *testing.T) {
	t.Parallel()
	const since04 = `{"sessions":1,"release":"0.4"`
	for stored, rules := range map[string]string{
		`{}`:                             of02 + of03 + of04 + of06 + unchanged,
		`{"sessions":1,"release":"0.2"}`: "NullProduceTime" + of03 + of04 + of06 + unchanged,
		`{"sessions":1}`:                 of03 + of04 + of06 + unchanged,
		`{"sessions":1,"release":"0.3"}`: of03 + of04 + of06 + unchanged,

		since04 + `}`:                       of04 + of06 + unchanged,
		since04 + `,"beside_03":true}`:      "RecordKeyColumn" + of04 + of06 + unchanged,
		since04 + `,"pushes_filters":true}`: "OrderedJoins" + of04 + of06,
		since04 + `,"exact_keys":true}`:     of06 + unchanged,
		since04 + `,"joins_after_06":true}`: "KeepsFilters" + of04 + of06,

		since04 + `,"records_after_06":true}`: of04 + unchanged,
		since04 + `,"exact_keys":true,"records_after_06":true,"key_schemas":["t"],"plain_protobuf":true}`:   "PlainProtobuf" + unchanged,
		since04 + `,"pushes_filters":true,"exact_keys":true,"joins_after_06":true,"records_after_06":true}`: "",
	} {
		var s Stamp
		if err := json.Unmarshal([]byte(stored), &s); err != nil {
			t.Fatal(err)
		}
		if again, err := json.Marshal(s); err != nil || string(again) != stored {
			t.Errorf("%s is stored again as %s, %v", stored, again, err)
		}
		if got, want := names(s.Rules()), slices.Sorted(strings.FieldsSeq(rules)); !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", stored, got, want)
		}
		recomputed, restarted := s.Rules(), s.Rules()
		recomputed.RecordKeyColumn, restarted.StrictSessions = strings.Contains(rules, of03), false
		if got := s.ForRecomputation().Rules(); got != recomputed {
			t.Errorf("%s is recomputed with %v, want %v", stored, names(got), names(recomputed))
		}
		if got := s.ForRestart().Rules(); got != restarted {
			t.Errorf("%s is restarted with %v, want %v", stored, names(got), names(restarted))
		}
	}
}

// TestOldestReleaseHasAllRules fails for a rule that no stamp selects.
func TestOldestReleaseHasAllRules(t *testing.T) {
	t.Parallel()
	if got := names(Stamp{}.Rules()); len(got) != reflect.TypeFor[Rules]().NumField() {
		t.Errorf("release 0.1 has only %v", got)
	}
}

// TestNewStamp: a new query runs with the rules that it was planned with.
func TestNewStamp(t *testing.T) {
	t.Parallel()
	for _, r := range []Rules{{}, {KeepsFilters: true}, {OrderedJoins: true}, {PlainProtobuf: true}, Rules{}.WithExactKeys(false)} {
		if got := NewStamp(r).Rules(); got != r {
			t.Errorf("%v is stored as %v", names(r), names(got))
		}
	}
}
