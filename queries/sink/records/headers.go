package records

import (
	"slices"

	"leat/log"
	"leat/operators"
	"leat/queries/sink"
)

// Newer Confluent serializers can identify a schema in a header, instead of a frame.
const (
	KeySchemaHeader   = "__key_schema_id"
	ValueSchemaHeader = "__value_schema_id"
)

// KeepHeaders is the member that sets sink.Target.KeepsHeaders.
var KeepHeaders = sink.Member{
	Name: "keep_headers", Value: "true",
	Doc: "`true` [keeps the headers](keys.md#keep-keys-and-headers) of each row's record; default `false`",
}

// setHeaders gives a record the headers that the sink keeps. carried are the headers of its row in the result log. The
// headers are valid until the next call.
func (e *Encoder) setHeaders(r *log.Record, carried log.Headers) {
	e.kept = e.kept[:0]
	if id, has := carried.Get([]byte(operators.KeptKeySchemaHeader)); has {
		e.kept = e.kept.Append([]byte(KeySchemaHeader), id)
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
		if e.keepsHeader(string(name)) {
			if _, isNull := slices.BinarySearch(nulls, position); isNull {
				origin.NullHeaders = append(origin.NullHeaders, count)
			}
			e.kept = e.kept.Append(name, value)
			count++
		}
		position++
	}
	r.Headers = e.kept
	if origin.NullHeaders != nil || len(e.kept) > 0 && e.kept[0] == 0 { // an empty first name would stand for attributes
		r.Attributes = log.AppendAttributes(nil, origin)
	}
}

// keepsHeader is false for the schema ID of a part of the record that the sink encodes itself.
func (e *Encoder) keepsHeader(name string) bool {
	return name != ValueSchemaHeader && (name != KeySchemaHeader || e.config.Sink.KeptKey != sink.NoKeptKey)
}
