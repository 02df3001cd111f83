package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/operators"
	"leat/queries/sink"
)

// Newer Confluent serializers can identify a schema in a header, instead of a frame.
const (
	KeySchemaHeader   = "__key_schema_id"
	ValueSchemaHeader = "__value_schema_id"
)

var keepHeaders = sink.Member{
	Name: "keep_headers", Value: "true",
	Doc: "`true` [keeps the headers](keys.md#keep-keys-and-headers) of each row's record; default `false`",
}

// setHeaders gives a record the headers that the sink keeps. carried are the headers of its row in the result log. The
// headers are valid until the next call.
func (t *writer) setHeaders(r *log.Record, carried log.Headers) {
	t.kept = t.kept[:0]
	if id, has := carried.Get([]byte(operators.KeptKeySchemaHeader)); has {
		t.kept = t.kept.Append([]byte(KeySchemaHeader), id)
	}
	all, _ := carried.Get([]byte(operators.KeptHeadersHeader))
	var nulls []int
	origin, position, count := log.Origin{TimestampMs: -1}, 0, 0
	hasAttributes := len(all) > 0 && all[0] == 0 // see log.Attributes
	for name, value := range log.Headers(all).All() {
		if hasAttributes {
			nulls, hasAttributes = log.Attributes(value).Origin().NullHeaders, false
			continue
		}
		if t.keepsHeader(string(name)) {
			if _, isNull := slices.BinarySearch(nulls, position); isNull {
				origin.NullHeaders = append(origin.NullHeaders, count)
			}
			t.kept = t.kept.Append(name, value)
			count++
		}
		position++
	}
	r.Headers = t.kept
	if origin.NullHeaders != nil || len(t.kept) > 0 && t.kept[0] == 0 { // an empty first name would stand for attributes
		r.Attributes = log.AppendAttributes(nil, origin)
	}
}

// keepsHeader is false for the schema ID of a part of the record that the sink encodes itself.
func (t *writer) keepsHeader(name string) bool {
	return name != ValueSchemaHeader && (name != KeySchemaHeader || t.Sink.KeptKey != sink.NoKeptKey)
}

// KeySchemas is implemented by Formats that have a registry.
type KeySchemas interface {
	// CopyKeySchemas registers the schemas of the keys of one topic for another one. It is idempotent.
	CopyKeySchemas(ctx context.Context, from, to string) (refusals []error, _ error)
}

// maxKeyIDs limits writer.keyIDs, because binary keys may look like the frames of any number of schemas.
const maxKeyIDs = 1024

// noteFrame notes whether a kept key has a schema ID that the writer has not seen.
func (t *writer) noteFrame(key []byte) {
	id, _, framed := codecs.CutConfluent(key)
	if !framed || t.keyIDs[id] {
		return
	}
	if t.keyIDs == nil || len(t.keyIDs) == maxKeyIDs {
		t.keyIDs = map[uint32]bool{}
	}
	t.keyIDs[id], t.newKeyID = true, true
}

// copyKeySchemas is called before kept keys are appended, so that readers find their schemas under the topic's subject.
func (t *writer) copyKeySchemas(ctx context.Context) error {
	schemas, has := t.Formats.(KeySchemas)
	if !has || !t.newKeyID {
		return nil
	}
	if t.keyRefusals == nil {
		t.keyRefusals = map[string]int{}
	}
	for _, from := range t.Sink.KeyTopics {
		refusals, err := schemas.CopyKeySchemas(ctx, from, t.Sink.Topic)
		if err != nil {
			return fmt.Errorf("register the schemas of the keys of topic %q: %w", t.Sink.Topic, err)
		}
		if len(refusals) > t.keyRefusals[from] && t.Logger != nil {
			t.keyRefusals[from] = len(refusals)
			t.Logger.Warn("the registry refuses key schemas for the topic of a sink", "query", t.Name,
				"topic", t.Sink.Topic, "error", errors.Join(refusals...))
		}
	}
	t.newKeyID = false
	return nil
}
