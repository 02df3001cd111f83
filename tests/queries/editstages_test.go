package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/queries/querytest"
)

// stagedSpec counts keys in windows, and then sums these counts in larger windows.
const stagedSpec = `{"name":"q","with":{"counts":{"source":{"topic":"in","event_time":"t"},
	"group_by":["k"],"window":{"tumbling":"10ms"},"aggregate":{"n":"count()"}}},
	"source":{"query":"counts"},"window":{"tumbling":"20ms"},"aggregate":{"total":"sum(n)"},"select":{"total":"total"}}`

// TestEditKeepsStateOfStages: the open windows of both stages have rows from before the edit, which adds an operator to
// each. A filter before the windows would make them partial.
func TestEditKeepsStateOfStages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"b"}`, `{"t":12,"k":"a"}`, `{"t":13,"k":"b"}`})
		m := startManager(t, b, "one")
		m.create(stagedSpec)
		m.wantRebuild(strings.Replace(stagedSpec, `"group_by"`, `"filter":"v != 9","group_by"`, 1), "/with/counts/filter")
		m.mustEdit(strings.NewReplacer(`"count()"}`, `"count()"},"select":{"n":"n","twice":"n * 2"}`,
			`"select":{"total"`, `"having":"total > 1","select":{"rows"`).Replace(stagedSpec))
		m.stop()
		m = startManager(t, b, "two")
		querytest.Append(t, b, 0, `{"t":14,"k":"a","v":9}`, `{"t":15,"k":"a","v":1}`, `{"t":20,"k":"a","v":1}`)
		m.wantResults(`{"rows":6}`)
		m.stop()
	})
}

func TestEditOfStagesThatNeedsRebuild(t *testing.T) {
	t.Parallel()
	const merged = `{"name":"q","with":{"counts":{"source":{"topic":"in"},"group_by":["k"],"window":{"tumbling":"10ms"},
		"aggregate":{"n":"count()"}}},"source":[{"query":"counts"},{"topic":"in"}],"select":{"n":"n"}}`
	for _, c := range []struct{ spec, old, next, want string }{
		{stagedSpec, `"10ms"`, `"5ms"`, "[/with/counts/window]"},
		{stagedSpec, `"counts"`, `"rows"`, "[/with/rows /source]"},
		{merged, `{"n":"n"}`, `{"n":"k"}`, "[/select]"}, // the union keeps the fields that the query uses
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, nil), "one")
			m.create(c.spec)
			_, err := m.edit(strings.ReplaceAll(c.spec, c.old, c.next))
			if f := fault.As(err); f == nil || f.Code != codeIncompatible || fmt.Sprint(f.Detail["differences"]) != c.want {
				t.Errorf("%s: %v, want %s", c.next, err, c.want)
			}
			m.stop()
		})
	}
}
