package scalar

import (
	"strings"
	"unicode/utf8"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/sql/internal/pgpattern"
)

// shortcut returns one call in place of two nested ones whose intermediate result would have to be allocated. It
// returns other expressions themselves.
func (e *Expr) shortcut() *Expr {
	if e.Op != OpCall || len(e.Args) != 2 || e.Args[0].Op != OpCall || e.Args[1].Op != OpConstant {
		return e
	}
	inner, constant := e.Args[0], e.Args[1].Value
	f := *inner.fn
	switch {
	case inner.Name == "lower" && (e.Name == "=" || e.Name == "<>"):
		equal := e.Name == "="
		f.eval = unary(func(v codecs.Value) (codecs.Value, error) {
			return codecs.BoolValue(equalsLowered(v.Str, constant.Str) == equal), nil
		})
	case inner.Name == "regexp_match" && e.Name == "[]" && len(inner.Args) == 2 && inner.Args[1].Op == OpConstant:
		re, err := pgpattern.Compile(inner.Args[1].Value.Str, "")
		group := intOr(constant, 0)
		if err != nil || group < 1 || group > re.Groups {
			return e
		}
		f.eval = matchedGroup(re, group)
	default:
		return e
	}
	return newCall(f, e.Type, inner.Args...)
}

func matchedGroup(re *pgpattern.Regexp, group int) direct {
	return func(args []*expr.Expr) expr.Func {
		text := args[0].Func()
		return func(b *dataflow.Batch, row int) (codecs.Value, error) {
			v, err := text(b, row)
			if err != nil || v.IsNull() {
				return v, err
			}
			return re.Find(b, v.Str, group)
		}
	}
}

func equalsLowered(text, lowered string) bool {
	for i := range min(len(text), len(lowered)) {
		c := text[i]
		if c >= utf8.RuneSelf {
			return strings.ToLower(text[i:]) == lowered[i:]
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != lowered[i] {
			return false
		}
	}
	return len(text) == len(lowered)
}
