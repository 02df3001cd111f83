package sqltext

import "testing"

func TestMayHaveLostLines(t *testing.T) {
	for text, want := range map[string]bool{
		"DELETE FROM t -- only this one WHERE id = 1":  true,
		"DELETE FROM t -- only this one\nWHERE id = 1": false,
		"SELECT '--'": false,
	} {
		if MayHaveLostLines(text) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}
