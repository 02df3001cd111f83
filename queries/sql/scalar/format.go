package scalar

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The functions that write values of any type into a text.

func concatenate(call *Expr) (evaluator, error) {
	types, hasSeparator := typesOf(call.Args), call.Name == "concat_ws"
	return many(func(b *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		separator, first, texts := codecs.StringValue(""), 0, make([]string, 0, 8)
		if hasSeparator {
			separator, first = args[0], 1
		}
		if err := spendBytes(b, len(separator.Str)*len(args)); err != nil || separator.IsNull() {
			return separator, err
		}
		for i := first; i < len(args); i++ {
			if !args[i].IsNull() {
				texts = append(texts, types[i].Format(args[i]))
			}
		}
		return codecs.StringValue(strings.Join(texts, separator.Str)), nil
	}), nil
}

// keywords has the words that are not names in every place, each between spaces.
const keywords = " all analyse analyze and any array as asc asymmetric authorization between bigint binary bit " +
	"boolean both case cast char character check coalesce collate collation column concurrently constraint create " +
	"cross current_catalog current_date current_role current_schema current_time current_timestamp current_user dec " +
	"decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign freeze " +
	"from full grant greatest group grouping having ilike in initially inner inout int integer intersect interval " +
	"into is isnull join lateral leading least left like limit localtime localtimestamp national natural nchar none " +
	"normalize not notnull null nullif numeric offset on only or order out outer overlaps overlay placing position " +
	"precision primary real references returning right row select session_user setof similar smallint some " +
	"substring symmetric table tablesample then time timestamp to trailing treat trim true union unique user using " +
	"values varchar variadic verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest " +
	"xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable "

// QuoteName returns a name as a statement has to write it.
func QuoteName(name string) string {
	if name != "" && name[0] > '9' && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz_0123456789") == "" &&
		!strings.Contains(keywords, " "+name+" ") {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

func quoteText(text string) string {
	if text = "'" + strings.ReplaceAll(text, "'", "''") + "'"; strings.Contains(text, `\`) {
		return "E" + strings.ReplaceAll(text, `\`, `\\`)
	}
	return text
}

func quoteValue(call *Expr) (evaluator, error) {
	toText, _ := conversion(call.Args[0].Type, call.Type, explicit)
	quote := toText.convert.then(mapText(quoteText))
	return unary(func(v codecs.Value) (codecs.Value, error) {
		if v.IsNull() {
			return codecs.StringValue("NULL"), nil
		}
		return quote(v)
	}), nil
}

// formatSpecifier matches what follows a % in the template of format: the position of the value, the flag, a * with
// the position of the width or else the width itself, and the type.
var formatSpecifier = regexp.MustCompile(`^(?:(\d+)\$)?(-*)(?:(\*)(?:(\d+)\$)?|(\d*))([sIL])`)

// formatter hands out the arguments of one call of format.
type formatter struct {
	types []sqltype.Type
	args  []codecs.Value
	last  int // the index of the argument that was used last
}

func formatTemplate(call *Expr) (evaluator, error) {
	const specifierWork = 512
	types := typesOf(call.Args)
	return many(func(b *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		if args[0].IsNull() {
			return args[0], nil
		}
		var out strings.Builder
		f := formatter{types: types, args: args}
		for template := args[0].Str; out.Len() <= maxBytes; {
			plain, rest, found := strings.Cut(template, "%")
			out.WriteString(plain)
			if !found {
				return codecs.StringValue(out.String()), nil
			}
			text, size, err := f.field(b, rest)
			if err == nil {
				err = b.Spend(specifierWork + len(text))
			}
			if err != nil {
				return codecs.Value{}, err
			}
			out.WriteString(text)
			template = rest[size:]
		}
		return codecs.Value{}, errTooLong
	}), nil
}

// argument returns the text of the argument at a position, or of the next one if position is empty.
func (f *formatter) argument(position string) (text string, null bool, err error) {
	f.last++
	if position != "" {
		f.last, _ = strconv.Atoi(position)
	}
	switch {
	case f.last < 1 || f.last >= len(f.args):
		return "", false, sqlstate.Errorf(sqlstate.InvalidParameterValue, "too few arguments for format()")
	case f.args[f.last].IsNull():
		return "", true, nil
	}
	return f.types[f.last].Format(f.args[f.last]), false, nil
}

// field returns the text for the specifier with which a template begins, and the size of the specifier.
func (f *formatter) field(b *dataflow.Batch, template string) (text string, size int, err error) {
	if strings.HasPrefix(template, "%") {
		return "%", 1, nil
	}
	parts := formatSpecifier.FindStringSubmatch(template)
	if parts == nil {
		return "", 0, sqlstate.Errorf(sqlstate.InvalidParameterValue, "unrecognized format() type specifier").
			WithHint("The types are %%s, %%I and %%L. For a single %% use %%%%, and for digits to_char.")
	}
	width, digits, none := codecs.Value{}, parts[5], parts[5] == ""
	if parts[3] != "" {
		digits, none, err = f.argument(parts[4])
	}
	if err == nil && !none {
		width, err = sqltype.Of(sqltype.Int4).Parse(digits)
	}
	if err == nil {
		text, err = f.value(parts[1], parts[6])
	}
	n := intOr(width, 0)
	missing := max(0, max(n, -n)-utf8.RuneCountInString(text))
	if err == nil {
		err = spendBytes(b, missing)
	}
	switch {
	case err != nil:
		return "", 0, err
	case n < 0 || parts[2] != "":
		return text + strings.Repeat(" ", missing), len(parts[0]), nil
	}
	return strings.Repeat(" ", missing) + text, len(parts[0]), nil
}

func (f *formatter) value(position, style string) (string, error) {
	text, null, err := f.argument(position)
	switch {
	case err != nil || style == "s":
		return text, err
	case null && style == "L":
		return "NULL", nil
	case null:
		return "", sqlstate.Errorf(sqlstate.NullValueNotAllowed, "null values cannot be formatted as an SQL identifier")
	case style == "L":
		return quoteText(text), nil
	}
	return QuoteName(text), nil
}
