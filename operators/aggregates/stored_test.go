package aggregates

import (
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/dataflow"
)

var update = flag.Bool("update", false, "write the golden files")

// TestStoredStateGolden compares the stored state of each function with the golden file. Data directories have these
// bytes, so -update only adds lines.
func TestStoredStateGolden(t *testing.T) {
	t.Parallel()
	i, float, s, d := codecs.IntValue, codecs.FloatValue, codecs.StringValue, decimalOf
	groups := map[string][]codecs.Value{
		"nothing":  nil,
		"integers": {i(7), i(-3), i(7), codecs.UintValue(1<<64 - 1), i(math.MinInt64)},
		"floats":   {float(1.5), i(4), float(0.1), float(1e300), float(-1e-300), float(math.Copysign(0, -1))},
		"decimals": {d("0.10"), i(2), d("-12345678901234567890.5")},
		"anything": {s("b"), codecs.BoolValue(true), s("a"), codecs.ArrayValue("[1,2]"), codecs.ObjectValue(`{"a":1}`), s("b"), {Kind: codecs.Int, Num: 1, Str: "1.0"}},
	}
	const path = "testdata/state.txt"
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, f := range allFunctions {
		fn := f.Name
		for _, name := range []string{"nothing", "integers", "floats", "decimals", "anything"} {
			a := compileOne(t, fn)
			a.param = 3
			if a.accepts(&operand{v: s("")}) != "" && name == "anything" || fn == "corr" && name == "floats" {
				continue // a NaN has other bits on other processors
			}
			list := listOf(a)
			p := list.NewGroups()
			slot := p.Find(1, []byte("k"))
			for n, v := range groups[name] {
				list.Add(p, slot, Operands{{v: codecstest.AsKind(v, f.Only), by: groups[name][len(groups[name])-1-n], t: dataflow.Time(1000 - n%3)}})
			}
			lines = append(lines, fmt.Sprintf("%s of %s %x\n", fn, name, list.Append(nil, p, slot)))
		}
	}
	slices.Sort(lines)
	got := strings.Join(lines, "")
	for line := range strings.Lines(string(old)) {
		if !slices.Contains(lines, line) {
			t.Fatalf("the stored state has changed from\n%sto one of\n%s", line, got)
		}
	}
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != string(old) {
		t.Errorf("%s lacks a new function: run go test ./operators/aggregates -update", path)
	}
}
