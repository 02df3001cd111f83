package sourcebind

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/spec"
)

// History gives access to existing records and stored queries. They are used to infer which message type of a Protobuf
// schema a topic contains.
type History interface {
	// Newest returns the values of the last records of a topic, oldest first.
	Newest(ctx context.Context, topic string) [][]byte
	// Outer returns a sample of records from the beginning and the end of a topic.
	Outer(ctx context.Context, topic string) []log.Record
	// Pin returns the identifier (see codecs.Format.Pin) of the record format that an existing query has stored for a
	// topic that it reads or writes. Pin ignores inputs of the query that name their Protobuf message type explicitly.
	Pin(query, topic string) (pin string, found bool)
}

// Protobuf describes the Protobuf schema of the source, if it has one.
func (s *Source) Protobuf() codecs.ProtobufFacts {
	if f, ok := s.Format.(codecs.ProtobufFormat); ok {
		return f.Protobuf()
	}
	return codecs.ProtobufFacts{}
}

// setMessage sets the Protobuf options in q: which message type to decode, and how to treat extensions and Any values.
func (b *Binding) setMessage(q *codecs.FormatSpec, s *topicSource) {
	q.Message = s.spec.Message
	q.OmitExtensions = b.PlainProtobuf || b.Request != nil && b.Request.OmitsExtensions
	q.UnpackAny, q.UniformMessages = b.UnpackAny, b.UniformMessages
	q.Hints = b.hints(s.Topic)
	switch {
	case q.Hints == nil:
	case s.Debezium:
		// Field names cannot identify the message type here. The query refers to columns of the row, but the message is
		// the Debezium envelope that wraps the row.
		q.Hints = nil
	case s.SQLTable != nil:
		q.Hints.Named = s.SQLTable.StoredPaths
		q.Hints.Checked = true
	case b.Request != nil:
		q.Hints.Named = b.Request.NamedPaths
	}
	if q.Hints != nil {
		fields := q.Hints.Named
		q.Hints.Named = func() []codecs.Path { return append(slices.Clip(fields()), typeHint(b.requiredType(s))) }
	}
}

// hints returns the hints for inferring the Protobuf message type of a topic, or nil if inference is turned off.
func (b *Binding) hints(topic string) *codecs.MessageHints {
	if b.History == nil || b.Pins != nil {
		return nil
	}
	query := b.parsed.Name
	if b.Request != nil {
		query = b.Request.Reader
	}
	return &codecs.MessageHints{
		Previous: func() string {
			pin, _ := b.History.Pin(query, topic)
			return pin
		},
		Named:   func() []codecs.Path { return b.NamedFields()[topic] },
		Records: func() [][]byte { return b.History.Newest(b.ctx, topic) },
	}
}

// MessageNode returns the spec node of the option "message" in a source or a sink, if err is about that option.
// Otherwise it returns nil.
func MessageNode(of *spec.Node, err error) *spec.Node {
	if fault.CodeOf(err) != codecs.CodeNoMessage {
		return nil
	}
	return of.Member("message")
}

// MessageNotices warns if the Protobuf message type inferred for the topic differs from the type that the existing
// version of the query reads. It also warns if no recent record confirms the inferred type.
func (s *Source) MessageNotices() (notices []string) {
	if s.replacedMessage != "" {
		notices = append(notices, fmt.Sprintf(`topic %q is now read as %s instead of %s; the option "message" selects `+
			`one`, s.Topic, typeName(s.Format), s.replacedMessage))
	}
	if facts := s.Protobuf(); facts.Unconfirmed {
		notices = append(notices, fmt.Sprintf(`topic %q is read as %s, which has the fields that the query names; no `+
			`recent record confirms that, and the option "message" states it`, s.Topic, facts.Inferred))
	}
	return notices
}

// ReadsProtobuf reports whether a source of the query has a Protobuf schema.
func (b *Binding) ReadsProtobuf() bool {
	for _, s := range b.sources {
		if strings.HasPrefix(s.FormatText(), codecs.FormatProtobuf) {
			return true
		}
	}
	return false
}
