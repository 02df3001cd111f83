package scalar

import (
	"unicode"
	"unicode/utf8"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql/pgpattern"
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
	case inner.Name == "regexp_match" && e.Name == "[]":
		group := intOr(constant, 0)
		f.eval = withRegexp(2, func(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
			if group < 1 || group > max(re.Groups, 1) {
				return codecs.NullValue(), nil
			}
			return re.Find(b, args[0].Str, min(group, re.Groups))
		})
	default:
		return e
	}
	return newCall(f, e.Type, inner.Args...)
}

func equalsLowered(text, lowered string) bool {
	for _, r := range text {
		want, size := utf8.DecodeRuneInString(lowered)
		if size == 0 || unicode.ToLower(r) != want {
			return false
		}
		lowered = lowered[size:]
	}
	return lowered == ""
}
