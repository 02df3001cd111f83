package spec

import "leat/codecs"

// The values of Source.Envelope.
const (
	EnvelopeDebezium = "debezium" // a record is a change, with the rows before and after it
	EnvelopeConnect  = "connect"  // a record is a row with a schema of Kafka Connect
)

// envelope reads the field "envelope" of a source, which may also be in its "table".
func (p *parser) envelope(source *Node) (name string) {
	for _, m := range []*Node{source.Member("envelope"), source.Member("table").Member("envelope")} {
		switch {
		case m == nil:
		case m.Value.Str != EnvelopeDebezium && m.Value.Str != EnvelopeConnect:
			p.Invalid(m, `"envelope" must be "debezium" for changes, or "connect" for rows with a schema of Kafka Connect; `+
				`without it a record is the row itself`)
		case name != "" && name != m.Value.Str:
			p.Invalid(m, `the source already has "envelope": %q`, name)
		default:
			name = m.Value.Str
		}
	}
	return name
}

// Texts calls visit for each string in the value of a node, which may be nil.
func (n *Node) Texts(visit func(text string)) {
	if n == nil {
		return
	}
	if n.Kind == codecs.String {
		visit(n.Value.Str)
	}
	for _, child := range n.Children {
		child.Texts(visit)
	}
}
