package scalar

import (
	"cmp"
	"strings"
	"sync/atomic"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql/internal/pgpattern"
	"leat/queries/sql/sqlstate"
)

var patternFunctions = []function{
	{name: "~~ !~~ ~~* !~~*", takes: "text text | bpchar text", gives: "bool", eval: rewrite(like),
		doc: "`%` is any text and `_` any character. ILIKE ignores case. `ESCAPE '!'` sets the escape character."},
	{name: "like_escape", takes: "text text", gives: "text", eval: withEscape(pgpattern.WithBackslash), work: callWork,
		internal: true},
	{name: "~ !~ ~* !~*", takes: "text text | bpchar text", gives: "bool", eval: prepare(regexpOperator),
		doc: "Whether a regular expression matches a part of a text. `~*` ignores case, as does the flag `i`. Back " +
			"references, lookahead and lookbehind are refused. `SIMILAR TO` works, too."},
	{name: "regexp_like", takes: "text text text?", gives: "bool", eval: withRegexp(2, regexpTest(true))},
	{name: "similar_to_escape", takes: "text text?", gives: "text", eval: withEscape(pgpattern.FromSimilar),
		work: callWork, internal: true},
	{name: "substring", takes: "text text", gives: "text", eval: withRegexp(2, firstGroup),
		doc: "The first match of a pattern. If the pattern has capture groups, only the first group is returned. " +
			"Also `substring(x FROM regexp)` and `substring(x SIMILAR pattern ESCAPE '#')`."},
	{name: "substring", takes: "text text text", gives: "text", eval: rewrite(similarPart)},
	{name: "regexp_match", takes: "text text text?", gives: "text[]", eval: withRegexp(2, allGroups),
		doc: "The groups of the first match, or null. The third argument has flags."},
	{name: "regexp_replace", takes: "text text text text?", gives: "text", eval: withRegexp(3, replaceMatches),
		doc: "Replaces the first match, or all matches with the flag `g`. The integers are a start position and the " +
			"number of the match to replace. `\\1` is a group and `\\&` the match."},
	{name: "regexp_replace", takes: "text text text int4 int4? text?", gives: "text", eval: withRegexp(5, replaceMatches)},
	{name: "regexp_split_to_array", takes: "text text text?", gives: "text[]", eval: withRegexp(2, splitAtMatches),
		doc: "The parts between the matches."},
	{name: "regexp_count", takes: "text text int4? text?", gives: "int4", eval: withRegexp(3, countMatches),
		doc: "The number of matches. The integer is where the search starts."},
	{name: "regexp_substr", takes: "text text int4? int4? text? int4?", gives: "text", eval: withRegexp(4, matchText),
		doc: "`regexp_substr(x, pattern, start, n, flags, group)` returns the nth match, or one of its capture " +
			"groups."},
	{name: "regexp_instr", takes: "text text int4? int4? int4? text? int4?", gives: "int4",
		eval: withRegexp(5, matchPosition),
		doc: "`regexp_instr(x, pattern, start, n, end, flags, group)` returns the position of the nth match, or 0. " +
			"If `end` is 1, it returns the position after the match."},
}

func like(call *Expr) (*Expr, error) {
	wanted, fold, pattern := call.Name[0] != '!', strings.HasSuffix(call.Name, "*"), call.Args[1]
	f := function{name: call.Name, safe: pattern.Op == OpConstant && !strings.HasSuffix(pattern.Value.Str, `\`)}
	if test := pgpattern.PlainLike(pattern.Value.Str); test != nil && f.safe && !fold {
		f.eval = unary(func(v codecs.Value) (codecs.Value, error) { return codecs.BoolValue(test(v.Str) == wanted), nil })
		return newCall(f, call.Type, call.Args...), nil
	}
	f.work, f.eval = runeWork, many(func(b *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		matches, err := pgpattern.Like(b, args[0].Str, args[1].Str, fold)
		return codecs.BoolValue(matches == wanted), err
	})
	return newCall(f, call.Type, call.Args...), nil
}

func withEscape(translate func(pattern, escape string) (string, error)) binary {
	return func(pattern, escape codecs.Value) (codecs.Value, error) {
		if escape.IsNull() {
			escape.Str = `\`
		}
		text, err := translate(pattern.Str, escape.Str)
		return codecs.StringValue(text), err
	}
}

// regexpSearch is a function whose first argument is a text, and whose second one has been compiled.
type regexpSearch func(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error)

// withRegexp compiles the pattern with the flags in an optional argument. A constant pattern is checked at once. Any
// other is kept for the next row, which often has the same.
func withRegexp(flagsAt int, search regexpSearch) prepare {
	type compiled struct {
		text, flags string
		*pgpattern.Regexp
	}
	return func(call *Expr) (evaluator, error) {
		pattern, flags := call.Args[1], Text("")
		if flagsAt < len(call.Args) {
			flags = call.Args[flagsAt]
		}
		if pattern.Op == OpConstant && flags.Op == OpConstant {
			re, err := compileRegexp(call.Name, pattern.Value.Str, flags.Value.Str)
			return many(func(b *dataflow.Batch, args []codecs.Value) (codecs.Value, error) { return search(b, re, args) }), err
		}
		var latest atomic.Pointer[compiled]
		return many(func(b *dataflow.Batch, args []codecs.Value) (v codecs.Value, err error) {
			c, text, flags := latest.Load(), args[1].Str, optional(args, flagsAt).Str
			if c == nil || c.text != text || c.flags != flags {
				c = &compiled{text: strings.Clone(text), flags: strings.Clone(flags)}
				if c.Regexp, err = compileRegexp(call.Name, c.text, c.flags); err != nil {
					return v, err
				}
				latest.Store(c)
			}
			return search(b, c.Regexp, args)
		}), nil
	}
}

func compileRegexp(name, text, flags string) (*pgpattern.Regexp, error) {
	if strings.Contains(flags, "g") && name != "regexp_replace" && name != "regexp_matches" {
		return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, `%s() does not support the "global" option`, name)
	}
	if strings.HasSuffix(name, "*") {
		flags = "i"
	}
	return pgpattern.Compile(text, flags)
}

func regexpOperator(call *Expr) (evaluator, error) {
	return withRegexp(2, regexpTest(call.Name[0] != '!')), nil
}

func regexpTest(wanted bool) regexpSearch {
	return func(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
		matches, err := re.Matches(b, args[0].Str)
		return codecs.BoolValue(matches == wanted), err
	}
}

func firstGroup(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
	return re.Find(b, args[0].Str, min(re.Groups, 1))
}

func similarPart(call *Expr) (*Expr, error) {
	translate := function{name: "similar_to_escape", eval: withEscape(pgpattern.FromSimilar), work: callWork}
	pattern := newCall(translate, call.Type, call.Args[1:]...)
	return newCall(function{name: call.Name, eval: withRegexp(2, firstGroup)}, call.Type, call.Args[0], pattern), nil
}

// textArray collects the elements of an array. It stops growing once it is too long for a result.
type textArray []byte

// add reports whether there is room for more.
func (a *textArray) add(v codecs.Value) bool {
	if len(*a) <= maxBytes {
		*a = codecs.AppendJSON(append(*a, ','), v)
	}
	return len(*a) <= maxBytes
}

func (a textArray) value() codecs.Value {
	return codecs.ArrayValue("[" + string(a[min(1, len(a)):]) + "]")
}

// groupsOf returns an array with the groups of a match, or with the whole match if there are none.
func groupsOf(m pgpattern.Match, text string) codecs.Value {
	var groups textArray
	for _, group := range m[min(1, len(m)-1):] {
		groups.add(group.In(text))
	}
	return groups.value()
}

func allGroups(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
	v := codecs.NullValue()
	err := re.Each(b, args[0].Str, 0, true, func(m pgpattern.Match) bool {
		v = groupsOf(m, args[0].Str)
		return false
	})
	return v, err
}

// splitAtMatches ignores empty matches at the ends of the text and directly after another match.
func splitAtMatches(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
	var parts textArray
	text, done := args[0].Str, 0
	err := re.Each(b, text, 0, false, func(m pgpattern.Match) bool {
		if m[0].Begin < len(text) && m[0].End > done {
			parts.add(codecs.StringValue(text[done:m[0].Begin]))
			done = m[0].End
		}
		return true
	})
	parts.add(codecs.StringValue(text[done:]))
	return parts.value(), err
}

var errRegexpParameter = sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid value for a parameter").
	WithHint("Positions and matches count from 1, groups from 0, and the end option is 0 or 1.")

// eachMatch visits the matches from an optional position in characters: the nth, or all if n is 0.
func eachMatch(b *dataflow.Batch, re *pgpattern.Regexp, text, start codecs.Value, n int, groups bool,
	visit func(pgpattern.Match)) error {
	skipped := intOr(start, 1) - 1
	if skipped < 0 || n < 0 {
		return errRegexpParameter
	}
	before, _ := cutAt(text, skipped)
	if lengthOf(before) < skipped {
		return nil
	}
	return re.Each(b, text.Str, len(before.Str), groups, func(m pgpattern.Match) bool {
		if n--; n <= 0 {
			visit(m)
		}
		return n != 0
	})
}

func countMatches(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
	n := int64(0)
	err := eachMatch(b, re, args[0], optional(args, 2), 0, false, func(pgpattern.Match) { n++ })
	return codecs.IntValue(n), err
}

// chosenSpan returns the group that the arguments of regexp_substr or regexp_instr ask for.
func chosenSpan(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value, groupAt int) (pgpattern.Span, error) {
	span, n, group := pgpattern.Span{Begin: -1}, intOr(optional(args, 3), 1), intOr(optional(args, groupAt), 0)
	if n < 1 || group < 0 {
		return span, errRegexpParameter
	}
	err := eachMatch(b, re, args[0], optional(args, 2), n, group > 0, func(m pgpattern.Match) {
		if group <= max(re.Groups, 1) {
			span = m[min(group, re.Groups)]
		}
	})
	return span, err
}

func matchText(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
	group := intOr(optional(args, 5), 0)
	if intOr(optional(args, 2), 1) == 1 && intOr(optional(args, 3), 1) == 1 && 0 <= group && group <= re.Groups {
		return re.Find(b, args[0].Str, group)
	}
	span, err := chosenSpan(b, re, args, 5)
	return span.In(args[0].Str), err
}

func matchPosition(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
	span, err := chosenSpan(b, re, args, 6)
	switch end := intOr(optional(args, 4), 0); {
	case end != 0 && end != 1:
		return codecs.Value{}, errRegexpParameter
	case span.Begin < 0:
		return codecs.IntValue(0), err
	case end == 1:
		span.Begin = span.End
	}
	return codecs.IntValue(int64(lengthOf(codecs.StringValue(args[0].Str[:span.Begin])) + 1)), err
}

func replaceMatches(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
	text, template, start, n := args[0].Str, args[2].Str, codecs.Value{}, 1
	if optional(args, 3).IsNumber() {
		start, n = args[3], intOr(optional(args, 4), 1)
	} else if re.Global {
		n = 0
	}
	var out []byte
	var spent error
	done := 0
	err := eachMatch(b, re, args[0], start, n, strings.Contains(template, `\`), func(m pgpattern.Match) {
		if spent = b.Spend(runeWork * len(template)); spent == nil {
			out, done = appendReplacement(append(out, text[done:m[0].Begin]...), template, text, m), m[0].End
		}
	})
	return codecs.StringValue(string(out) + text[done:]), cmp.Or(err, spent)
}

// appendReplacement stops once the result is too long.
func appendReplacement(out []byte, template, text string, m pgpattern.Match) []byte {
	const groups = "&123456789"
	for i := 0; i < len(template) && len(out) <= maxBytes; i++ {
		c, escape := template[i], -1
		if c == '\\' && i+1 < len(template) {
			escape = strings.IndexByte(groups+`\`, template[i+1])
		}
		if escape >= 0 {
			i++
		}
		if escape < 0 || escape == len(groups) {
			out = append(out, c)
		} else if escape < len(m) {
			out = append(out, m[escape].In(text).Str...)
		}
	}
	return out
}

// matchSet returns the rows of regexp_matches.
func matchSet(call *Expr) (*Set, error) {
	all := withRegexp(2, func(b *dataflow.Batch, re *pgpattern.Regexp, args []codecs.Value) (codecs.Value, error) {
		var rows textArray
		err := re.Each(b, args[0].Str, 0, true, func(m pgpattern.Match) bool {
			return rows.add(groupsOf(m, args[0].Str)) && re.Global
		})
		return rows.value(), err
	})
	array := *call
	array.fn = &function{eval: all}
	rows, err := array.prepared()
	return &Set{Array: rows, Element: call.Type, Names: []string{""},
		Columns: func(element, _ *Expr) []*Expr { return []*Expr{element} }}, err
}
