package expr

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"leat/codecs"
	"leat/internal/suggest"
)

// unknownSymbols describes each literal that e compares with an enum, and that no value of the enum equals.
func (e *Expr) unknownSymbols() (mistakes []string) {
	if e.sql != nil || e.op != opEq && e.op != opNe && e.op != opIn {
		return nil
	}
	var field *Expr
	literals := slices.Clip(e.list)
	for _, a := range e.args {
		switch a.op {
		case opLiteral:
			literals = append(literals, a.value)
		case opField, opPart:
			field = a
		}
	}
	for i := 0; field != nil && field.Type().Enum != nil && i < len(literals); i++ {
		if text := symbolMistake(field, literals[i]); text != "" {
			mistakes = append(mistakes, text)
		}
	}
	return mistakes
}

func symbolMistake(field *Expr, v codecs.Value) string {
	enum := field.Type().Enum
	if i := slices.Index(enum.Numbers, int32(v.Int())); v.Kind == codecs.Int && i >= 0 {
		return fmt.Sprintf("an enum is compared by name; did you mean %q?", enum.Symbols[i])
	}
	if v.Kind != codecs.String || slices.Contains(enum.Symbols, v.Str) {
		return ""
	}
	return UnknownSymbol(enum, v.Str, fmt.Sprintf("string(%s)", field))
}

// UnknownSymbol describes a text that is no symbol of an enum. asText is an expression that can be compared with it.
func UnknownSymbol(enum *codecs.Enum, text, asText string) string {
	hint := suggest.DidYouMean(text, enum.Symbols)
	// In Protobuf, the symbols usually begin with the name of their enum.
	isLongForm := func(symbol string) bool { return strings.HasSuffix(symbol, "_"+strings.ToUpper(text)) }
	if i := slices.IndexFunc(enum.Symbols, isLongForm); i >= 0 {
		hint = fmt.Sprintf("; did you mean %q?", enum.Symbols[i])
	}
	letters := withoutPunctuation(text)
	isAlike := func(symbol string) bool { return strings.EqualFold(withoutPunctuation(symbol), letters) }
	if i := slices.IndexFunc(enum.Symbols, isAlike); i >= 0 {
		hint = fmt.Sprintf("; did you mean %q?", enum.Symbols[i])
	}
	return fmt.Sprintf("the enum has no symbol %q (for one of another version of the schema, compare %s)%s",
		text, asText, hint)
}

func withoutPunctuation(s string) string {
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return unicode.IsPunct(r) || r == ' ' }), "")
}
