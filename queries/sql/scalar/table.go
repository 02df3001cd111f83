package scalar

import (
	"cmp"
	"strings"
	"sync"

	"leat/queries/sql/sqltype"
)

// section is a part of the table of functions, and of its page in the manual.
type section struct {
	title     string
	functions []function
}

func sections() []section {
	return []section{
		{"Comparisons", comparisonFunctions},
		{"Numbers", numberFunctions},
		{"Texts", textFunctions},
		{"Patterns", patternFunctions},
		{"Bytes", byteaFunctions},
		{"Times", timeFunctions},
		{"Templates", templateFunctions},
		{"jsonb", jsonbFunctions},
		{"Arrays", arrayFunctions},
		{"Names and sizes", catalogFunctions},
	}
}

// overloads returns the signatures of all functions and operators by their names.
var overloads = sync.OnceValue(func() map[string][]*signature {
	all := map[string][]*signature{}
	for _, s := range sections() {
		for i := range s.functions {
			f := &s.functions[i]
			for name := range strings.FieldsSeq(f.name) {
				all[name] = append(all[name], f.signatures()...)
			}
		}
	}
	return all
})

// signature is one list of types that a function takes.
type signature struct {
	fn       *function
	params   []parameter
	result   parameter
	required int  // the least number of arguments
	variadic bool // the last parameter may be repeated
}

// parameter is a type, or one of the pseudo-types that function.takes describes.
type parameter struct {
	sqltype.Type
	pseudo string
}

func (f *function) signatures() (list []*signature) {
	for each := range strings.FieldsSeq(cmp.Or(f.each, "T")) {
		for takes := range strings.SplitSeq(strings.ReplaceAll(f.takes, "T", each), "|") {
			s := &signature{fn: f, result: parameterOf(strings.ReplaceAll(f.gives, "T", each))}
			for word := range strings.FieldsSeq(takes) {
				if !strings.Contains(word, "?") {
					s.required++
				}
				s.params = append(s.params, parameterOf(strings.TrimRight(word, "?.")))
				s.variadic = strings.HasSuffix(word, "...")
			}
			list = append(list, s)
		}
	}
	return list
}

func parameterOf(word string) (p parameter) {
	if strings.HasPrefix(word, "any") || p.UnmarshalText([]byte(word)) != nil {
		p.pseudo = word
	}
	return p
}

func (p parameter) String() string { return cmp.Or(p.pseudo, shortName(p.Type)) }

// shortName returns the name by which a type is usually written.
func shortName(t sqltype.Type) string {
	switch {
	case t.Array:
		return shortName(t.Element()) + "[]"
	case t == t.Plain() && (t.IsTime() || t.IsText() || t.Is(sqltype.Float8)):
		return t.Base.Name()
	}
	return t.String()
}

// param returns the parameter for an argument.
func (s *signature) param(i int) parameter { return s.params[min(i, len(s.params)-1)] }

// text returns the signature for hints and for the manual, such as "substr(text, integer [, integer])".
func (s *signature) text(name string) string {
	var words []string
	for _, p := range s.params {
		words = append(words, p.String())
	}
	if s.variadic {
		words[len(words)-1] += ", …"
	}
	text := callText(name, words[:s.required])
	for _, optional := range words[s.required:] {
		text = strings.TrimSuffix(text, ")") + " [, " + optional + "])"
	}
	return strings.Replace(text, "( [, ", "([", 1)
}
