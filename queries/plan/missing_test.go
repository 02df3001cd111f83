package plan

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"leat/connectors"
	"leat/internal/testenv"
)

// TestSpecsWithMissingOptions removes each field of each spec in turn, and also replaces it with values of other kinds.
// Compiling must never panic.
func TestSpecsWithMissingOptions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	specs := []string{`{"name":"q","source":{"topic":"flights"},"lookup":{"kv":"towns","key":"town","as":"town"}}`}
	for _, file := range []string{"plans", "problems"} {
		text, err := os.ReadFile("testdata/" + file + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		for block := range strings.SplitSeq(string(text), "\n# ") {
			_, rest, _ := strings.Cut(block, "\n")
			input, _, _ := strings.Cut(rest, "\n----\n")
			specs = append(specs, input)
		}
	}
	tried := 0
	for _, text := range specs {
		var root any
		if json.Unmarshal([]byte(text), &root) != nil {
			continue
		}
		try := func() {
			spec, err := json.Marshal(root)
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if r := recover(); r != nil {
					t.Errorf("%s: %v", spec, r)
				}
			}()
			Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(context.Background(), spec)
			tried++
		}
		mutateEachField(root, try)
	}
	if tried < 1000 {
		t.Errorf("only %d specs were tried", tried)
	}
}

// mutateEachField calls try once with each field of a document removed, and once for each replacement value.
func mutateEachField(in any, try func()) {
	switch in := in.(type) {
	case []any:
		for _, element := range in {
			mutateEachField(element, try)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(in)) {
			held := in[name]
			delete(in, name)
			try()
			for _, other := range []any{"", map[string]any{}, []any{}} {
				if fmt.Sprintf("%T", other) != fmt.Sprintf("%T", held) {
					in[name] = other
					try()
				}
			}
			in[name] = held
			mutateEachField(held, try)
		}
	}
}
