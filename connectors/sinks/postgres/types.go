package postgres

import (
	"encoding/base64"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/connectors/sinks/internal/rawjson"
)

// The types of the columns that a sink makes, as format_type writes them. There are also arrays of them.
const (
	sqlBoolean     = "boolean"
	sqlBigint      = "bigint"
	sqlDouble      = "double precision"
	sqlNumeric     = "numeric"
	sqlText        = "text"
	sqlBytea       = "bytea"
	sqlJSONB       = "jsonb"
	sqlUUID        = "uuid"
	sqlDate        = "date"
	sqlTimestamp   = "timestamp without time zone"
	sqlTimestamptz = "timestamp with time zone"
	sqlTime        = "time without time zone"
	sqlTimetz      = "time with time zone"
	sqlInterval    = "interval"
)

// declaredType returns the type of the column for a member of rows, "" if it has to be seen from the values.
func declaredType(row *codecs.Type, member string) string {
	i := slices.IndexFunc(row.Fields, func(f codecs.TypeField) bool { return f.Name == member })
	if i < 0 {
		return ""
	}
	t := row.Fields[i].Type
	if t.Logical != codecs.LogicalJSON && t.Cells().Values() == codecs.Kinds(codecs.Array) && t.Items != nil {
		element := scalarType(t.Items)
		if element != "" && (element != sqlJSONB || t.Items.Logical == codecs.LogicalJSON) {
			return element + "[]"
		}
	}
	name := scalarType(t)
	if name == sqlBigint && (member == "window_start" || member == "window_end") {
		return sqlTimestamptz // also if they come from the topic of another query
	}
	return name
}

// isDocument reports whether a member of rows is declared to be a JSON document.
func isDocument(row *codecs.Type, member string) bool {
	return slices.ContainsFunc(row.Fields, func(f codecs.TypeField) bool {
		return f.Name == member && f.Type.Logical == codecs.LogicalJSON
	})
}

func scalarType(t *codecs.Type) string {
	if t.Logical != codecs.NoLogical {
		return map[codecs.Logical]string{
			codecs.LogicalDate: sqlDate, codecs.LogicalTimestamp: sqlTimestamptz, codecs.LogicalLocalTimestamp: sqlTimestamp,
			codecs.LogicalTime: sqlTime, codecs.LogicalZonedTime: sqlTimetz, codecs.LogicalInterval: sqlInterval,
			codecs.LogicalUUID: sqlUUID, codecs.LogicalJSON: sqlJSONB,
		}[t.Logical]
	}
	kinds := t.Cells().Values()
	for _, c := range []struct {
		kinds codecs.KindSet
		name  string
	}{
		{0, ""},
		{codecs.Kinds(codecs.Bool), sqlBoolean},
		{codecs.Kinds(codecs.Int), sqlBigint},
		{codecs.Kinds(codecs.Float), sqlDouble},
		{codecs.AnyInt | codecs.Kinds(codecs.Float, codecs.Decimal), sqlNumeric},
		{codecs.Kinds(codecs.String), sqlText},
		{codecs.Kinds(codecs.Bytes), sqlBytea},
		{codecs.Kinds(codecs.Object, codecs.Array), sqlJSONB},
	} {
		if kinds&^c.kinds == 0 {
			return c.name
		}
	}
	return ""
}

// valueType returns the type of a column for a value that is not null, and about which nothing else is known.
func valueType(value []byte) string {
	switch {
	case value[0] == '"':
		return sqlText
	case rawjson.IsBool(value):
		return sqlBoolean
	case !rawjson.IsNumber(value):
		return sqlJSONB
	case fits(sqlBigint, value):
		return sqlBigint
	}
	return sqlNumeric
}

const (
	datePattern  = `\d{4,}-\d\d-\d\d`
	clockPattern = `\d\d:\d\d(:\d\d(\.\d+)?)?`
	zonePattern  = `(Z|[+-]\d\d(:?\d\d){0,2})`
)

// notations has the texts that columns of a type store without loss.
var notations = map[string]*regexp.Regexp{
	sqlNumeric:   regexp.MustCompile(`^(-?(0|[1-9]\d*)(\.\d+)?|NaN|-?Infinity)$`),
	sqlDouble:    regexp.MustCompile(`^(NaN|-?Infinity)$`),
	sqlUUID:      regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`),
	sqlDate:      regexp.MustCompile(`^(-?infinity|` + datePattern + `( BC)?)$`),
	sqlTimestamp: regexp.MustCompile(`^(-?infinity|` + datePattern + `([T ]` + clockPattern + `)?( BC)?)$`),
	sqlTimestamptz: regexp.MustCompile(
		`^(-?infinity|` + datePattern + `([T ]` + clockPattern + zonePattern + `?)?( BC)?)$`),
	sqlTime:     regexp.MustCompile(`^(([01]\d|2[0-3]):\d\d(:\d\d(\.\d+)?)?|24:00(:00(\.0+)?)?)$`),
	sqlTimetz:   regexp.MustCompile(`^` + clockPattern + zonePattern + `?$`),
	sqlInterval: regexp.MustCompile(`^(P[-\d.YMWDTHS]+|-?\d*` + clockPattern + `)$`),
}

// fits reports whether a column of a type stores a value without loss. The text "01067" does not fit a number, although
// Postgres would accept it.
func fits(column string, value []byte) bool {
	switch element, isArray := strings.CutSuffix(column, "[]"); {
	case rawjson.IsNull(value), column == sqlText, column == sqlJSONB:
		return true
	case isArray && value[0] == '[':
		all := true
		codecs.EachPart(value, func(_, v []byte) { all = all && fits(element, v) && (v[0] != '[' || element == sqlJSONB) })
		return all
	case isArray:
		return false
	case column == sqlBoolean:
		return rawjson.IsBool(value)
	case column == sqlBigint:
		text := rawjson.Text(value)
		n, err := strconv.ParseInt(text, 10, 64)
		return err == nil && (rawjson.IsNumber(value) || strconv.FormatInt(n, 10) == text)
	case rawjson.IsNumber(value):
		return numberFits(column, string(value))
	case value[0] != '"':
		return false
	case column == sqlBytea:
		_, err := base64.StdEncoding.DecodeString(rawjson.Text(value))
		return err == nil
	}
	return notations[column] != nil && notations[column].Match(value[1:len(value)-1])
}

func numberFits(column, number string) bool {
	const dayMs = 24 * 60 * 60 * 1000
	switch column {
	case sqlNumeric, sqlTimestamp, sqlTimestamptz, sqlTime:
		return true
	case sqlDate:
		ms, err := strconv.ParseFloat(number, 64)
		return err == nil && math.Mod(ms, dayMs) == 0
	case sqlDouble:
		f, err := strconv.ParseFloat(number, 64)
		digits, _ := significand(number)
		stored, _ := significand(strconv.FormatFloat(f, 'e', -1, 64))
		return err == nil && digits == stored
	}
	return false
}

// widerType returns a type for the values of two types. The first one may be "".
func widerType(a, b string) string {
	orders := [][]string{{sqlDate, sqlTimestamp, sqlTimestamptz}, {sqlTime, sqlTimetz}, {sqlTime, sqlInterval}}
	for _, order := range orders {
		if i, j := slices.Index(order, a), slices.Index(order, b); i >= 0 && j >= 0 {
			return order[max(i, j)]
		}
	}
	numbers := []string{sqlBigint, sqlDouble, sqlNumeric}
	x, aIsArray := strings.CutSuffix(a, "[]")
	y, bIsArray := strings.CutSuffix(b, "[]")
	switch {
	case a == "" || a == b:
		return b
	case slices.Contains(numbers, a) && slices.Contains(numbers, b):
		return sqlNumeric
	case aIsArray && bIsArray && x != sqlJSONB && y != sqlJSONB && x != sqlBytea:
		return widerType(x, y) + "[]"
	case aIsArray || bIsArray || a == sqlJSONB || b == sqlJSONB:
		return sqlJSONB
	}
	return sqlText
}

// conversion returns the expression that converts a column to a wider type.
func conversion(column, from, to string) string {
	if from == sqlBytea {
		column = "translate(encode(" + column + ", 'base64'), chr(10), '')"
	}
	switch to {
	case sqlJSONB:
		return "to_jsonb(" + column + ")"
	case sqlText: // times in the notation of the rows
		return "to_jsonb(" + column + ") #>> '{}'"
	case sqlNumeric, sqlNumeric + "[]": // a direct cast rounds floats to 15 digits
		return column + "::text::" + to
	}
	return column + "::" + to
}
