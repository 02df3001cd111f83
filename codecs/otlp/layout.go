package otlp

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxField is above the numbers of all fields of the protocol.
const maxField = 20

// layout says how the fields of a message become members of a record. Immutable.
type layout struct {
	columns  []*column // in the order of the members
	byNumber [maxField]*column
	values   uint32 // the bits of the fields that are alternatives for the member "value"
}

// column is a field of a message.
type column struct {
	number   protowire.Number
	role     role
	kind     protoreflect.Kind
	wire     protowire.Type
	repeated bool
	key      string   // a comma, the name of the member and a colon
	absent   string   // what is written without the field: the key and a default, or nothing
	names    []string // of an enum's values, as JSON
	size     int      // of an ID, in bytes
	message  *layout
}

// role says how a field is written, if that does not follow from its kind.
type role uint8

const (
	plain      role = iota
	walked          // the flattener reads the field itself
	inlined         // a message whose members stand beside those of its parent
	timestamp       // nanoseconds since 1970
	identifier      // bytes in hexadecimal
	anyValue
	attributes
)

// renamed has the names of the members that differ from those of their fields, by the field's name with or without that
// of its message.
var renamed = map[string]string{
	"time_unix_nano": "time", "start_time_unix_nano": "start", "aggregation_temporality": "temporality",
	"as_double": "value", "as_int": "value", "Status.code": "status", "Status.message": "status_message",

	"Resource.attributes": "resource", "Resource.dropped_attributes_count": "resource_dropped_attributes_count",
	"ResourceLogs.schema_url": "resource_schema_url", "ResourceSpans.schema_url": "resource_schema_url",
	"ResourceMetrics.schema_url": "resource_schema_url",

	"InstrumentationScope.name": "scope", "InstrumentationScope.version": "scope_version",
	"InstrumentationScope.attributes":               "scope_attributes",
	"InstrumentationScope.dropped_attributes_count": "scope_dropped_attributes_count",
}

// alwaysWritten are the members that a record has even if their fields have the default. Others are then left out.
var alwaysWritten = strings.Fields(`time start scope resource attributes trace_id span_id parent_span_id name kind status
	status_message events links severity_number body unit temporality is_monotonic count sum min max bucket_counts
	explicit_bounds scale zero_count zero_threshold positive negative offset quantile_values quantile value`)

// walkedFields are the fields that hold the items, and those of which the flattener computes members.
var walkedFields = strings.Fields(`resource_logs resource_spans resource_metrics scope_logs scope_spans scope_metrics
	log_records spans metrics data_points Metric.gauge Metric.sum Metric.histogram Metric.exponential_histogram
	Metric.summary severity_text end_time_unix_nano LogRecord.time_unix_nano NumberDataPoint.time_unix_nano
	HistogramDataPoint.time_unix_nano ExponentialHistogramDataPoint.time_unix_nano SummaryDataPoint.time_unix_nano`)

func newLayout(message protoreflect.MessageDescriptor) *layout {
	l := new(layout)
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		c := newColumn(field)
		l.byNumber[c.number] = c
		if c.role != walked {
			l.columns = append(l.columns, c)
		}
		if strings.HasPrefix(string(field.Name()), "as_") {
			l.values, c.absent = l.values|1<<c.number, ""
		}
	}
	return l
}

func newColumn(field protoreflect.FieldDescriptor) *column {
	short := string(field.Name())
	long := string(field.Parent().Name()) + "." + short
	name := cmp.Or(renamed[long], renamed[short], short)
	c := &column{
		number: field.Number(), kind: field.Kind(), wire: wireType(field.Kind()), repeated: field.IsList(),
		key: `,"` + name + `":`, size: idBytes(field),
	}
	var message protoreflect.Name
	if field.Message() != nil {
		message = field.Message().Name()
	}
	absent := "0"
	switch {
	case slices.Contains(walkedFields, short) || slices.Contains(walkedFields, long):
		c.role = walked
	case message == "KeyValue":
		c.role, absent = attributes, "{}"
	case message == "AnyValue":
		c.role, absent = anyValue, "null"
	case message == "Resource" || message == "InstrumentationScope" || message == "Status":
		c.role = inlined
	case c.repeated:
		absent = "[]"
	case c.size > 0:
		c.role, absent = identifier, "null"
	case strings.HasSuffix(short, "_unix_nano"):
		c.role, absent = timestamp, "null"
	case field.HasPresence():
		absent = "null"
	case c.kind == protoreflect.EnumKind && short != "severity_number":
		c.names = shortNames(field.Enum())
		absent = c.names[0]
	default:
		absent = cmp.Or(map[protoreflect.Kind]string{
			protoreflect.StringKind: `""`, protoreflect.BoolKind: "false", protoreflect.DoubleKind: "0.0",
		}[c.kind], absent)
	}
	if slices.Contains(alwaysWritten, name) {
		c.absent = c.key + absent
	}
	if message != "" && c.role != attributes && c.role != anyValue {
		c.message = newLayout(field.Message())
	}
	return c
}

// idBytes returns the length of a field that is an ID, and 0 for other fields.
func idBytes(field protoreflect.FieldDescriptor) int {
	switch field.Name() {
	case "trace_id":
		return 16
	case "span_id", "parent_span_id":
		return 8
	}
	return 0
}

// shortNames returns the last words of the names of an enum's values, which are numbered from 0 without gaps.
func shortNames(enum protoreflect.EnumDescriptor) (names []string) {
	for i := range enum.Values().Len() {
		name := string(enum.Values().Get(i).Name())
		names = append(names, `"`+strings.ToLower(name[strings.LastIndexByte(name, '_')+1:])+`"`)
	}
	return names
}

func wireType(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	case protoreflect.Fixed32Kind:
		return protowire.Fixed32Type
	}
	return protowire.VarintType
}
