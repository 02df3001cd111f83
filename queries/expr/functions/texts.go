package functions

import (
	endian "encoding/binary"
	"fmt"
	"iter"
	"math"
	"math/bits"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/jsoncodec"
)

// Text functions count characters, which are Unicode code points.

// MaxText is the largest size in bytes of a text or an array that an expression makes.
const MaxText = 1 << 20

func text(name string) Arg { return Arg{Name: name, Kinds: KindText} }

// several takes arguments of both kinds that the others have, and checks them when it runs.
func several(name string) Arg { return Arg{Name: name, Kinds: KindText | KindInt} }

var texts = []*Function{
	{Name: "len", Also: "length char_length size cardinality array_length",
		Args: []Arg{{Name: "s", Kinds: KindText | KindOther, IsBinary: true}}, Result: KindInt, Eval: One(length),
		Doc: "the number of characters or bytes, or of the elements of an array"},
	{Name: "lower", Also: "lcase tolower", Args: []Arg{text("s")}, Result: KindText, Eval: textFunction(strings.ToLower),
		Doc: "in lower case"},
	{Name: "upper", Also: "ucase toupper", Args: []Arg{text("s")}, Result: KindText, Eval: textFunction(strings.ToUpper),
		Doc: "in upper case"},
	{Name: "trim", Also: "btrim", Args: []Arg{text("s"), text("chars").optional()}, Result: KindText,
		Eval: trimming(strings.TrimFunc), Doc: trimmed},
	{Name: "ltrim", Args: []Arg{text("s"), text("chars").optional()}, Result: KindText,
		Eval: trimming(strings.TrimLeftFunc), Doc: trimmed},
	{Name: "rtrim", Args: []Arg{text("s"), text("chars").optional()}, Result: KindText,
		Eval: trimming(strings.TrimRightFunc), Doc: trimmed},
	{Name: "trimPrefix", Args: []Arg{text("s"), text("t")}, Result: KindText, Eval: textFunction2(strings.TrimPrefix),
		Doc: "without t at the beginning or the end"},
	{Name: "trimSuffix", Args: []Arg{text("s"), text("t")}, Result: KindText, Eval: textFunction2(strings.TrimSuffix),
		Doc: "without t at the beginning or the end"},
	{Name: "lpad", Also: "leftpad padleft padstart", Args: []Arg{text("s"), several("n"), several("fill").optional()},
		Result: KindText, Eval: pad("lpad", true), Doc: padded},
	{Name: "rpad", Also: "rightpad padright padend", Args: []Arg{text("s"), several("n"), several("fill").optional()},
		Result: KindText, Eval: pad("rpad", false), Doc: padded},
	{Name: "substring", Also: "substr mid", Args: []Arg{text("s"), integer("from"), integer("n").optional()},
		Result: KindText, Eval: Three(substring),
		Doc: "n characters from position `from`, or all the rest without n. Position 1 is the first character, and " +
			"-1 the last"},
	{Name: "split", Args: []Arg{text("s"), text("sep")}, Result: KindArray, Eval: Two(split), Type: listOfTexts,
		Doc: "an array of the parts. An empty `sep` splits into characters. `split(s, sep)[i]` is one part or null, -1 the last"},
	{Name: "replace", Args: []Arg{text("s"), text("old"), text("new")}, Result: KindText, Eval: Three(replace),
		Doc: "replaces every `old`; an empty one matches before each character and at the end"},
	{Name: "repeat", Args: []Arg{text("s"), integer("n")}, Result: KindText, Eval: Two(repeat), Doc: "s, n times"},
	{Name: "reverse", Work: 8, Args: []Arg{{Name: "s", Kinds: KindText | KindArray}}, Result: KindText | KindArray,
		Same: true, Eval: One(reverse), Type: textOrList, Doc: "the text or array backwards"},
	{Name: "words", Args: []Arg{text("s")}, Result: KindArray, Type: listOfTexts, Eval: One(words),
		Doc: "an array of the parts between white space"},
	{Name: "initcap", Also: "capitalize proper", Args: []Arg{text("s")}, Result: KindText,
		Eval: textFunction(initcap), Doc: "capitalizes the first letter of each word, and lowers the others"},
	{Name: "indexOf", Also: "instr strpos locate position charindex",
		Args: []Arg{text("s"), text("t"), integer("from").optional()}, Result: KindInt, Eval: Three(indexOf), Doc: found},
	{Name: "lastIndexOf", Args: []Arg{text("s"), text("t")}, Result: KindInt, Eval: position(strings.LastIndex),
		Doc: found},
}

const (
	trimmed = "removes white space, or the characters in `chars`, from both ends. `ltrim` trims only the start, and " +
		"`rtrim` only the end"
	padded = "pads s on the left or right to n characters, with spaces by default; a longer s is truncated"
	found  = "the index of the first or last occurrence of t in s, counted from 0, or -1 if there is none. `from` " +
		"is where the search starts"
)

// SplitPart is split(s, separator)[i], without making the array.
var SplitPart = &Function{Name: "split", Args: []Arg{text("s"), several("sep"), several("i")},
	Result: KindText | KindNull, Eval: Three(part)}

// Slice is s[from:to], of a string or an array. The result has the kind of s.
var Slice = &Function{Name: "[:]",
	Args:   []Arg{{Name: "s", Kinds: KindText | KindOther}, integer("from"), integer("to")},
	Result: KindText | KindOther, Same: true, Eval: Three(slice), Type: typeOfSlice}

func length(x codecs.Value) (codecs.Value, error) {
	if x.Kind == codecs.Bytes {
		return codecs.IntValue(int64(len(x.Str))), nil
	}
	if x.Kind != codecs.String {
		return arrayLength(x)
	}
	return codecs.IntValue(int64(utf8.RuneCountInString(x.Str))), nil
}

func textFunction(f func(string) string) One {
	return func(x codecs.Value) (codecs.Value, error) {
		return codecs.StringValue(f(x.Str)), nil
	}
}

func textFunction2(f func(s, t string) string) Two {
	return func(x, y codecs.Value) (codecs.Value, error) {
		return codecs.StringValue(f(x.Str, y.Str)), nil
	}
}

var errTooLong = fmt.Errorf("the string has more than %d bytes", MaxText)

func replace(x, old, instead codecs.Value) (codecs.Value, error) {
	n := strings.Count(x.Str, old.Str)
	if n == 0 {
		return x, nil
	}
	if len(x.Str)+n*(len(instead.Str)-len(old.Str)) > MaxText {
		return codecs.Value{}, errTooLong
	}
	return codecs.StringValue(strings.ReplaceAll(x.Str, old.Str, instead.Str)), nil
}

func repeat(x, times codecs.Value) (codecs.Value, error) {
	n := times.Int()
	switch {
	case n < 0:
		return codecs.Value{}, fmt.Errorf("repeat() takes a non-negative number, not %d", n)
	case x.Str == "" || n == 0:
		return codecs.StringValue(""), nil
	case int64(len(x.Str)) > MaxText/n:
		return codecs.Value{}, errTooLong
	}
	return codecs.StringValue(strings.Repeat(x.Str, int(n))), nil
}

// position returns where the second string begins in the first; -1 if it does not occur.
func position(find func(s, t string) int) Two {
	return func(x, y codecs.Value) (codecs.Value, error) {
		at := find(x.Str, y.Str)
		if at > 0 {
			at = utf8.RuneCountInString(x.Str[:at])
		}
		return codecs.IntValue(int64(at)), nil
	}
}

// indexOf is position(strings.Index) from a character on.
func indexOf(x, y, from codecs.Value) (codecs.Value, error) {
	skipped := offsetOf(x.Str, max(0, from.Int()))
	at := strings.Index(x.Str[skipped:], y.Str)
	if at > 0 || at == 0 && skipped > 0 {
		at = utf8.RuneCountInString(x.Str[:skipped+at])
	}
	return codecs.IntValue(int64(at)), nil
}

func words(s codecs.Value) (codecs.Value, error) { return textsOf(strings.FieldsSeq(s.Str)) }

// textsOf returns an array of texts.
func textsOf(parts iter.Seq[string]) (codecs.Value, error) {
	var w arrayWriter
	for part := range parts {
		if err := w.add(codecs.StringValue(part)); err != nil {
			return codecs.Value{}, err
		}
	}
	return w.value(), nil
}

// initcap gives each word a capital in front, and small letters otherwise.
func initcap(s string) string {
	inside := false
	return strings.Map(func(r rune) rune {
		before := inside
		inside = !unicode.IsSpace(r)
		if before {
			return unicode.ToLower(r)
		}
		return unicode.ToUpper(r)
	}, s)
}

func reverse(x codecs.Value) (codecs.Value, error) {
	if x.Kind == codecs.String {
		runes := []rune(x.Str)
		slices.Reverse(runes)
		return codecs.StringValue(string(runes)), nil
	}
	list, err := elementsOf(x)
	defer list.close()
	if err != nil {
		return x, err
	}
	var w arrayWriter
	for i := list.Rows - 1; i >= 0; i-- {
		if err := w.add(list.at(i)); err != nil {
			return x, err
		}
	}
	return w.value(), nil
}

// split returns the array of all parts. An empty separator splits into characters.
func split(x, separator codecs.Value) (codecs.Value, error) {
	return textsOf(strings.SplitSeq(x.Str, separator.Str))
}

// part returns element i of split, counted from the end if negative; null if there is none.
func part(x, separator, index codecs.Value) (codecs.Value, error) {
	s, sep, i := x.Str, separator.Str, index.Int()
	if i < 0 {
		n := strings.Count(s, sep) + 1
		if sep == "" {
			n = utf8.RuneCountInString(s)
		}
		if i += int64(n); i < 0 {
			return codecs.NullValue(), nil
		}
	}
	if sep == "" {
		if s = characters(s, i, i+1); s == "" {
			return codecs.NullValue(), nil
		}
		return codecs.StringValue(s), nil
	}
	if len(sep) == 1 {
		s, i = skipParts(s, sep[0], i)
	}
	for ; i > 0; i-- {
		var found bool
		if _, s, found = strings.Cut(s, sep); !found {
			return codecs.NullValue(), nil
		}
	}
	s, _, _ = strings.Cut(s, sep)
	return codecs.StringValue(s), nil
}

// skipParts skips up to n parts of s, each with the separator after it. It returns the rest, and how many parts are
// still to be skipped. It counts the separators in eight bytes at once, so it may stop in the middle of a part.
func skipParts(s string, separator byte, n int64) (string, int64) {
	const ones, lows = 0x0101010101010101, 0x7F7F7F7F7F7F7F7F
	for ; n > 0 && len(s) >= 8; s = s[8:] {
		x := endian.LittleEndian.Uint64([]byte(s[:8])) ^ ones*uint64(separator)
		found := ^((x&lows + lows) | x | lows) // the high bit of each byte that is the separator
		if count := int64(bits.OnesCount64(found)); count < n {
			n -= count
			continue
		}
		for ; n > 1; n-- {
			found &= found - 1
		}
		return s[bits.TrailingZeros64(found)/8+1:], 0
	}
	return s, n
}

// sliceArray returns the elements between two bounds, which are those of slice.
func sliceArray(x, from, to codecs.Value) (codecs.Value, error) {
	if x.Kind != codecs.Array {
		return x, fmt.Errorf("[:] of %s", x.Kind)
	}
	list, err := elementsOf(x)
	defer list.close()
	if err != nil {
		return x, err
	}
	n := int64(list.Rows)
	var w arrayWriter
	for i := bound(from.Int(), n); i < bound(to.Int(), n); i++ {
		w.append(list.at(int(i)))
	}
	return w.value(), nil
}

// bound converts a slice bound to an index from 0 to n.
func bound(i, n int64) int64 {
	if i < 0 {
		i += n
	}
	return min(max(i, 0), n)
}

// slice returns the characters or elements between two bounds. A negative bound counts from the end; one outside counts
// as the nearest end.
func slice(x, from, to codecs.Value) (codecs.Value, error) {
	if x.Kind != codecs.String {
		return sliceArray(x, from, to)
	}
	a, b := from.Int(), to.Int()
	if a < 0 || b < 0 {
		n := int64(utf8.RuneCountInString(x.Str))
		if a < 0 {
			a = max(0, a+n)
		}
		if b < 0 {
			b = max(0, b+n)
		}
	}
	return codecs.StringValue(characters(x.Str, a, b)), nil
}

// characters returns the characters of s from index a up to b, or to its end. Both are not negative.
func characters(s string, a, b int64) string {
	if a >= b {
		return ""
	}
	s = s[offsetOf(s, a):]
	return s[:offsetOf(s, b-a)]
}

// offsetOf returns where character n of s begins; the end if there are not that many.
func offsetOf(s string, n int64) int {
	if n >= int64(len(s)) {
		return len(s)
	}
	for at := range s {
		if n == 0 {
			return at
		}
		n--
	}
	return len(s)
}

// substring returns at most count characters from a position on. Positions count from 1, as in SQL, or from the end if
// they are negative.
func substring(x, from, count codecs.Value) (codecs.Value, error) {
	at, n := from.Int(), int64(math.MaxInt64)
	if count.Kind != codecs.Missing {
		n = count.Int()
	}
	if n < 0 {
		return codecs.Value{}, fmt.Errorf("substring() takes a non-negative length, not %d", n)
	}
	if at < 0 {
		at = max(0, at+int64(utf8.RuneCountInString(x.Str)))
	} else {
		at = max(0, at-1)
	}
	return codecs.StringValue(characters(x.Str, at, at+min(n, math.MaxInt64-at))), nil
}

// pad fills a text up to a length, on one side, and cuts a longer one.
func pad(name string, left bool) Three {
	return func(x, length, fill codecs.Value) (codecs.Value, error) {
		if fill.Kind == codecs.Missing {
			fill = codecs.StringValue(" ")
		}
		if length.Kind != codecs.Int || fill.Kind != codecs.String {
			return codecs.Value{}, fmt.Errorf(`%s() takes a length and a fill text, like %[1]s(s, 5, "0")`, name)
		}
		missing := length.Int() - int64(utf8.RuneCountInString(x.Str))
		switch {
		case missing <= 0:
			return codecs.StringValue(characters(x.Str, 0, max(0, length.Int()))), nil
		case fill.Str == "":
			return x, nil
		case missing > MaxText:
			return codecs.Value{}, errTooLong
		}
		count := int64(utf8.RuneCountInString(fill.Str))
		added := characters(strings.Repeat(fill.Str, int((missing+count-1)/count)), 0, missing)
		switch {
		case len(added)+len(x.Str) > MaxText:
			return codecs.Value{}, errTooLong
		case left:
			return codecs.StringValue(added + x.Str), nil
		}
		return codecs.StringValue(x.Str + added), nil
	}
}

// trimming removes white space, or all characters of the set, from one or both ends.
func trimming(trim func(s string, drop func(rune) bool) string) Two {
	return func(x, set codecs.Value) (codecs.Value, error) {
		drop := unicode.IsSpace
		switch {
		case set.Kind == codecs.Missing:
		case len(set.Str) <= 8:
			drop = func(r rune) bool { return strings.ContainsRune(set.Str, r) }
		default:
			members := make(map[rune]struct{}, len(set.Str))
			for _, r := range set.Str {
				members[r] = struct{}{}
			}
			drop = func(r rune) bool { _, in := members[r]; return in }
		}
		return codecs.StringValue(trim(x.Str, drop)), nil
	}
}

// arrayLength returns the number of elements.
func arrayLength(array codecs.Value) (codecs.Value, error) {
	if array.Kind != codecs.Array {
		return array, fmt.Errorf("len() of %s", array.Kind)
	}
	n, err := jsoncodec.Len(array.Str)
	return codecs.IntValue(int64(n)), err
}
