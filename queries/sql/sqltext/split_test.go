package sqltext

import (
	"slices"
	"strings"
	"testing"
)

func TestCopyDataWithAnyLineEnd(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"\n", "\r\n", "\r"} {
		script := strings.ReplaceAll("-- load\nCOPY t FROM STDIN; -- rows\na\nb\n\\.\nSELECT 1", "\n", end)
		pieces := slices.Collect(Split(script))
		if len(pieces) != 2 || pieces[0].Data != "a"+end+"b"+end || pieces[1].Text != "SELECT 1" {
			t.Errorf("%q: %+v", end, pieces)
		}
	}
}
