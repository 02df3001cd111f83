package plan

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"leat/queries/spec/sqltable"
)

// TestProblemsOfTables: the sources of a statement are not in the text of its spec, so their problems are reported at
// the options in "tables" that cause them.
func TestProblemsOfTables(t *testing.T) {
	t.Parallel()
	var columns, key []string
	for i := range 65 {
		columns, key = append(columns, fmt.Sprintf(`"c%d":"bigint"`, i)), append(key, fmt.Sprintf(`"c%d"`, i))
	}
	for options, want := range map[string]string{
		`"topic":"gone"`:                                          `/tables/t/topic: there is no topic "gone"`,
		`"until":"end"`:                                           `/tables/t: there is no topic "t"`,
		`"topic":"orders","filter":["c0 >"]`:                      `/tables/t/filter: `,
		`"topic":"orders","start":{"offset":{"99":0}}`:            `/tables/t/start/offset/99: topic "orders" has no partition 99`,
		`"topic":"orders","key":"c0","start":"latest"`:            `/tables/t/start: a table must be read from its first record, or older`,
		`"topic":"orders","key":"c0","max_ahead":"ignored"`:       ``,
		`"topic":"orders","filter":"c0 > now()"`:                  `/tables/t/filter: the "filter" of a table cannot use now()`,
		`"topic":"orders","key":[` + strings.Join(key, ",") + `]`: `/tables/t/key: "key" must be a path, an expression or a list`,
	} {
		text := `{"name":"q","sql":"SELECT c0 FROM t","tables":{"t":{"columns":{` + strings.Join(columns, ",") + `},` +
			options + `}}}`
		_, _, problems := Names{Topics: specTopics{}}.Compile(t.Context(), []byte(text))
		got := ""
		if len(problems) > 0 {
			got = problems[0].Pointer + ": " + problems[0].Message
		}
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%s has the problems %q, want %q", options, problems, want)
		}
	}
}

// TestCheckTable: the options of a declared table are checked like those of a source. If several are wrong, the error
// is about the first in alphabetical order.
func TestCheckTable(t *testing.T) {
	t.Parallel()
	for options, want := range map[string]string{
		`{"start":"latest","idle_timeout":"1s"}`: ``,
		`{"until":1}`:                            `"t" cannot be read: "until" must be "end"`,
		`{"until":1,"envelope":"other"}`:         `"t" cannot be read: "envelope" must be "debezium"`,
		`{"start":{"offset":{"0":1,"0":2}}}`:     `"t" cannot be read: field "0" is given twice`,
	} {
		d := &sqltable.Definition{Name: "t", Kind: sqltable.Declared, Topic: "t"}
		if err := json.Unmarshal([]byte(options), &d.Options); err != nil {
			t.Fatal(err)
		}
		err := Names{Topics: specTopics{}}.CheckTable(t.Context(), d)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", options, err, want)
		}
	}
}
