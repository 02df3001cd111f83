package expr

import (
	"slices"
	"strings"
)

const filteredAggregate = `write the aggregate as {"fn": "sum", "field": "x", "filter": "y > 1", "as": "total"}`

// sqlForms are the parts of SQL that expressions lack, with their equivalents. The first form that occurs in an
// expression is reported. They are only looked for in an expression that has been refused, so a field may have any of
// their words as its name.
//
// A pattern is a series of tokens, with | between alternatives. OPERAND stands for the end of an operand, and TEXT and
// NUMBER for literals.
var sqlForms = []struct{ pattern, name, instead string }{
	{") over", "over", `for running totals, ranks and lag, use "over": {"per": "customer", "by": "at", ` +
		`"values": {"total": "sum(x)"}}`},
	{") ignore|respect nulls", "ignore nulls", "filter the rows first, as with x != null"},
	{") filter ( where", "filter (where …)", filteredAggregate},
	{") where", "where", filteredAggregate},
	{") within group", "within group", "write percentile(x, 95)"},
	{"( select", "a subquery", `make it a stage in "with", and use "join"`},
	{"is distinct from", "is distinct from", "write a != b, and test for null with a == null"},
	{"is not distinct from", "is not distinct from", "write a == b, and test for null with a == null"},
	{"extract ( OPERAND from", "extract", "write year(t), month(t), day(t), hour(t), minute(t) or epoch_ms(t)"},
	{"trim ( both|leading|trailing", "trim with from", "write trim(s, chars), ltrim(s, chars) or rtrim(s, chars)"},
	{"substring|substr ( OPERAND from|for", "substring with from", "write substring(s, from, n)"},
	{"at time zone", "at time zone", `give the zone to the function, as in hour(t, "Europe/Berlin")`},
	{"date|timestamp|timestamptz TEXT", "a type before a text", `write date("2026-03-05T09:30:00Z")`},
	{"interval NUMBER", "interval", `write duration("15m"), which is a number of milliseconds`},
	{"similar to", "similar to", `write x matches "^a"`},
	{"- >", "->", "write a field as a.b, and an element as a[0]"},
	{"array [ OPERAND ,", "array[…]", "write [1, 2]"},
	{"=|==|<>|!=|<|<=|>|>= any|some|all ( OPERAND )", "a comparison with any or all",
		"write x in list, or any(list, # > x)"},
	{"OPERAND mod NUMBER", "mod", "write a % b"},
	{"OPERAND div NUMBER", "div", "write int(a / b)"},
	{"OPERAND collate TEXT", "collate", "to ignore case, compare lower(a) with lower(b)"},
	{"group by", "group by", `use "group_by"`},
	{"order by", "order by", `"top" keeps the first rows, and a view is sorted when it is read`},
	{"OPERAND limit NUMBER", "limit", `"top" keeps the first rows`},
	{"OPERAND from OPERAND", "from", `use "source"`},
	{"OPERAND where|having", "a clause of SQL", `use "filter" or "having"`},
}

// sqlInstead returns the error for a refused expression that has one of sqlForms, and otherwise nil.
func sqlInstead(text string) *parseError {
	tokens := tokenize([]rune(text))
	for _, form := range sqlForms {
		pattern := strings.Fields(form.pattern)
		for at := range len(tokens) - len(pattern) + 1 {
			isMember := at > 0 && tokens[at-1].is(".", "?.") && pattern[0] != "OPERAND"
			if isMember || !slices.EqualFunc(tokens[at:at+len(pattern)], pattern, token.fits) {
				continue
			}
			if pattern[0] == "OPERAND" || pattern[0] == ")" {
				at++
			}
			return &parseError{at: tokens[at].from, message: form.name + " is not available in expressions; " + form.instead +
				`; or write the whole query in "sql"`}
		}
	}
	return nil
}

// fits reports whether a token is one that a part of a pattern of sqlForms stands for.
func (t token) fits(part string) bool {
	switch part {
	case "OPERAND":
		return t.endsOperand()
	case "TEXT":
		return t.kind == tokenText
	case "NUMBER":
		return t.kind == tokenNumber
	}
	return t.is(strings.Split(part, "|")...)
}
