// Package otlp converts the export requests of OpenTelemetry's protocol to flat JSON records, one for each log record,
// span and data point.
//
// It writes the records directly from the Protobuf bytes, because a decoded request takes many times their memory and
// more time than all the rest. A request in JSON is first converted to Protobuf. Both steps follow the descriptors of
// the protocol, so a field that a later version of the module adds needs no code.
package otlp

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	logs "go.opentelemetry.io/proto/slim/otlp/logs/v1"
	metrics "go.opentelemetry.io/proto/slim/otlp/metrics/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
	"leat/internal/fault"
)

// Signal is a kind of telemetry, with its name in paths and topics.
type Signal string

// The signals.
const (
	Logs    Signal = "logs"
	Traces  Signal = "traces"
	Metrics Signal = "metrics"
)

// signal has what differs between the signals.
type signal struct {
	request  protoreflect.MessageDescriptor // it has the fields of the export request
	layout   *layout
	rejected string // the JSON name of the count in a partial success
}

var signals = sync.OnceValue(func() map[Signal]signal {
	of := func(request proto.Message, rejected string) signal {
		d := request.ProtoReflect().Descriptor()
		return signal{d, newLayout(d), rejected}
	}
	return map[Signal]signal{
		Logs:    of(new(logs.LogsData), "rejectedLogRecords"),
		Traces:  of(new(trace.TracesData), "rejectedSpans"),
		Metrics: of(new(metrics.MetricsData), "rejectedDataPoints"),
	}
})

// Rejected describes the items of a request that are left out.
type Rejected struct {
	Count  int64
	Reason string // for the first of them
}

// AppendResponse appends the response to an export request.
func (s Signal) AppendResponse(dst []byte, inJSON bool, r Rejected) []byte {
	switch {
	case r.Count == 0 && inJSON:
		return append(dst, "{}"...)
	case r.Count == 0:
		return dst
	case inJSON:
		dst = fmt.Appendf(dst, `{"partialSuccess":{"%s":"%d","errorMessage":`, signals()[s].rejected, r.Count)
		return append(codecs.AppendJSONString(dst, r.Reason), "}}"...)
	}
	return protowire.AppendBytes(protowire.AppendTag(dst, 1, protowire.BytesType), appendPair(nil, r.Count, r.Reason))
}

// AppendStatus appends a google.rpc.Status, the body of an error. code is one of gRPC.
func AppendStatus(dst []byte, inJSON bool, code int, message string) []byte {
	if !inJSON {
		return appendPair(dst, int64(code), message)
	}
	dst = strconv.AppendInt(append(dst, `{"code":`...), int64(code), 10)
	return append(codecs.AppendJSONString(append(dst, `,"message":`...), message), '}')
}

// appendPair appends a message with a number in field 1 and a text in field 2.
func appendPair(dst []byte, number int64, text string) []byte {
	dst = protowire.AppendVarint(protowire.AppendTag(dst, 1, protowire.VarintType), uint64(number))
	return protowire.AppendString(protowire.AppendTag(dst, 2, protowire.BytesType), strings.ToValidUTF8(text, "\ufffd"))
}

// damaged returns the error for a request that cannot be decoded.
func damaged(format string, args ...any) error {
	return fault.New(fault.Invalid, "malformed_request", "The body is not a request of OTLP: %s",
		fault.Clip(fmt.Sprintf(format, args...), 400))
}
