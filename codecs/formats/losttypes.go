package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/protocodec"
)

// maxLost is the number of members that a warning names for each cause.
const maxLost = 5

// lostTypes finds the members of rows whose times, decimals, UUIDs or enums have a plainer type in a schema.
type lostTypes struct {
	isProto bool
	seen    map[[2]*codecs.TypeField]bool
	// The members with their types, by whether a new schema with codecs.FormatSpec.KeepTypes would have these.
	avoidable, unavoidable []string
}

// warnOfLostTypes adds to the notice if the sink is meant to keep types, and the schema lacks some.
func (f *rowFormat) warnOfLostTypes(row *codecs.Type) {
	if !f.spec.KeepTypes {
		return
	}
	l := lostTypes{isProto: f.reader.message != nil, seen: map[[2]*codecs.TypeField]bool{}}
	l.compare("", row, f.reader.row)
	subject := cmp.Or(f.subject, f.subjectName())
	add := func(members []string, ending string) {
		if len(members) == 0 {
			return
		}
		if len(members) > maxLost {
			members = append(members[:maxLost], fmt.Sprintf("and %d more", len(members)-maxLost))
		}
		if f.notice != "" {
			f.notice += "; "
		}
		f.notice += fmt.Sprintf("the schema %s loses the type of %s%s", subject, strings.Join(members, ", "), ending)
	}
	add(l.avoidable, ", because registered fields keep their types: write to a topic that has no schema yet")
	add(l.unavoidable, ", for which the format has no equivalent")
}

// compare compares the type of the values at a path with their type in the schema. Either may be nil.
func (l *lostTypes) compare(path string, from, to *codecs.Type) {
	if from == nil || to == nil {
		return
	}
	if name := specialName(from); name != "" {
		l.check(fmt.Sprintf("%q (%s)", path, name), from, to)
		return
	}
	for _, branch := range from.Branches {
		if specialName(branch) != "" {
			l.compare(path, branch, to)
		}
	}
	l.compare(path+"[]", from.Items, to.Items)
	l.compare(path+"[]", from.Values, to.Values)
	if len(from.Fields) == 0 || len(to.Fields) == 0 {
		return
	}
	pair := [2]*codecs.TypeField{&from.Fields[0], &to.Fields[0]}
	if l.seen[pair] {
		return
	}
	l.seen[pair] = true
	fields := make(map[string]*codecs.Type, len(to.Fields))
	for _, f := range to.Fields {
		fields[f.Name] = f.Type
	}
	for _, m := range from.Fields {
		l.compare(strings.TrimPrefix(path+"."+m.Name, "."), m.Type, fields[codecs.FieldName(m.Name)])
	}
}

func (l *lostTypes) check(member string, from, to *codecs.Type) {
	switch {
	case l.keeps(from, to):
	case l.isProto && protocodec.CanKeep(from), !l.isProto && avrocodec.CanKeep(from):
		l.avoidable = append(l.avoidable, member)
	default:
		l.unavoidable = append(l.unavoidable, member)
	}
}

// keeps reports whether a field of type to has the meaning of from, which has a specialName.
func (l *lostTypes) keeps(from, to *codecs.Type) bool {
	switch {
	case to.Branches != nil:
		return slices.ContainsFunc(to.Branches, func(b *codecs.Type) bool { return l.keeps(from, b) })
	case from.Enum != nil:
		return to.Enum != nil
	case l.isProto:
		return to.WellKnown != "" && to.WellKnown == protocodec.WellKnownFor(from)
	case from.Logical != codecs.NoLogical:
		return to.Logical == from.Logical && (to.TimeDigits == 0 || to.TimeDigits >= from.SecondDigits())
	case from.IsDecimal():
		return to.IsDecimal()
	case from.WellKnown == codecs.ProtoDuration:
		return to.Kinds.Has(codecs.Object)
	}
	return to.WellKnown == from.WellKnown
}

// specialName names a type that a schema can lose, and is "" for others.
func specialName(t *codecs.Type) string {
	switch {
	case t.Enum != nil:
		return "enum"
	case t.Logical == codecs.LogicalTimestamp:
		return "timestamp"
	case t.Logical != codecs.NoLogical && t.Logical != codecs.LogicalJSON:
		return t.Logical.String()
	case t.IsDecimal():
		return "decimal"
	}
	return string(t.WellKnown)
}
