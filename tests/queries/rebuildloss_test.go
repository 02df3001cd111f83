package queries

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/queries/manage"
	"leat/queries/spec"
)

// saysNotRebuilt reports whether a warning says that a call has started no rebuild.
func saysNotRebuilt(warning string) bool { return strings.HasPrefix(warning, "nothing is rebuilt") }

// TestRebuildsSayWhatTheyLose combines each kind of loss with each call that sends all rows again. Each needs consent,
// and then warns.
func TestRebuildsSayWhatTheyLose(t *testing.T) {
	t.Parallel()
	const (
		total = `"source":{"topic":"sales"},"aggregate":{"v":"sum(v)"},"emit":"changes","max_state_bytes":1000000`
		rows  = `"source":{"topic":"sales"},"select":{"v":"v"}`
		sink  = `,"sink":{"topic":"out"}`
	)
	for name, c := range map[string]struct{ members, reader, trimmed, loss string }{
		"nothing":           {total, `"sql":"TABLE q"`, "", ""},
		"records":           {total, "", "sales", "have expired"},
		"records of SQL":    {`"sql":"SELECT sum(v) FROM sales"`, "", "sales", "have expired"},
		"sink":              {rows + sink, "", "", "a second time"},
		"sink of a reader":  {rows, `"source":{"query":"q"}` + sink, "", "a second time"},
		"input of a reader": {total, `"sql":"SELECT count(*) FROM q, other"`, "other", `"reader"`},
	} {
		for _, call := range []string{"unchanged", "changed", "restart"} {
			t.Run(name+"/"+call, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSourceScene(t, idKey, idColumn)
					s.restartManager(func(c *manage.ManagerConfig) { c.Sinks = s.bus.Sinks() })
					s.fill("sales", `{"v":10}`, `{"v":20}`)
					s.fill("other", `{"v":10}`, `{"v":20}`)
					s.create(named("q", c.members))
					settle()
					if c.reader != "" {
						s.create(named("reader", c.reader))
						settle()
					}
					if c.trimmed != "" {
						s.check(s.bus.Trim(c.trimmed, 0, 1))
					}
					before := s.stored("q").ID
					warnings, err := s.recompute(t.Context(), call, named("q", c.members))
					settle()
					told := fmt.Sprint(warnings, err)
					if (fault.CodeOf(err) == loss.CodeRows) != (c.loss != "" && call != "unchanged") ||
						!strings.Contains(told, c.loss) || strings.Contains(told, "lose or repeat") != (c.loss != "") {
						t.Errorf("without consent: %s; want the loss %q", told, c.loss)
					}
					if kept := s.stored("q").ID == before; kept != (c.loss != "") {
						t.Errorf("without consent, the query has kept its results: %t", kept)
					}
					if c.loss == "" {
						return
					}
					warnings, err = s.recompute(loss.WithConsent(t.Context(), true), call, named("q", c.members))
					settle()
					if err != nil || !strings.Contains(strings.Join(warnings, "\n"), c.loss) || s.stored("q").ID == before {
						t.Errorf("with consent: %q, %v; want a new version, and the loss %q", warnings, err, c.loss)
					}
				})
			})
		}
	}
}

// recompute makes one of the calls of TestRebuildsSayWhatTheyLose. text is the current spec.
func (s *sourceScene) recompute(ctx context.Context, call, text string) (spec.Warnings, error) {
	switch call {
	case "changed":
		text = strings.NewReplacer("sum(v)", "sum(v + 1)", `:"v"`, `:"v + 1"`).Replace(text)
	case "restart":
		return s.Changes.RestartWarnings(ctx, "q"), s.Changes.Restart(ctx, "q")
	}
	_, warnings, _, err := s.Changes.Rebuild(ctx, []byte(text))
	return warnings, err
}
