package console

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"leat/operators/aggregates"
	"leat/queries/expr/functions"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/sql/scalar"
)

// functionsFile has what the editors complete: functions, and the steps of queries. The node makes it from their
// descriptions, so a new function or step needs no new build of the console.
const functionsFile = "functions.json"

// call has the name, the arguments and the meaning of a function.
type call [3]string

// member is a member of a query as the editor has it, see grammar.ts.
type member struct {
	Name    string   `json:"name"`
	About   string   `json:"about"`
	Value   string   `json:"value"`
	Values  []string `json:"values,omitempty"`
	Members []member `json:"members,omitempty"`
	Inside  string   `json:"inside,omitempty"`
	Item    string   `json:"item,omitempty"`
	Gains   bool     `json:"gains,omitempty"`
}

func membersOf(list []spec.Member) (all []member) {
	for _, m := range list {
		all = append(all, member{m.Name, plainText(m.About), m.Value, m.Offers, membersOf(m.Inside), m.Like, m.Item, m.Gains})
	}
	return all
}

func functionList(sinks sink.Kinds) ([]byte, error) {
	all := struct {
		Functions  []call   `json:"functions"`
		Aggregates []call   `json:"aggregates"`
		Steps      []member `json:"steps"`
		SQL        []call   `json:"sql"`
	}{Steps: membersOf(plan.Members(sinks)), SQL: sqlForms()}
	for _, f := range scalar.List() {
		all.SQL = append(all.SQL, call{f.Name, f.Arguments, plainText(f.Doc)})
	}
	for _, f := range functions.All() {
		all.Functions = append(all.Functions, call{f.Name, strings.TrimPrefix(f.Signature(), f.Name), plainText(f.Doc)})
	}
	for _, f := range aggregates.Functions {
		all.Aggregates = append(all.Aggregates, call{f.Name, f.Arguments(), plainText(f.Doc)})
	}
	text, err := json.Marshal(all)
	if err != nil {
		return nil, fmt.Errorf("list the functions: %w", err)
	}
	return text, nil
}

// sqlForms returns the calls that are part of the syntax of SQL, and so are not in its table of functions.
func sqlForms() []call {
	return []call{
		{"coalesce", "(T, …)", "The first argument that is not null."},
		{"nullif", "(T, T)", "Null if the arguments are equal, and otherwise the first one."},
		{"greatest", "(T, …)", "The greatest argument that is not null."},
		{"least", "(T, …)", "The least argument that is not null."},
		{"now", "()", "The present time."},
		{"row_number", "()", "With OVER: the number of the row in its partition."},
		{"rank", "()", "With OVER: the rank of the row, with gaps after ties."},
		{"dense_rank", "()", "With OVER: the rank of the row, without gaps."},
		{"percent_rank", "()", "With OVER: the fraction of the other rows that rank before this one."},
		{"cume_dist", "()", "With OVER: the fraction of all rows that rank before this one or tie with it."},
		{"ntile", "(integer)", "With OVER: the number of the row's bucket, if all buckets have the same size."},
		{"lag", "(T [, offset] [, default])", "With OVER: the value in an earlier row."},
		{"lead", "(T [, offset] [, default])", "With OVER: the value in a later row."},
		{"first_value", "(T)", "With OVER: the value in the first row of the frame."},
		{"last_value", "(T)", "With OVER: the value in the last row of the frame."},
		{"nth_value", "(T, integer)", "With OVER: the value in the given row of the frame."},
		{"tumble", "(table, time, length)", "In FROM: windows that follow each other."},
		{"hop", "(table, time, step, length)", "In FROM: windows that overlap."},
		{"session", "(table, time, gap)", "In FROM: windows that end at a gap."},
		{"as_of", "(table, time [, age])", "In a join: the row that was valid at that time."},
	}
}

var link = regexp.MustCompile(`\[([^\]]+)\]\([^)]+\)`)

// plainText removes links and code marks from a line of the manual.
func plainText(doc string) string {
	return strings.ReplaceAll(link.ReplaceAllString(doc, "$1"), "`", "")
}
