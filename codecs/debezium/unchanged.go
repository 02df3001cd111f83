package debezium

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// Postgres keeps long values outside of their rows (TOAST), and does not log them with an update that leaves them as
// they are. Debezium then sends a placeholder, in a form that fits the type of the column.

const (
	unchangedText = "__debezium_unavailable_value"
	unchangedUUID = "b68a35a7-17ad-35b3-af2a-ae46edb4545a" // made from the MD5 of unchangedText

	longestUnchanged = 256 // bytes of a form, with white space
)

// unchangedForms has the compact JSON of all forms. unchangedTraces has parts of them, of which a record with a
// placeholder has at least one, in whatever format it is.
var unchangedForms, unchangedTraces = formsOfUnchanged()

func formsOfUnchanged() (forms []string, traces [][]byte) {
	var numbers []string
	var varints []byte
	for _, c := range []byte(unchangedText) {
		numbers, varints = append(numbers, strconv.Itoa(int(c))), binary.AppendVarint(varints, int64(c))
	}
	text, encoded := `"`+unchangedText+`"`, base64.StdEncoding.EncodeToString([]byte(unchangedText))
	hstore := "{" + text + ":" + text + "}"
	forms = []string{
		text, "[" + text + "]", `"` + encoded + `"`, `["` + encoded + `"]`, `["` + unchangedUUID + `"]`,
		hstore, strconv.Quote(hstore), "[" + strings.Join(numbers, ",") + "]",
	}
	// The traces begin with bytes that are rare in records, at which a search seldom has to stop.
	return forms, [][]byte{
		[]byte(unchangedText[len("__debe"):]), []byte(encoded), []byte(unchangedUUID), varints,
		[]byte(strings.Join(numbers[:4], ",")), []byte(strings.Join(numbers[:4], ", ")),
	}
}

// NamesUnchanged reports whether a text of a query has the placeholder.
func NamesUnchanged(text string) bool { return strings.Contains(text, unchangedText) }

// MayHaveUnchanged is a quick test of an encoded record. If it is false, the record has no placeholder.
func MayHaveUnchanged(record []byte) bool {
	return slices.ContainsFunc(unchangedTraces[:], func(trace []byte) bool { return bytes.Contains(record, trace) })
}

// MayBeUnchanged is a quicker test, of a decoded column. If it is false, the column is not the placeholder.
func MayBeUnchanged(v codecs.Value) bool {
	if len(v.Str) < len(unchangedText) || len(v.Str) >= longestUnchanged {
		return false
	}
	return v.Kind != codecs.String || v.Str[0] == '_' || v.Str[0] == 'X' || v.Str[0] == '{' // X begins its base64
}

func isUnchanged(value []byte) bool {
	return len(value) > len(unchangedText) && len(value) < longestUnchanged &&
		slices.Contains(unchangedForms, string(jsontext.Compact(nil, value)))
}

// IsUnchanged reports whether a decoded column is the placeholder.
func IsUnchanged(v codecs.Value) bool {
	return MayBeUnchanged(v) &&
		(v.Kind == codecs.String && v.Str == unchangedText || isUnchanged(codecs.AppendJSON(nil, v)))
}

// HasUnchanged reports whether a value is the placeholder, or a row that has it.
func HasUnchanged(v codecs.Value) bool {
	return isUnchanged(codecs.AppendJSON(nil, v)) || v.Kind == codecs.Object && Unchanged(v) != nil
}

// Unchanged returns the columns of a row, an Object, that have the placeholder. A row that has been taken out of its
// envelope may be in the field "payload", beside its schema.
func Unchanged(row codecs.Value) (columns []codecs.Path) {
	eachMember(row.Str, func(name string, from, to int) {
		value, step := row.Str[from:to], codecs.Step{Member: strings.Clone(name)}
		switch {
		case isUnchanged([]byte(value)):
			columns = append(columns, codecs.NewPath(step))
		case name == "payload" && columnText(row, codecs.MemberPath("schema")) != "":
			for _, inner := range Unchanged(codecs.ObjectValue(value)) {
				columns = append(columns, codecs.NewPath(append([]codecs.Step{step}, inner.Steps()...)...))
			}
		}
	})
	return columns
}

// columnText returns the JSON of a column of a row, "" if the row has none.
func columnText(row codecs.Value, column codecs.Path) string {
	from, to := findColumn(row, column)
	return row.Str[from:to]
}

// HasValue reports whether the row before a change has the value that a long column had. Unless the replica identity is
// FULL, Debezium writes null or an empty value there.
func HasValue(before codecs.Value, column codecs.Path) bool {
	text := columnText(before, column)
	return !slices.Contains([]string{"", "null", `""`, "[]", "{}", `"{}"`, "0"}, text) && !isUnchanged([]byte(text))
}

// withColumn returns a row in which a column has other JSON; "" stands for null. A row without the column stays as it
// is.
func withColumn(row codecs.Value, column codecs.Path, text string) codecs.Value {
	if text == "" {
		text = "null"
	}
	if from, to := findColumn(row, column); to > 0 {
		row.Str = row.Str[:from] + text + row.Str[to:]
	}
	return row
}

// Reads reports whether the value at one of some paths depends on a column.
func Reads(paths []codecs.Path, column codecs.Path) bool {
	return slices.ContainsFunc(paths, func(p codecs.Path) bool { return overlap(p, column) })
}

// overlap reports whether one path leads into the other, or both are equal.
func overlap(p, q codecs.Path) bool {
	n := min(len(p.Steps()), len(q.Steps()))
	return slices.Equal(p.Steps()[:n], q.Steps()[:n])
}

// CopyColumn copies what a column of the database gives to the values at some paths: the column itself, parts of it,
// and its member in the whole row. If from is nil, the column becomes null.
func CopyColumn(paths []codecs.Path, to, from []codecs.Value, column codecs.Path) {
	steps := column.Steps()
	for c, path := range paths {
		if !overlap(path, column) {
			continue
		}
		var old codecs.Value
		if from != nil {
			old = from[c]
		}
		switch n := len(path.Steps()); {
		case n < len(steps):
			rest := codecs.NewPath(steps[n:]...)
			to[c] = withColumn(to[c], rest, columnText(old, rest))
		case n == len(steps) && from == nil:
			to[c] = codecs.NullValue()
		default:
			to[c] = old.Clone()
		}
	}
}

// findColumn returns where the value of a column is in the text of a row; 0 and 0 if there is none.
func findColumn(row codecs.Value, column codecs.Path) (from, to int) {
	if row.Kind != codecs.Object {
		return 0, 0
	}
	to = len(row.Str)
	for _, step := range column.Steps() {
		base, object := from, row.Str[from:to]
		from, to = 0, 0
		eachMember(object, func(name string, at, end int) {
			if name == step.Member {
				from, to = base+at, base+end
			}
		})
	}
	return from, to
}

// eachMember calls visit with the place of each value in the text of an object. The mark of a decimal is part of its
// value. For any other text it does nothing.
func eachMember(object string, visit func(name string, from, to int)) {
	var fault jsontext.Fault
	b := bytesOf(object)
	start := jsontext.Start(b)
	if start == len(b) || b[start] != '{' {
		return
	}
	jsontext.Each(b, start, 0, &fault, func(name []byte, _, at int) int {
		end := jsontext.Skip(b, at, 0, &fault)
		if end >= 0 && jsontext.IsMarked(b, at) {
			at--
		}
		if end >= 0 {
			visit(string(name), at, end)
		}
		return end
	})
}
