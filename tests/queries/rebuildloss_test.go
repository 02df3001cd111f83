package queries

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/howto"
	"leat/internal/loss"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/spec"
)

// TestRebuildsSayWhatTheyLose combines each kind of loss with each call that computes a query again.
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
		for _, call := range []string{"unchanged", "insisting", "changed", "restart", "replace"} {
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
					warnings := s.recompute(call, named("q", c.members))
					settle()
					diagnostics, keeps := strings.Join(warnings, "\n"), call == "unchanged" && c.loss != ""
					if !strings.Contains(diagnostics, c.loss) || strings.Contains(diagnostics, "lose or repeat") != (c.loss != "") ||
						slices.ContainsFunc(warnings, change.SaysNotRebuilt) != keeps || strings.Contains(diagnostics, howto.AllowLoss) != keeps {
						t.Errorf("the warnings are %q, want the loss %q", warnings, c.loss)
					}
					if kept := s.stored("q").ID == before; kept != keeps {
						t.Errorf("the query has kept its results: %t, want %t", kept, keeps)
					}
				})
			})
		}
	}
}

// recompute makes one of the calls of TestRebuildsSayWhatTheyLose. text is the current spec.
func (s *sourceScene) recompute(call, text string) (warnings spec.Warnings) {
	ctx, changed := s.t.Context(), strings.NewReplacer("sum(v)", "sum(v + 1)", `:"v"`, `:"v + 1"`).Replace(text)
	switch call {
	case "insisting":
		ctx = loss.WithConsent(ctx, true)
	case "changed":
		text = changed
	case "restart":
		warnings = s.Changes.RestartWarnings(ctx, "q")
		s.check(s.Changes.Restart(ctx, "q"))
		return warnings
	case "replace":
		result, err := s.Changes.Redefine(loss.WithConsent(ctx, true), change.Redefinition{Name: "q", Spec: []byte(changed)})
		s.check(err)
		return result.Warnings
	}
	_, warnings, _, err := s.Changes.Rebuild(ctx, []byte(text))
	s.check(err)
	return warnings
}
