package oracle

import (
	"fmt"
	"regexp"
	"strings"
)

// checkArguments returns an error if an argument is neither null nor of the kind that its letter in params stands for:
// n for a number, s for text, i for an integer, a for an array, l for text or an array, o for an object, t for a time,
// x for anything. hasNull reports whether an argument is null.
func checkArguments(params string, args []value) (hasNull bool, err error) {
	for i, v := range args {
		fits := false
		switch params[i] {
		case 'n':
			fits = v.number()
		case 's':
			fits = v.kind == text
		case 'i':
			fits = v.kind == integer
		case 'a':
			fits = v.kind == array
		case 'l':
			fits = v.kind == text || v.kind == array
		case 'o':
			fits = v.kind == object
		case 't':
			fits = v.number() || v.kind == text
		case 'x':
			fits = true
		}
		if !v.none() && !fits {
			return false, fmt.Errorf("argument %d: %w", i, errType)
		}
		hasNull = hasNull || v.none()
	}
	return hasNull, nil
}

// parameters returns the kinds of the parameters of a text or time function, see checkArguments. It returns "" for
// other functions.
func parameters(fn string) string {
	switch fn {
	case "replace":
		return "sss"
	case "trimPrefix", "trimSuffix", "trimset", "indexOf", "lastIndexOf", "split", "regexp_count":
		return "ss"
	case "repeat":
		return "si"
	case "part", "regexp_extract":
		return "ssi"
	case "slice":
		return "lii"
	case "epoch_ms", "rfc3339", "date", "year", "month", "day", "weekday", "hour", "minute", "second":
		return "t"
	}
	return ""
}

// callText applies a text or time function. If an argument is null, so is the result.
func callText(fn string, args []value) (value, error) {
	hasNull, err := checkArguments(parameters(fn), args)
	switch {
	case err != nil:
		return value{}, err
	case hasNull:
		return value{kind: null}, nil
	}
	if parameters(fn) == "t" {
		return timePart(fn, args[0])
	}
	s, second := args[0].s, ""
	if len(args) > 1 {
		second = args[1].s
	}
	switch fn {
	case "replace":
		if second == "" { // is found around each character
			return ofText(args[2].s + strings.Join(append(strings.Split(s, ""), ""), args[2].s)), nil
		}
		return ofText(strings.Join(strings.Split(s, second), args[2].s)), nil
	case "trimPrefix":
		return ofText(strings.TrimPrefix(s, second)), nil
	case "trimSuffix":
		return ofText(strings.TrimSuffix(s, second)), nil
	case "trimset":
		return ofText(strings.TrimFunc(s, func(c rune) bool { return strings.ContainsRune(second, c) })), nil
	case "repeat":
		if args[1].i < 0 {
			return value{}, errRange
		}
		return ofText(strings.Repeat(s, int(args[1].i))), nil
	case "slice":
		if args[0].kind == array {
			return arrayOf(between(args[0].in.list, args[1].i, args[2].i)), nil
		}
		return ofText(string(between([]rune(s), args[1].i, args[2].i))), nil
	case "regexp_extract":
		return extract(s, second, int(args[2].i)), nil
	case "regexp_count":
		return ofInt(int64(len(regexp.MustCompile(second).FindAllString(s, -1)))), nil
	case "indexOf", "lastIndexOf":
		return ofInt(indexOf(fn, []rune(s), second)), nil
	}
	return parts(fn, args), nil
}

// between returns s[from:to]. Negative bounds count from the end, and bounds outside of s are moved to its ends.
func between[T any](s []T, from, to int64) []T {
	n := int64(len(s))
	for _, bound := range []*int64{&from, &to} {
		if *bound < 0 {
			*bound += n
		}
		*bound = min(max(*bound, 0), n)
	}
	return s[min(from, to):to]
}

func extract(s, pattern string, group int) value {
	at := regexp.MustCompile(pattern).FindStringSubmatchIndex(s)
	if at == nil || at[2*group] < 0 {
		return value{kind: null}
	}
	return ofText(s[at[2*group]:at[2*group+1]])
}

func indexOf(fn string, s []rune, part string) int64 {
	found := -1
	for i := range len(s) + 1 {
		if strings.HasPrefix(string(s[i:]), part) && (found < 0 || fn == "lastIndexOf") {
			found = i
		}
	}
	return int64(found)
}

// parts applies split, or part, which returns one element of the split text.
func parts(fn string, args []value) value {
	list := strings.Split(args[0].s, args[1].s)
	if fn == "split" {
		for i := range list {
			list[i] = quote(list[i])
		}
		return parse([]byte("[" + strings.Join(list, ",") + "]"))
	}
	i := args[2].i
	if i < 0 {
		i += int64(len(list))
	}
	if i < 0 || i >= int64(len(list)) {
		return value{kind: null}
	}
	return ofText(list[i])
}

// timePart applies a time function. It finds the date in steps of 400 years, then of years, then of months.
func timePart(fn string, v value) (value, error) {
	ms, ok := Times{}.instant(v)
	if !ok {
		return value{}, errRange
	}
	const cycle = 146_097 // days in 400 years
	days, within := floor(ms, day)/day, ms-floor(ms, day)
	year := 1970 + 400*(floor(days, cycle)/cycle)
	left := days - floor(days, cycle)
	leap := func() int64 {
		if year%4 == 0 && (year%100 != 0 || year%400 == 0) {
			return 1
		}
		return 0
	}
	for ; left >= 365+leap(); year++ {
		left -= 365 + leap()
	}
	month := int64(1)
	for _, n := range []int64{31, 28 + leap(), 31, 30, 31, 30, 31, 31, 30, 31, 30} {
		if left < n {
			break
		}
		left -= n
		month++
	}
	switch fn {
	case "epoch_ms":
		return ofInt(ms), nil
	case "year":
		return ofInt(year), nil
	case "month":
		return ofInt(month), nil
	case "day":
		return ofInt(left + 1), nil
	case "weekday":
		return ofInt(days + 3 - floor(days+3, 7) + 1), nil // 1 January 1970 was a Thursday
	case "hour":
		return ofInt(within / hour), nil
	case "minute":
		return ofInt(within / 60_000 % 60), nil
	case "second":
		return ofInt(within / 1000 % 60), nil
	}
	if year < 0 || year > 9999 {
		return value{}, errRange
	}
	date := fmt.Sprintf("%04d-%02d-%02d", year, month, left+1)
	if fn == "rfc3339" {
		date += fmt.Sprintf("T%02d:%02d:%02d.%03dZ", within/hour, within/60_000%60, within/1000%60, within%1000)
	}
	return ofText(date), nil
}
