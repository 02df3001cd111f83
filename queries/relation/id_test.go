package relation

import (
	"strings"
	"testing"

	"leat/codecs"
)

// TestColumnIDs: the ID of a field tells its path, whatever bytes the names have.
func TestColumnIDs(t *testing.T) {
	t.Parallel()
	column, seen := NewColumn("c").ID, map[ColumnID]bool{}
	for _, steps := range [][]codecs.Step{
		nil, {{Member: ""}}, {{IsIndex: true}}, {{Member: "a"}, {Member: "b"}}, {{Member: "a\x00\x02b"}}, {{Member: "a.b"}},
		{{Index: -2, IsIndex: true}, {Member: strings.Repeat("é", 200)}}, {{Member: "a"}, {Index: 1 << 30, IsIndex: true}},
	} {
		path := codecs.NewPath(steps...)
		id := column.Field(path)
		if whole, below := id.Split(); whole != column || !below.Equal(path) || seen[id] {
			t.Errorf("the ID of %v has the path %v, or is that of another field", steps, below.Steps())
		}
		seen[id] = true
	}
}
