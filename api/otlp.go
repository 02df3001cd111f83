package api

import (
	"net/http"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/records"
	"leat/api/transport"
	"leat/codecs/otlp"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

const typeProtobuf = "application/x-protobuf"

// otlpRequest stands for the body of an export request in the OpenAPI document.
type otlpRequest struct{}

// otlpAnswer is the JSON of a response. Its count is named after the signal, and is a string like all of OTLP's.
type otlpAnswer struct {
	PartialSuccess *struct {
		LogRecords string `json:"rejectedLogRecords,omitempty"`
		Spans      string `json:"rejectedSpans,omitempty"`
		DataPoints string `json:"rejectedDataPoints,omitempty"`
		Message    string `json:"errorMessage"`
	} `json:"partialSuccess,omitempty"`
}

// otlpStatus is the JSON of an error, a google.rpc.Status.
type otlpStatus struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

// exports returns the call with which OpenTelemetry's exporters send a signal.
func (h *produceHandler) exports(signal otlp.Signal) call {
	c := sends[otlpAnswer](func(req *transport.Request) error { return h.export(req, signal) })
	c.refuse = refuseExport
	return c.reads(otlpRequest{}).or(typeProtobuf)
}

// export answers POST /v1/{signal} and POST /otlp/{prefix}/v1/{signal}.
func (h *produceHandler) export(req *transport.Request, signal otlp.Signal) error {
	prefix, _ := req.Path("prefix") // an invalid one gives an invalid name
	if req.RawPath("prefix") == "" {
		prefix = "otel"
	}
	topic := prefix + "." + string(signal)
	if err := node.CheckTopic(req, topic, access.Produce); err != nil {
		return err
	}
	inJSON, contentType := isJSON(req), transport.TypeJSON
	if !inJSON {
		contentType = typeProtobuf
		if !hasType(req, typeProtobuf) {
			return fault.New(fault.Unsupported, "unsupported_media_type", "Content-Type has to be %s or %s", typeProtobuf,
				transport.TypeJSON)
		}
	}
	body, err := req.ReadBody(h.limits.BodyBytes, "body_too_large")
	if err == nil && inJSON {
		body, err = signal.FromJSON(records.Plain(body), req.Reserve)
	}
	if err != nil {
		return err
	}
	rejected, err := h.storeItems(req, signal, topic, body)
	if err != nil {
		return err
	}
	return req.Send(http.StatusOK, contentType, signal.AppendResponse(req.Out(), inJSON, rejected))
}

// storeItems appends the records of a request in Protobuf. Exporters take a redirect for success, so it forwards them.
func (h *produceHandler) storeItems(
	req *transport.Request, signal otlp.Signal, topic string, request []byte,
) (rejected otlp.Rejected, err error) {
	p := produceOptions{partition: bus.AnyPartition, forward: true, async: h.async, everywhere: h.everywhere}
	p.common.Limit = h.limits.RecordBytes
	if p.topic, err = h.node.Lookup(req, topic); err == nil {
		err = h.setRules(req, &p)
	} else if h.autoCreate && fault.KindOf(err) == fault.NotFound {
		err = nil // it is created once the request has proved to have records
	}
	if err != nil {
		return rejected, err
	}
	// A record takes about three times the bytes of its item. The rest is for the buffers of Flatten.
	const expansion, buffers = 3, 4
	if err := req.Reserve(buffers * int64(min(len(request), h.limits.RecordBytes))); err != nil {
		return rejected, err
	}
	options := otlp.Options{
		RecordBytes: h.limits.RecordBytes, TotalBytes: batchShare * h.limits.BodyBytes, NowNs: uint64(h.now().UnixNano()),
	}
	block := h.block()
	defer h.giveBlock(block)
	err = records.Collect(block, expansion*len(request), req, func(add func(*log.Block)) (err error) {
		var one log.Block
		rejected, err = signal.Flatten(request, options, func(number int, record []byte) (reason string, err error) {
			one.Reset()
			switch err := p.common.Put(&one, number, nil, nil, record); fault.CodeOf(err) {
			case "invalid_row", "record_too_large":
				return fault.As(err).Message, nil
			default:
				add(&one)
				return "", err
			}
		})
		return err
	})
	if err != nil || block.Count == 0 {
		return rejected, err
	}
	if p.topic.Name == "" {
		if p.topic, err = h.create(req, h.node.Forwarding, topic); err != nil {
			return rejected, err
		}
	}
	done, err := h.store(p.context(req), req, &p, block)
	if err == nil {
		h.metrics.observe(&done.Appended, p.async, done.parsed.Sub(req.Started), h.now().Sub(req.Started))
	}
	return rejected, err
}

// refuseExport answers with an error as OTLP prescribes. Exporters drop their data unless the status is 429 or 502 to
// 504, so everything temporary has one of these.
func refuseExport(req *transport.Request, f *fault.Error) error {
	status := httperror.Status(f)
	switch status {
	case http.StatusInsufficientStorage, http.StatusRequestTimeout, http.StatusTemporaryRedirect:
		status = http.StatusServiceUnavailable
	}
	if f.Code == "unknown_subject" { // as between deleting an enforced subject and registering it again
		status = http.StatusServiceUnavailable
	}
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		req.SetHeader("Retry-After", "1")
	}
	code, known := map[int]int{ // of gRPC
		http.StatusUnauthorized: 16, http.StatusForbidden: 7, http.StatusNotFound: 5, http.StatusConflict: 9,
		http.StatusRequestEntityTooLarge: 8, http.StatusTooManyRequests: 8, http.StatusInternalServerError: 13,
		http.StatusServiceUnavailable: 14,
	}[status]
	if !known {
		code = 3 // INVALID_ARGUMENT
	}
	contentType := transport.TypeJSON
	if hasType(req, typeProtobuf) {
		contentType = typeProtobuf
	}
	body := otlp.AppendStatus(req.Out(), contentType != typeProtobuf, code, f.Code+": "+f.Message)
	return req.Send(status, contentType, body)
}
