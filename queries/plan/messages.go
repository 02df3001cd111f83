package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/plan/sample"
	"leat/queries/spec"
)

// History has the records and the stored queries that exist when a plan is made.
type History interface {
	// Newest returns the values of the last records of a topic, oldest first.
	Newest(ctx context.Context, topic string) [][]byte
	// Outer is sample.Reader.Outer.
	Outer(topic string) []log.Record
	// Pin returns the pin with which a stored query reads or writes a topic without naming a message.
	Pin(query, topic string) (pin string, found bool)
}

// Protobuf describes the Protobuf schema of the source, if it has one.
func (s *Source) Protobuf() codecs.ProtobufFacts {
	if f, ok := s.Format.(codecs.ProtobufFormat); ok {
		return f.Protobuf()
	}
	return codecs.ProtobufFacts{}
}

// setMessage sets the members of q that select the message of a source, and the expansion of its rows.
func (c *catalog) setMessage(q *codecs.FormatSpec, s *topicSource) {
	q.Message = s.spec.Message
	q.OmitExtensions = c.Records06 || c.PlainProtobuf || c.request != nil && c.request.OmitsExtensions
	q.UnpackAny = c.unpacksAny
	q.Hints = c.hints(s.Topic)
	switch {
	case q.Hints == nil:
	case s.Debezium: // the query names the fields of rows, not those of the envelope
		q.Hints = nil
	case s.sqlTable != nil:
		q.Hints.Named = s.sqlTable.StoredPaths
		q.Hints.Checked = true
	case c.request != nil:
		q.Hints.Named = c.request.NamedPaths
	}
	if q.Hints != nil {
		fields := q.Hints.Named
		q.Hints.Named = func() []codecs.Path { return append(slices.Clip(fields()), typeHint(c.requiredType(s))) }
	}
}

// hints returns the hints for a topic, nil if its message must not be inferred.
func (c *catalog) hints(topic string) *codecs.MessageHints {
	if c.History == nil || c.Pins != nil || c.Records06 {
		return nil
	}
	query := c.parsed.Name
	if c.request != nil {
		query = c.request.Reader
	}
	return &codecs.MessageHints{
		Previous: func() string {
			pin, _ := c.History.Pin(query, topic)
			return pin
		},
		Named:   func() []codecs.Path { return c.namedFields()[topic] },
		Records: func() [][]byte { return c.History.Newest(c.ctx, topic) },
	}
}

// namedFields returns the fields that the spec names, by topic. It binds the spec to formats that have every field.
func (c *catalog) namedFields() map[string][]codecs.Path {
	if c.named == nil {
		c.named = map[string][]codecs.Path{}
		n := c.Names
		n.Formats = fieldRecorder{n.Formats, c.named}
		n.History, n.Records, n.Sinks, n.Brokers = nil, nil, nil, nil
		n.bind(c.ctx, c.parsed)
	}
	return c.named
}

// fieldRecorder implements Formats for namedFields.
type fieldRecorder struct {
	formats Formats
	named   map[string][]codecs.Path
}

func (r fieldRecorder) Source(ctx context.Context, q codecs.FormatSpec) (codecs.Format, error) {
	untyped, err := r.formats.Source(ctx, codecs.FormatSpec{Topic: q.Topic, Name: codecs.FormatJSON})
	if err != nil || q.Message != "" || q.Keys {
		return untyped, err
	}
	return recordingFormat{untyped, func(path codecs.Path) {
		if !slices.ContainsFunc(r.named[q.Topic], path.Equal) {
			r.named[q.Topic] = append(r.named[q.Topic], path)
		}
	}}, nil
}

func (fieldRecorder) Sink(context.Context, codecs.FormatSpec, *codecs.Type) (codecs.RowFormat, error) {
	return nil, errors.ErrUnsupported
}

// recordingFormat reports the paths whose types are asked for.
type recordingFormat struct {
	codecs.Format
	record func(codecs.Path)
}

func (f recordingFormat) TypeAt(path codecs.Path) (*codecs.Type, error) {
	f.record(path)
	return f.Format.TypeAt(path)
}

// messageNode returns the member "message" of a source or a sink if err is about it, otherwise nil.
func messageNode(of *spec.Node, err error) *spec.Node {
	if fault.CodeOf(err) != codecs.CodeNoMessage {
		return nil
	}
	return of.Member("message")
}

// messageNotices warns about messages that were inferred without a record that has them, or that replace
// those of the stored query.
func (p *Plan) messageNotices() (notices []string) {
	for i := range p.Sources {
		if s := &p.Sources[i]; s.replacedMessage != "" {
			notices = append(notices, fmt.Sprintf(`topic %q is now read as %s instead of %s; the option "message" selects `+
				`one`, s.Topic, typeName(s.Format), s.replacedMessage))
		}
		if facts := p.Sources[i].Protobuf(); facts.Unconfirmed {
			notices = append(notices, fmt.Sprintf(`topic %q is read as %s, which has the fields that the query names; no `+
				`recent record confirms that, and the option "message" states it`, p.Sources[i].Topic, facts.Inferred))
		}
	}
	return notices
}

// guidNotices returns sample.NoticeGUIDs for the tables of a statement that have a schema.
func (n Names) guidNotices(p *Plan) (notices []string) {
	for i := range p.Sources {
		s := &p.Sources[i]
		if d := s.sqlTable; n.History != nil && d != nil && d.HasSchema {
			notices = append(notices, sample.NoticeGUIDs(s.Topic, n.History.Outer(s.Topic))...)
		}
	}
	return notices
}
