package expr

import (
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
)

// windowFunction describes the arguments of a window function that is no aggregate.
type windowFunction struct {
	fewest, most int
	example      string
}

var windowFunctions = map[string]windowFunction{
	"row_number": {}, "rank": {}, "dense_rank": {}, "percent_rank": {}, "cume_dist": {}, "ntile": {1, 1, "4"},
	"lag": {1, 3, "x, 1, 0"}, "lead": {1, 3, "x, 1, 0"},
	"first_value": {1, 1, "x"}, "last_value": {1, 1, "x"}, "nth_value": {2, 2, "x, 2"},
}

// WindowFunctionNames returns the names of the window functions that are no aggregates.
func WindowFunctionNames() []string { return slices.Sorted(maps.Keys(windowFunctions)) }

// ParseWindowCall parses the call of a window function. If the text calls another function, it returns only its name.
// name is "" if the text is no call.
func ParseWindowCall(text string, names Scope) (name string, args []*Expr, err error) {
	w, root, failure := newWalker(text, names)
	if failure != nil {
		return "", nil, failure
	}
	name, nodes, _ := calledFunction(root)
	fn, known := windowFunctions[name]
	if !known {
		return name, nil, nil
	}
	if len(nodes) < fn.fewest || len(nodes) > fn.most {
		return name, nil, &parseError{at: -1, message: fmt.Sprintf("%s() is written like %[1]s(%s)", name, fn.example)}
	}
	for i, n := range nodes {
		args = append(args, w.walk(n))
		switch v, constant := args[i].IsLiteral(); {
		case w.failure != nil || i != 1 && name != "ntile":
		case args[i].kinds.Excludes(KindNumber) || constant && v.Kind != codecs.Int:
			w.fail(n, "%s() takes an integer here", name)
		case constant && v.Int() < 1 && name != "lag" && name != "lead":
			w.fail(n, "%s() takes a positive number here", name)
		}
	}
	if w.failure != nil {
		return name, nil, w.failure
	}
	return name, args, nil
}
