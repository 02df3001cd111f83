// Package kafka is the sink that writes rows to a topic of an existing Kafka, with schemas in that Kafka's registry.
//
// Delivery is exactly once because of these invariants:
//   - Each transaction has a batch of rows and the position after them, which is a record in the topic of positions.
//   - A writer reads the position only after it has fenced earlier writers with the same transactional ID.
//   - A producer is never used after an error, so the outcome of an interrupted commit is always read from Kafka.
//   - A writer stores its progress in Leat before and after it fences. A stale or sealed writer fails there.
//
// The progress in Leat follows the position, and never passes a row that has been neither written nor dead-lettered.
// With at-least-once delivery it is the only position.
package kafka

import (
	"strings"

	"leat/codecs"
	"leat/connectors/kafkaconn"
	"leat/queries/sink"
	"leat/queries/sink/records"
	"leat/queries/spec"
)

// The values of the field "delivery".
const (
	exactlyOnce = "exactly_once"
	atLeastOnce = "at_least_once"
)

const reservedTopic = "the topic %q is reserved for the positions of sinks: write to another one"

// Kind describes the sinks to Kafka.
var Kind = sink.Kind{
	Form: `{"kafka": CONNECTION, "topic": NAME}`,
	Members: []sink.Member{
		{Name: "kafka", Doc: "a connection in the node's `--kafka`", Value: `"${}"`},
		{Name: "topic", Doc: "the topic in Kafka; [created](#topics) if missing"},
		{Name: "key", Doc: "the [key](#keys) of the record: a path or expression over the output row, or `\"key()\"`. " +
			"With `key_format`, an output field or a list of them"},
		{Name: "key_format", Doc: "`\"avro\"` or `\"protobuf\"`: the key is a record of the fields in `key`",
			Value: `"${avro}"`, Offers: []string{codecs.FormatAvro, codecs.FormatProtobuf}},
		{Name: "format", Doc: "`\"json\"` (default), `\"avro\"` or `\"protobuf\"`"},
		{Name: "message", Doc: "the [Protobuf message or Avro record](messages.md#sinks) to write"},
		{Name: "schema", Doc: "a subject in Kafka's registry, or the text of a [schema](#schemas)"},
		{Name: sink.KeepTypes.Name, Doc: "`false`: generated schemas do not [keep types](sinks.md#keeping-types); " +
			"default `true`"},
		sink.Withdrawals,
		records.KeepHeaders,
		{Name: "delivery", Doc: "`\"exactly_once\"` (default), or `\"at_least_once\"`, which needs no transactions",
			Value: `"${at_least_once}"`, Offers: []string{exactlyOnce, atLeastOnce}},
	},
	Read: readTarget,
}

// options are the members that sink.Target lacks.
type options struct{ delivery string }

func isTransactional(s *sink.Sink) bool { return s.Options.(options).delivery == exactlyOnce }

func readTarget(r *spec.Reader, n *spec.Node) sink.Target {
	connection, ok := r.Text(n.Member("kafka"))
	if ok && (connection == "" || strings.ContainsAny(connection, ":@=")) {
		r.Invalid(n.Member("kafka"), `"kafka" has to be the name of a connection in the node's --kafka, not an address`)
		connection = "" // no message may quote an address, which may have a password
	}
	topic := r.TopicOf(n)
	if topic == kafkaconn.DefaultPositionsTopic {
		r.Invalid(n.Member("topic"), reservedTopic, topic)
	}
	t := sink.Target{Kind: "kafka", Connection: connection, Format: codecs.FormatSpec{Topic: topic}, Remote: true}
	if connection != "" && topic != "" {
		t.Name = t.Qualified(topic)
	}
	readKey(r, n, &t)
	sink.ReadFormat(r, n, &t)
	readKeepTypes(r, n, &t)
	sink.ReadWithdrawals(r, n, &t)
	if m := n.Member(records.KeepHeaders.Name); m != nil {
		t.KeepsHeaders = r.Flag(m)
	}
	readDelivery(r, n.Member("delivery"), &t)
	return t
}

func readKey(r *spec.Reader, n *spec.Node, t *sink.Target) {
	t.Keys = sink.ReadKeys(r, n, spec.MaxGroupBy)
	key, format := n.Member("key"), n.Member("key_format")
	if format == nil {
		if key != nil && key.Kind == codecs.Array {
			r.Invalid(key, `a list in "key" needs "key_format"; for a JSON array as the key, write an expression like "[a, b]"`)
		}
		return
	}
	switch name, ok := r.Text(format); {
	case !ok:
	case name != codecs.FormatAvro && name != codecs.FormatProtobuf:
		r.Invalid(format,
			`"key_format" has to be "avro" or "protobuf"; without it, text is written as it is, and other keys as JSON`)
	case key == nil:
		r.Invalid(format, `"key_format" needs a "key" with the fields of the key`)
	default:
		t.KeyFormat = codecs.FormatSpec{Topic: t.Format.Topic, Name: name, Keys: true}
	}
}

// readKeepTypes applies "keep_types" to the generated schemas.
func readKeepTypes(r *spec.Reader, n *spec.Node, t *sink.Target) {
	generated := t.Format.Name != "" && t.Format.Schema == ""
	if !generated && t.KeyFormat.Name == "" {
		sink.ReadKeepTypes(r, n, t) // it refuses true
		return
	}
	m := n.Member(sink.KeepTypes.Name)
	t.KeyFormat.KeepTypes = m == nil || r.Flag(m)
	t.Format.KeepTypes = generated && t.KeyFormat.KeepTypes
}

func readDelivery(r *spec.Reader, m *spec.Node, t *sink.Target) {
	delivery := exactlyOnce
	if m != nil {
		switch text, ok := r.Text(m); {
		case text == atLeastOnce:
			delivery, t.Manner = atLeastOnce, ", at least once"
		case ok && text != exactlyOnce:
			r.Invalid(m, `"delivery" has to be %q or %q`, exactlyOnce, atLeastOnce)
		}
	}
	t.Options = options{delivery}
	t.Settings = map[string]any{"delivery": delivery}
}
