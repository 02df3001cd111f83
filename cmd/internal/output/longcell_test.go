package output

import (
	"strings"
	"testing"
)

// TestLongCellDoesNotWidenOtherRows: a long value is wrapped, and nothing of it is lost.
func TestLongCellDoesNotWidenOtherRows(t *testing.T) {
	t.Parallel()
	g := &Table{Header: []string{"A", "B"}}
	g.Add(strings.Repeat("x", 100_000), 1)
	for range 100 {
		g.Add("y", 2)
	}
	var out strings.Builder
	if err := g.Write(&out); err != nil || out.Len() > 1<<20 || strings.Count(out.String(), "x") != 100_000 {
		t.Errorf("%d bytes with %d of the value: %v", out.Len(), strings.Count(out.String(), "x"), err)
	}
}
