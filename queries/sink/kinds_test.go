package sink_test

import (
	"strings"
	"testing"

	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/spec"
)

const toPrinter = `{"name":"q","source":{"topic":"in"},"sink":{"printer":"hall"}}`

// TestKindsArePassedIn: a spec may name exactly the kinds that its compiler is given.
func TestKindsArePassedIn(t *testing.T) {
	t.Parallel()
	printer := sink.Kind{
		Form: `{"printer": NAME}`, Members: []sink.Member{{Name: "printer"}},
		Read: func(r *spec.Reader, n *spec.Node) sink.Target {
			name, _ := r.Text(n.Member("printer"))
			return sink.Target{Kind: "printer", Name: name}
		},
	}
	b := querytest.Bus(t, nil)
	if got := querytest.Plan(t, b, toPrinter, printer).Sinks[0].String(); got != "printer hall" {
		t.Errorf("the sink is %q", got)
	}
	_, _, problems := plan.Names{Topics: b, SinkKinds: sink.Kinds{topic.Kind}}.Compile(t.Context(), []byte(toPrinter))
	if len(problems) == 0 {
		t.Error("a sink of a kind that is not listed was accepted")
	}
}

// TestForgottenKinds: a caller that has no kinds gets no verdict on a spec with a sink.
func TestForgottenKinds(t *testing.T) {
	t.Parallel()
	defer func() {
		if message, _ := recover().(string); !strings.Contains(message, "kinds of sinks") {
			t.Errorf("got the panic %q, want one about the kinds of sinks", message)
		}
	}()
	plan.Names{Topics: querytest.Bus(t, nil)}.Compile(t.Context(), []byte(toPrinter))
}
