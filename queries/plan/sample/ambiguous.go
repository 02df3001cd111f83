package sample

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/queries/expr"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// misreadFields describes the expressions that a sample shows to misread a field, or to miss it.
func (s *Source) misreadFields(sample sampler) (mistakes []string) {
	for _, f := range s.checkAmbiguities(sample) {
		if f.certain {
			mistakes = append(mistakes, f.text)
		}
	}
	return mistakes
}

// noticeNames warns if an expression seems to mean a field of the source but does not read it, and if the query reads
// fields that its records do not have.
func (s *Source) noticeNames(sample sampler) (warnings spec.Warnings) {
	for _, f := range s.checkAmbiguities(sample) {
		warnings = append(warnings, f.text)
	}
	missing, none := s.noticeMissing(sample)
	if none != "" && len(warnings)+len(missing) == 0 {
		missing = append(missing, none)
	}
	return append(warnings, missing...)
}

// finding is what a sample shows about an ambiguity.
type finding struct {
	text    string
	certain bool // it is a mistake
}

func (s *Source) checkAmbiguities(sample sampler) (found []finding) {
	var paths []codecs.Path
	for _, d := range s.Ambiguities {
		paths = append(paths, d.InRecord)
	}
	columns := sample(paths)
	has := func(column int) bool {
		if f := s.Format; f != nil && !s.Envelope {
			if t, err := f.TypeAt(paths[column]); err == nil && t.Possible() != codecs.AnyKind {
				return true
			}
		}
		return columns != nil && !allMissing(&columns.Cols[column])
	}
	for k, d := range s.Ambiguities {
		var f finding
		switch there := has(k); {
		case d.Milliseconds, d.Time != "", d.Compared != 0:
			if columns != nil && !((d.Adapts || s.Options != nil) && isConverted(&columns.Cols[k])) {
				f = s.checkUse(d, &columns.Cols[k], columns.Rows)
			}
		case d.Constant:
			if !there && columns != nil {
				f.text = fmt.Sprintf("%s is read as a field name, but the sampled records of topic %q have no such field; "+
					"for a text, write '%[1]s'", d.Text, s.Topic)
				if f.certain = hasText(sample([]codecs.Path{{}}), d.Text); f.certain {
					f.text += fmt.Sprintf(", and for a field [%q]", d.Text)
				}
			}
		case there && d.Hidden:
			f.text = fmt.Sprintf("%s is %s, and hides the field of that name in the records of topic %q: rename the value",
				d.Text, d.Meaning, s.Topic)
		case there:
			f.text = fmt.Sprintf("%s is %s in an expression, but the records of topic %q have a field of that name: to "+
				"read it, write %s", d.Text, d.Meaning, s.Topic, expr.FieldText(d.Field))
			f.certain = d.Arithmetic || d.Certain
			if d.Arithmetic {
				f.text += "; to compute, put spaces around the operator"
			}
		}
		if f.text != "" && !slices.Contains(found, f) {
			found = append(found, f)
		}
	}
	return found
}

// hasText reports whether a field of some whole records, which may be nil, has a text as its value.
func hasText(records *codecs.Columns, text string) bool {
	for row := 0; records != nil && row < records.Rows; row++ {
		for _, v := range records.Cols[0].Value(row).Parts() {
			if v.Kind == codecs.String && v.Str == text {
				return true
			}
		}
	}
	return false
}

// checkUse compares the values in a column with what an expression takes them for.
func (s *Source) checkUse(d lower.Ambiguity, column *codecs.Column, rows int) finding {
	switch {
	case d.Milliseconds:
		return misreadUnit(d.Ambiguity, misread(column, rows, codecs.UnstatedUnit), s.Topic)
	case d.Time != "":
		return finding{misreadTime(d.Ambiguity, column, rows, s.Topic), !s.Converts} // a declared text may be meant
	}
	// A query that compares a field with several kinds of values is prepared for records of each.
	expectsOthers := slices.ContainsFunc(s.Ambiguities, func(other lower.Ambiguity) bool {
		return other.InRecord.Equal(d.InRecord) && other.Compared != 0 && other.Compared != d.Compared
	})
	f := misreadKind(d.Ambiguity, column, rows, s.Topic)
	f.certain = f.certain && !expectsOthers
	return f
}

// misreadUnit describes a function that reads milliseconds from a field whose numbers seem to have a unit.
func misreadUnit(d expr.Ambiguity, unit codecs.TimeUnit, topic string) finding {
	if unit == codecs.UnstatedUnit {
		return finding{}
	}
	field := expr.FieldText(d.Field)
	text := fmt.Sprintf("%s reads milliseconds since 1970, but %s seems to be %s in the records of topic %q", d.Text,
		field, unit, topic)
	if unit == codecs.Seconds {
		text += fmt.Sprintf("; int(%s) * 1000 converts it to milliseconds", field)
	} else if conversion := unit.Conversion(field); conversion != "" {
		text += "; " + conversion + " converts it to milliseconds"
	}
	return finding{text + fmt.Sprintf("; if it is milliseconds, write int(%s)", field), isCertain(unit)}
}

// misreadTime describes a comparison of a time with a day, or of times in two notations that are not both ISO 8601. It
// returns "" for others.
func misreadTime(d expr.Ambiguity, column *codecs.Column, rows int, topic string) string {
	field := expr.FieldText(d.Field)
	_, isISO := expr.TimeRank(codecs.StringValue(d.Time))
	isISO = isISO && d.ByTime
	for row := range rows {
		v := column.Value(row)
		_, both := expr.TimeRank(v)
		if both && d.Equal && len(d.Time) == len(time.DateOnly) && len(v.Str) > len(d.Time) {
			return fmt.Sprintf("%s compares with midnight, and topic %q has times like %q: compare date(%s), or write "+
				`"%sT00:00"`, d.Text, topic, v.Clone().Str, field, d.Time)
		}
		if isISO && both || v.Kind != codecs.String || sameNotation(d.Time, v.Str, d.Equal) {
			continue
		}
		if _, err := (codecs.Instants{Zone: time.UTC}).Text(v.Str); err == nil {
			return fmt.Sprintf("%s compares texts, and topic %q has times like %q: compare epoch_ms(%s) with epoch_ms of "+
				"the other time, or string(%[4]s) with a text", d.Text, topic, v.Clone().Str, field)
		}
	}
	return ""
}

// misreadKind describes a field that is compared with values of a kind that it never has. It is a mistake if the
// values are the same things in another notation, such as numbers in text. Other values may be bad records.
func misreadKind(d expr.Ambiguity, column *codecs.Column, rows int, topic string) (f finding) {
	var seen codecs.KindSet
	var numbers, bools bool // some texts are
	for row := range rows {
		if v := column.Value(row); !v.IsNull() {
			seen |= codecs.Kinds(v.Kind)
			_, err := strconv.ParseFloat(v.Str, 64) // it takes leading zeros
			numbers = numbers || err == nil && strings.ContainsAny(v.Str, "0123456789")
			bools = bools || strings.EqualFold(v.Str, "true") || strings.EqualFold(v.Str, "false")
		}
	}
	kinds, field := expr.KindsOf(seen), expr.FieldText(d.Field)
	equal, number := d.Compared&^expr.KindNull, d.Compared&expr.KindNumber != 0
	if number {
		equal |= expr.KindNumber // an int can equal a float
	}
	if equal == 0 || !kinds.Excludes(equal) {
		return f
	}
	f.text = fmt.Sprintf("%s compares with %s, but %s is %s in the sampled records of topic %q",
		d.Text, d.Compared, field, kinds, topic)
	switch {
	case numbers && number && kinds == expr.KindText:
		return finding{f.text + fmt.Sprintf("; write the number in quotes, or compare float(%s)", field), true}
	case equal == expr.KindText && kinds&^expr.KindNumber == 0:
		return finding{f.text + fmt.Sprintf("; write a number without quotes, or compare string(%s)", field), true}
	case kinds == expr.KindBool:
		return finding{f.text + fmt.Sprintf("; write true or false without quotes, or compare string(%s)", field), true}
	case equal == expr.KindBool && (bools && kinds == expr.KindText || kinds&^expr.KindNumber == 0):
		return finding{f.text + fmt.Sprintf("; compare string(%s) with a text in quotes", field), true}
	}
	return f
}

// sameNotation reports whether two times in text sort in the same way as strings or, if whole is set, whether equal
// times can be equal strings.
func sameNotation(a, b string, whole bool) bool {
	const minutes = len("2024-03-05T14:07")
	digits := func(s string) string {
		return strings.Map(func(r rune) rune {
			if r >= '0' && r <= '9' {
				return '0'
			}
			return r
		}, s)
	}
	short := min(len(a), len(b), minutes)
	switch {
	case whole:
		return digits(a) == digits(b)
	case digits(a[:short]) != digits(b[:short]):
		return false
	}
	zone := func(s string) string { return strings.TrimLeft(s[minutes:], ":.,0123456789") }
	return short < minutes || zone(a) == zone(b)
}

// isConverted reports whether a column with converted values has times or documents, which expressions compare with
// numbers and with texts of any notation.
func isConverted(c *codecs.Column) bool {
	for row, kind := range c.Kinds {
		if _, isTime := debezium.ParseTime(c.Strs[row]); isTime || kind == codecs.Object || kind == codecs.Array {
			return true
		}
	}
	return false
}
