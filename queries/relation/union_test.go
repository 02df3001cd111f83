package relation

import (
	"fmt"
	"testing"

	"leat/codecs"
	"leat/queries/expr"
)

// countedFormat is a format without a schema that counts how often it is asked for a type.
type countedFormat struct {
	codecs.Format
	asked int
}

func (f *countedFormat) TypeAt(codecs.Path) (*codecs.Type, error) {
	f.asked++
	return codecs.UnknownType(), nil
}

// TestUnionsAskOnce: the work for a field grows with the number of stages, and not with that of the ways through them.
func TestUnionsAskOnce(t *testing.T) {
	t.Parallel()
	format := &countedFormat{}
	rows := New(NewScan(&expr.Fields{Format: format}))
	var unions []*Node
	for i := range 12 {
		stage := New(Stage{Name: fmt.Sprint("s", i)}, New(Project{}, New(Source{}, rows)))
		rows = New(Union{}, stage, stage)
		unions = append(unions, rows)
	}
	format.asked = 0
	for _, union := range unions {
		if origins, err := union.Origins(codecs.MemberPath("a")); err != nil || len(origins) != 2 {
			t.Fatalf("origins %v, error %v", origins, err)
		}
	}
	if format.asked > len(unions) {
		t.Errorf("the format was asked %d times for one field of %d stages", format.asked, len(unions))
	}
}
