package aggregates

import (
	"os"
	"strings"
	"testing"
)

// TestManual compares the table of aggregates in the manual with Functions; -update rewrites it.
func TestManual(t *testing.T) {
	t.Parallel()
	const path, head = "../../docs/queries/windows.md", "| aggregate | value |\n|---|---|\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(page), head)
	_, after, ends := strings.Cut(rest, "\n\n")
	if !found || !ends {
		t.Fatal("the page has no table of aggregates")
	}
	table := head
	for _, f := range Functions {
		table += "| "
		if f.CountsRows {
			table += "`" + f.Name + "()` "
		}
		table += "`" + f.Name + f.Arguments() + "` | " + f.Doc + " |\n"
	}
	want := before + table + "\n" + after
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if string(page) != want {
		t.Errorf("%s is out of date: run go test ./operators/aggregates -update", path)
	}
}
