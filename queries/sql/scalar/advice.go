package scalar

import (
	"maps"
	"slices"

	"leat/internal/lists"
	"leat/internal/suggest"
	"leat/queries/sql/sqlstate"
)

// volatile says what to write for the functions whose results do not follow from their arguments. A query has to give
// the same rows when it reads its input again.
var volatile = [][2]string{
	{"random random_normal setseed", "For a sample or a shuffle, use a hash of a column, as in md5(id::text) < '1'."},
	{"gen_random_uuid uuid_generate_v4 uuidv4 uuidv7", "Derive the value from a key, as in md5(id::text)::uuid."},
	{"clock_timestamp timeofday", "Use now()."},
	{"nextval currval setval lastval", "Number rows with row_number() OVER (ORDER BY …)."},
	{"pg_sleep", "Wait in the client."},
}

// equivalents says what to write for the functions and operators of other dialects.
var equivalents = [][2]string{
	{"ifnull nvl isnull", "coalesce(a, b)"},
	{"if iif iff", "CASE WHEN … THEN … ELSE … END"},
	{"json_agg", "jsonb_agg(x)"},
	{"json_object_agg", "jsonb_object_agg(name, value)"},
	{"median quantile percentile", "percentile_cont(0.5) WITHIN GROUP (ORDER BY x)"},
	{"group_concat listagg", "string_agg(text, ', ')"},
	{"collect collect_list collect_set", "array_agg(x)"},
	{"count_distinct", "count(DISTINCT x)"},
	{"count_if countif", "count(*) FILTER (WHERE …)"},
	{"first last arg_min arg_max", "min_by(x, time) or max_by(x, time)"},
	{"len", "length(text)"},
	{"instr locate charindex contains", "strpos(text, part)"},
	{"==", "="},
	{"**", "^"},
	{"<=>", "IS NOT DISTINCT FROM"},
	{"regexp_extract", "substring(text FROM pattern)"},
	{"split", "string_to_array(text, separator)"},
	{"date_format strftime", "to_char(time, format)"},
	{"year month day hour minute second", "extract(hour FROM time)"},
	{"datediff date_diff dateadd timestampdiff", "+ and - with intervals"},
	{"from_unixtime", "to_timestamp(seconds)"},
	{"json_extract get_json_object", "-> and ->>"},
	{"ends_with", "LIKE '%end'"},
	{"log2", "log(2, x)"},
}

// unresolved returns the error for a call that fits no signature, or several.
func unresolved(name string, args []*Expr, ambiguous bool) error {
	var types []string
	for _, a := range args {
		types = append(types, a.Type.Plain().String())
	}
	code, problem := sqlstate.UndefinedFunction, "does not exist"
	if ambiguous {
		code, problem = sqlstate.AmbiguousFunction, "is not unique"
	}
	err := sqlstate.Errorf(code, "function %s %s", callText(name, types), problem)
	if isOperator(name) {
		err = sqlstate.Errorf(code, "operator %s: %s", problem, callText(name, types))
	}
	if slices.Contains(types, "jsonb") {
		return err.WithHint("Cast a jsonb number with x::numeric, and get a text with ->> or x #>> '{}'.")
	}
	return err.WithHint("You might need to add explicit type casts.")
}

// explained adds to an error of resolve what can be called instead.
func explained(err error, name string, candidates []*signature) error {
	const mostListed = 6
	e := sqlstate.As(err)
	switch {
	case e == nil || e.Code != sqlstate.UndefinedFunction || len(candidates) > mostListed:
		return err
	case len(candidates) > 0:
		forms := lists.Join(candidates, "; ", func(s *signature) string { return s.text(name) })
		return e.WithHint("%s Available: %s.", e.Hint, forms)
	case suggest.Instead(volatile, name) != "":
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s() is not supported, because results must be repeatable",
			name).WithHint("%s", suggest.Instead(volatile, name))
	case suggest.Instead(equivalents, name) != "":
		return e.WithHint("Use %s.", suggest.Instead(equivalents, name))
	}
	if meant := suggest.DidYouMean(name, slices.Sorted(maps.Keys(overloads()))); meant != "" && !isOperator(name) {
		return e.WithHint("No function has this name%s", meant)
	}
	return e.WithHint("docs/sql/functions.md lists the functions and operators.")
}
