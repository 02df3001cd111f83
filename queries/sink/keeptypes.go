package sink

import "leat/queries/spec"

// KeepTypes is the member that sets codecs.FormatSpec.KeepTypes.
var KeepTypes = Member{
	Name:      "keep_types",
	Doc:       "`false`: the generated schema has no [times, decimals, UUIDs and enums](#keeping-types)",
	Value:     "false",
	Elsewhere: `"keep_types" applies only to "postgres", and to "topic" with the formats "avro" and "protobuf"`,
}

// ReadKeepTypes reads KeepTypes, after ReadFormat.
func ReadKeepTypes(r *spec.Reader, n *spec.Node, t *Target) {
	m := n.Member(KeepTypes.Name)
	if m == nil {
		t.Format.KeepTypes = t.Format.Name != "" && t.Format.Schema == ""
		return
	}
	t.Format.KeepTypes = r.Flag(m)
	switch {
	case !t.Format.KeepTypes:
	case t.Format.Name == "":
		r.Invalid(m, "%s", KeepTypes.Elsewhere)
	case t.Format.Schema != "":
		r.Invalid(m, `"keep_types" is for a generated schema, and "schema" already gives the types: remove one of them`)
	}
}

// HasDetailedKeys reports whether the key of a table has the details of its values. Rows that change cannot have them,
// because the query, its withdrawals and its sweeps identify rows by their JSON.
func (s *Sink) HasDetailedKeys() bool { return s.Format.KeepTypes && !s.Changes && !s.AllKeys }
