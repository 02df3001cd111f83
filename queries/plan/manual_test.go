package plan

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/connectors"
)

// TestManualExamplesCompile: every spec in docs/queries compiles.
func TestManualExamplesCompile(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob("../../docs/queries/*.md")
	if err != nil {
		t.Fatal(err)
	}
	examples, names := 0, Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, example := range strings.Split(string(text), "```json\n")[1:] {
			spec, _, _ := strings.Cut(example, "```")
			examples++
			if _, _, problems := names.Compile(t.Context(), []byte(spec)); len(problems) > 0 {
				t.Errorf("%s: %s%s", page, spec, problems)
			}
		}
	}
	if examples < 10 {
		t.Errorf("only %d examples", examples)
	}
}
