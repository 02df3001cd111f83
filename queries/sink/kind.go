package sink

import (
	"slices"

	"leat/codecs"
	"leat/queries/spec"
)

// Kind describes the targets of one kind. Parser, plan, status, manual and console ask it.
type Kind struct {
	Members []Member // of "sink"; the first one selects the kind
	Form    string   // an example for messages
	// Alone is the message about a member of another kind, with %q for its name; "" = the usual one.
	Alone string
	// Others are members of other kinds whose presence Read checks itself.
	Others []string
	// Read reads the members and reports their problems.
	Read func(r *spec.Reader, n *spec.Node) Target
	// Driver writes to the targets. It is nil for topics, because their driver needs the log of the running node.
	Driver Driver
}

// With returns a copy of the kind that has a driver.
func (k Kind) With(d Driver) Kind {
	k.Driver = d
	return k
}

// Member describes a member of "sink".
type Member struct {
	Name string
	// Doc is what the manual says about the value, in Markdown. Completion shows the first sentence, up to a semicolon.
	Doc string
	// Value and Offers are for completion, see spec.Member. The first kind that has the member decides them.
	Value  string
	Offers []string
	// Elsewhere is the message about the member in a sink of another kind; "" = the usual one.
	Elsewhere string
}

// Selector returns the member that selects the kind.
func (k *Kind) Selector() string { return k.Members[0].Name }

// has reports whether a sink of the kind may have a member.
func (k *Kind) has(name string) bool {
	return slices.Contains(k.Others, name) ||
		slices.ContainsFunc(k.Members, func(m Member) bool { return m.Name == name })
}

// ReadKeys reads "key": a path or, if most is above 1, a list of at most so many.
func ReadKeys(r *spec.Reader, n *spec.Node, most int) (keys []spec.Field) {
	m := n.Member("key")
	if m == nil {
		return nil
	}
	list := []*spec.Node{m}
	if m.Kind == codecs.Array && most > 1 {
		if list = m.Children; len(list) == 0 || len(list) > most {
			r.Invalid(m, `"key" must be a path or a list of 1 to %d paths`, most)
			return nil
		}
	}
	for _, e := range list {
		if field, ok := r.FieldOrExpr(e); ok {
			keys = append(keys, field)
		}
	}
	return keys
}

// ReadFormat reads the format of the records.
func ReadFormat(r *spec.Reader, n *spec.Node, t *Target) {
	format, schema := n.Member("format"), n.Member("schema")
	if format != nil {
		t.Format.Name = r.FormatName(format)
	}
	if t.Format.Name == codecs.FormatJSON {
		t.Format.Name = ""
	}
	t.Format.Message = r.MessageOf(n.Member("message"), spec.HasMessages(t.Format.Name))
	if schema != nil {
		t.Format.Schema = r.SchemaOf(schema)
		if t.Format.Name == "" {
			r.Invalid(schema, `"schema" applies only to the formats "avro" and "protobuf"`)
		}
	}
}
