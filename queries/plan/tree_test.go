package plan

import (
	"testing"

	"leat/queries/expr"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/relation"
)

// TestTreeWithoutSpec: the phases after lowering need nothing but the tree. A hand-made tree gets the same plan and
// operators as the equivalent spec, including a pushed filter and a shared table.
func TestTreeWithoutSpec(t *testing.T) {
	t.Parallel()
	bind := func(rows *relation.Node, text string) relation.Output {
		s := rows.Scope()
		e, err := expr.Parse(text, s)
		if err != nil {
			t.Fatal(err)
		}
		o := relation.Output{Column: relation.NewColumn(text), Expr: s.Expr(e, nil)}
		o.ID, _ = o.Expr.Column()
		return o
	}
	orders := func() *relation.Node {
		scan := relation.NewScan(&expr.Fields{WithMeta: true})
		scan.From, scan.Shared, scan.Table = &sourcebind.Source{Topic: "orders", Table: true}, "orders", true
		scan.Key = []relation.Column{bind(relation.New(scan), "id").Column}
		return relation.New(relation.Source{}, relation.New(scan))
	}
	left, right := orders(), orders()
	rows := relation.New(
		relation.Join{Type: relation.Inner, On: [][2]relation.Output{{bind(left, "parent"), bind(right, "id")}}},
		relation.New(relation.Alias{Name: "left"}, left), relation.New(relation.Alias{Name: "right"}, right))
	rows = relation.New(relation.Filter{Condition: bind(rows, `right.state == "open"`).Expr}, rows)
	rows = relation.New(relation.Project{Outputs: []relation.Output{
		{Column: relation.NewColumn("city"), Expr: bind(rows, "left.city").Expr},
	}}, rows)
	stage := relation.New(relation.Stage{Name: "s", PartOf: "s"}, rows)

	rows = relation.New(relation.Source{}, relation.New(relation.Union{}, stage))
	rows = relation.New(relation.Aggregate{
		Keys:   []relation.Output{{Column: relation.NewColumn("city"), Expr: bind(rows, "city").Expr, Plain: true}},
		Calls:  []relation.Call{{Column: relation.NewColumn("n"), Function: expr.Aggregate{Name: "n", Fn: "count"}}},
		Window: &relation.Window{Running: true},
	}, rows)
	root := relation.New(relation.Stage{Name: "q", Final: true}, relation.New(relation.Project{}, rows))

	got, failure := Names{}.layOut(relation.ShareScans(relation.PushFilters([]*relation.Node{stage, root})), nil)
	if failure != nil {
		t.Fatal(failure.err)
	}
	want, _, problems := Names{Topics: specTopics{}}.Compile(t.Context(), []byte(`{"name":"q",
		"with":{"s":{"join":{"type":"inner","on":[["parent","id"]],
			"left":{"topic":"orders","table":{"key":"id"}},"right":{"topic":"orders","table":{"key":"id"}}},
			"filter":"right.state == \"open\"","select":{"city":"left.city"}}},
		"source":{"query":"s"},"group_by":["city"],"aggregate":{"n":"count()"}}`))
	if want == nil || !want.PushesFilters() || len(want.Sources) != 1 {
		t.Fatalf("the spec has the plan %v and the problems %s", want, problems)
	}
	describe := func(p *Plan) string {
		built, err := p.Build([]Partitions{{Count: 2, Began: 2}}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		return p.String() + built.Graph.String()
	}
	if describe(got) != describe(want) {
		t.Errorf("the tree has the plan\n%s\nand the spec\n%s", describe(got), describe(want))
	}
}
