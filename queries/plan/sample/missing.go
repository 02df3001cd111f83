package sample

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
	"leat/queries/spec/advice"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/scalar"
)

// noticeMissing warns about fields that no sampled record has, if the records have a similar field or the
// name contains spaces. Other missing fields may be optional. none is a warning if the records have none of the fields
// that the query reads. Sources with a schema are skipped, because their names have already been checked.
// So are those with an envelope, see noticeColumns.
func (s *Source) noticeMissing(sample sampler) (warnings spec.Warnings, none string) {
	if len(s.Paths) == 0 || s.hasSchema() || s.Envelope {
		return nil, ""
	}
	columns := sample(append(slices.Clip(s.Paths), codecs.NewPath()))
	members := membersOf(columns, len(s.Paths))
	if len(members) == 0 {
		return nil, ""
	}
	missing := 0
	for k, path := range s.Paths {
		if !allMissing(&columns.Cols[k]) || expr.IsMeta(path) || s.isGenerated(path) {
			continue
		}
		missing++
		warning := fmt.Sprintf("the sampled records of topic %q have no field %s",
			s.Topic, expr.FieldText(path))
		meant, list := meantBy(path, members), listWith(columns, len(s.Paths), path)
		switch {
		case s.Query.IsSQL && s.Table != nil && meant+list != "":
			warnings = append(warnings, warning+"; "+s.columnAdvice(path, meant, list, memberNames(columns, len(s.Paths))))
		case meant != "":
			warnings = append(warnings, warning+"; did you mean "+meant+"?")
		case list != "":
			warnings = append(warnings, fmt.Sprintf("%s; did you mean .%s, for the elements of %s?", warning,
				expr.FieldText(path), list))
		case slices.ContainsFunc(path.Steps(), spaced):
			warnings = append(warnings, warning) // a text of several words may not be meant as a name
		}
	}
	if missing == len(s.Paths) {
		none = fmt.Sprintf("the sampled records of topic %q have none of the fields that the query reads; "+
			"they have %s", s.Topic, ShortList(members))
	}
	return warnings, none
}

// unopenedEnvelope describes a source whose sampled records all have an envelope, and none of the fields that it reads.
func (s *Source) unopenedEnvelope(sample sampler) string {
	if len(s.Paths) == 0 || s.IsSelect || s.hasSchema() || s.Envelope {
		return ""
	}
	columns := sample(append(slices.Clip(s.Paths), codecs.NewPath()))
	for k := 0; columns != nil && k < len(s.Paths); k++ {
		if !allMissing(&columns.Cols[k]) || expr.IsMeta(s.Paths[k]) || s.isGenerated(s.Paths[k]) {
			return ""
		}
	}
	envelope := envelopeOf(membersOf(columns, len(s.Paths)), sample)
	if envelope == "" {
		return ""
	}
	marks := sample([]codecs.Path{codecs.MemberPath("op"), codecs.MemberPath("payload"), codecs.NewPath()})
	for row := range marks.Rows {
		if c := marks.Cols; c[2].Kinds[row] == codecs.Object && c[0].Kinds[row] == codecs.Missing &&
			c[1].Kinds[row] == codecs.Missing {
			return ""
		}
	}
	option := advice.Set("envelope", envelope)
	remedy := "add " + s.Query.Spell(option) + " to " + s.Query.Source(s.Topic)
	if s.Query.IsSQL {
		remedy = s.Query.AddToSource(s.Topic, option)
	}
	return fmt.Sprintf("the records of topic %q have an envelope around their rows, and the query reads fields that "+
		"they lack: %s", s.Topic, remedy)
}

// columnAdvice says how a table of SQL can read the member that was meant by the column at a path, or else the list
// whose elements have that column. Both are in the syntax of expressions. A column cannot be renamed, so it is added.
// names are the members that the records have.
func (s *Source) columnAdvice(path codecs.Path, meant, list string, names []string) string {
	at := slices.Index(spelled(names, fieldText), cmp.Or(meant, list))
	column := s.Table.ColumnAt(path)
	if at < 0 || column == nil {
		return "they have " + ShortList(names)
	}
	name := scalar.QuoteName(names[at])
	use, typ := "use the column "+name+" instead", column.Type.String()
	if meant == "" {
		use, typ = "the elements of "+name+" have it, so read them with jsonb_array_elements", "jsonb"
	}
	if s.Table.ColumnAt(codecs.MemberPath(names[at])) != nil {
		return use
	}
	return fmt.Sprintf("%s, after ALTER TABLE %s ADD %s %s", use, sqltable.QuoteTable(s.Table.Name), name, typ)
}

// ShortList returns the first of some names.
func ShortList(names []string) string {
	const shown = 8
	list := strings.Join(names[:min(shown, len(names))], ", ")
	if len(names) > shown {
		list += ", …"
	}
	return list
}

// hasSchema reports whether the type of the records is known.
func (s *Source) hasSchema() bool {
	if s.Format == nil {
		return false
	}
	row, err := s.Format.TypeAt(codecs.NewPath())
	return err != nil || row.Possible() != codecs.AnyKind
}

func spaced(step codecs.Step) bool { return strings.Contains(step.Member, " ") }

func allMissing(c *codecs.Column) bool {
	return !slices.ContainsFunc(c.Kinds, func(k codecs.Kind) bool { return k != codecs.Missing })
}

// membersOf returns the member names of the records in a column, in the syntax of expressions.
func membersOf(columns *codecs.Columns, column int) []string {
	return spelled(memberNames(columns, column), fieldText)
}

func fieldText(member string) string { return expr.FieldText(codecs.MemberPath(member)) }

// spelled returns names as a language writes them.
func spelled(names []string, spell func(string) string) (texts []string) {
	for _, name := range names {
		texts = append(texts, spell(name))
	}
	return texts
}

// memberNames returns the sorted member names of the records in a column.
func memberNames(columns *codecs.Columns, column int) (names []string) {
	const enough = 200
	for row := 0; columns != nil && row < columns.Rows && len(names) < enough; row++ {
		v := columns.Cols[column].Value(row)
		var record map[string]json.RawMessage
		if v.Kind != codecs.Object || json.Unmarshal([]byte(v.Str), &record) != nil {
			continue
		}
		for name := range record {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// listWith returns the member of the records in a column that is an array of objects with the member to which a path
// leads. It returns "" if there is none.
func listWith(columns *codecs.Columns, column int, path codecs.Path) string {
	if len(path.Steps()) != 1 {
		return ""
	}
	for row := 0; columns != nil && row < columns.Rows; row++ {
		var record map[string]json.RawMessage
		if json.Unmarshal([]byte(columns.Cols[column].Value(row).Str), &record) != nil {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(record)) {
			var list []map[string]json.RawMessage
			if json.Unmarshal(record[name], &list) == nil && len(list) > 0 && list[0][path.Steps()[0].Member] != nil {
				return expr.FieldText(codecs.MemberPath(name))
			}
		}
	}
	return ""
}

// meantBy returns the path that was probably meant by a missing one, "" if none is similar.
func meantBy(path codecs.Path, members []string) string {
	steps := path.Steps()
	first := expr.FieldText(codecs.NewPath(steps[0]))
	if slices.Contains(members, first) {
		if last := steps[len(steps)-1].Member; len(steps) == 2 && (last == "length" || last == "size") {
			return "len(" + first + ")"
		}
		return ""
	}
	if len(steps) > 1 && slices.Contains(members, expr.FieldText(codecs.NewPath(steps[1]))) {
		return expr.FieldText(codecs.NewPath(steps[1:]...)) // such as record.id or event.id
	}
	plain := strings.NewReplacer("_", "", "-", "", " ", "", ".", "", `["`, "", `"]`, "")
	for _, member := range members {
		if strings.EqualFold(plain.Replace(member), plain.Replace(first)) {
			return member
		}
	}
	if near := codecs.NearestNames(first, members); len(near) > 0 && len(first) > 4 {
		return near[0]
	}
	return ""
}

// envelopeOf returns the envelope that records with the given members seem to have, "" if there is none.
func envelopeOf(members []string, sample sampler) string {
	switch {
	case slices.Contains(members, "op") && slices.Contains(members, "after") && slices.Contains(members, "before"):
		return spec.EnvelopeDebezium
	case !slices.Equal(members, []string{"payload", "schema"}):
		return ""
	}
	op := sample([]codecs.Path{codecs.NewPath(codecs.Step{Member: "payload"}, codecs.Step{Member: "op"})})
	if op == nil || allMissing(&op.Cols[0]) {
		return spec.EnvelopeConnect
	}
	return spec.EnvelopeDebezium
}

// isGenerated reports whether a path is that of a generated column, which no record has.
func (s *Source) isGenerated(path codecs.Path) bool {
	if s.Table == nil {
		return false
	}
	c := s.Table.ColumnAt(path)
	return c != nil && c.Generated != ""
}
