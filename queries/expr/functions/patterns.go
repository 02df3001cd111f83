package functions

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/pattern"
)

// The patterns of these functions are literals, so they are compiled once.

const literalPattern = "%s() takes its pattern as a literal string and a group as a literal number"

func aPattern(function string) Arg {
	return Arg{Name: "pattern", Kinds: KindText, Literal: fmt.Sprintf(literalPattern, function)}
}

var patterns = []*Function{
	{Name: "regexp_count", Also: "count_char", Args: []Arg{text("s"), aPattern("regexp_count")}, Result: KindInt,
		Eval: Prepare(regexpCount), Doc: "the number of matches"},
	{Name: "regexp_extract", Also: "regexp_substr", Args: []Arg{text("s"), aPattern("regexp_extract"), aGroup},
		Result: KindText | KindNull, Eval: Prepare(regexpExtract),
		Doc: "the first match, or the numbered capture group of that match; null if nothing matches"},
	{Name: "regexp_replace", Also: "gsub replaceall replace_regexp regex_replace",
		Args:   []Arg{text("s"), aPattern("regexp_replace"), aReplacement},
		Result: KindText, Eval: Prepare(regexpReplace), Doc: "replaces every match by t, in which `$1` is the first group"},
}

var aReplacement = Arg{Name: "t", Kinds: KindText, Literal: fmt.Sprintf(literalPattern, "regexp_replace")}

var aGroup = Arg{Name: "group", Kinds: KindInt, Optional: true, Literal: fmt.Sprintf(literalPattern, "regexp_extract")}

// regexpExtract prepares regexp_extract(s, pattern, group), which returns the text of a group in
// the leftmost match; null if there is no match or the group has no part in it. Without a group
// it is the whole match.
func regexpExtract(c Call) (Prepared, error) {
	re, err := pattern.Compile(c.Args[1].Str)
	if err != nil {
		return nil, err
	}
	group := 0
	if len(c.Args) > 2 {
		if g := c.Args[2]; g.Kind != codecs.Int || g.Int() < 0 || g.Int() > int64(re.Groups()) {
			return nil, fmt.Errorf("regexp_extract() takes a group from 0 to %d, as many as the pattern has", re.Groups())
		}
		group = int(c.Args[2].Int())
	}
	return func(b *dataflow.Batch, x codecs.Value) (codecs.Value, error) {
		part, found, err := re.Find(b, x.Str, group)
		if err != nil || !found {
			return codecs.NullValue(), err
		}
		return codecs.StringValue(part), nil
	}, nil
}

// regexpCount prepares regexp_count(s, pattern), which counts the matches that do not overlap,
// from left to right.
func regexpCount(c Call) (Prepared, error) {
	re, err := pattern.Compile(c.Args[1].Str)
	if err != nil {
		return nil, err
	}
	return func(b *dataflow.Batch, x codecs.Value) (codecs.Value, error) {
		n, err := re.Count(b, x.Str)
		return codecs.IntValue(n), err
	}, nil
}

// groupReference is $1 or \1 in a replacement.
var groupReference = regexp.MustCompile(`[$\\][0-9]`)

// maxReferences bounds the groups in a replacement, and with them the length of the result.
const maxReferences = 10

// regexpReplace prepares regexp_replace(s, pattern, replacement), which replaces all matches.
func regexpReplace(c Call) (Prepared, error) {
	re, err := pattern.Compile(c.Args[1].Str)
	if err != nil {
		return nil, err
	}
	replacement := c.Args[2].Str
	template, fixed, from := "", 0, 0
	references := groupReference.FindAllStringIndex(replacement, -1)
	for _, at := range append(references, []int{len(replacement)}) {
		text := replacement[from:at[0]]
		template, fixed = template+strings.ReplaceAll(text, "$", "$$"), fixed+len(text)
		if len(at) == 1 {
			break
		}
		group := replacement[at[0]+1 : at[1]]
		if n, _ := strconv.Atoi(group); n > re.Groups() || len(references) > maxReferences {
			return nil, fmt.Errorf("the replacement refers to group %s, but the pattern has %d groups", group, re.Groups())
		}
		template, from = template+"${"+group+"}", at[1]
	}
	return func(b *dataflow.Batch, x codecs.Value) (codecs.Value, error) {
		matches, err := re.Count(b, x.Str)
		if err != nil || matches == 0 {
			return x, err
		}
		if matches*int64(fixed) > MaxText {
			return codecs.Value{}, errTooLong
		}
		result := re.Replace(x.Str, template)
		if len(result) > MaxText {
			return codecs.Value{}, errTooLong
		}
		return codecs.StringValue(result), b.Spend(len(result))
	}, nil
}
