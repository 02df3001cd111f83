package api

import (
	"fmt"
	"slices"
	"strings"

	"leat/api/httperror"
	"leat/api/records"
	"leat/api/schemas"
	"leat/api/transport"
	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log"
)

// encoding returns the schema that the parameters subject and message select, nil if there are none.
func (h *produceHandler) encoding(req *transport.Request) (*records.Encoding, error) {
	text, given := req.Params.Get("subject")
	message, hasMessage := req.Params.Get("message")
	ignoresUnknown, err := req.Params.Flag("ignore_unknown")
	switch {
	case err != nil:
		return nil, err
	case !given && hasMessage:
		return nil, httperror.InvalidParameter("message", `needs the parameter "subject"`)
	case !given && ignoresUnknown:
		return nil, httperror.InvalidParameter("ignore_unknown", `needs the parameter "subject"`)
	case !given:
		return nil, nil
	}
	if _, given := req.Params.Get("encoding"); given {
		return nil, httperror.InvalidParameter("encoding",
			`cannot be combined with "subject", which takes rows in JSON or CSV`)
	}
	subject, version, err := formats.ParseSubject(text)
	if err != nil || registry.CheckSubject(subject) != nil {
		return nil, httperror.InvalidParameter("subject", "has to be SUBJECT or SUBJECT:VERSION, not %q",
			httperror.Clip(text))
	}
	if err := schemas.CheckReader(req, subject); err != nil {
		return nil, err
	}
	codec, err := h.formats.Codec(req.Deadline(), subject, version, message)
	switch code := fault.CodeOf(err); {
	case code == registry.CodeSubjectNotFound:
		return nil, fault.New(fault.NotFound, "unknown_subject", "There is no subject %q: register its schema with %s",
			subject, howto.RegisterSchema.For(subject))
	case code == registry.CodeVersionNotFound:
		return nil, fault.New(fault.NotFound, "unknown_subject", "The subject %q has no version %d", subject, version)
	case code == formats.CodeInvalid && hasMessage:
		return nil, httperror.InvalidParameter("message", "does not fit the subject %q: %v", subject, err)
	case code == formats.CodeInvalid:
		return nil, httperror.InvalidParameter("subject", "names a schema that cannot encode rows: %v", err)
	case err != nil:
		return nil, err
	case hasMessage && codec.Name() != codecs.FormatProtobuf && !codec.HasType(message):
		return nil, httperror.InvalidParameter("message", "needs a Protobuf schema or the name of an Avro record, and %q is %s",
			subject, codec.Name())
	}
	if ignoresUnknown {
		codec.IgnoreUnknown()
	}
	return &records.Encoding{
		Subject: text, NamesMessage: hasMessage, Codec: codec.Strict(), Admit: h.admitEncoded(req), Memory: req,
	}, nil
}

// setRules makes a request obey the settings of its topic, which p has to have.
func (h *produceHandler) setRules(req *transport.Request, p *produceOptions) error {
	in, err := h.node.Intake(p.topic.Name)
	if err != nil || !in.EnforceSchema && in.KeyField == "" {
		return err
	}
	p.common.Rules, err = records.NewRules(req.Deadline, h.formats, p.topic.Name, in, h.admitEncoded(req), req)
	return err
}

// admitEncoded returns a function for records.Encoding.Admit.
func (h *produceHandler) admitEncoded(req *transport.Request) func(int) error {
	total := 0
	limit := batchShare * h.limits.BodyBytes
	return func(size int) error {
		if total += size; total > limit {
			return fault.New(fault.TooLarge, "batch_too_large",
				"The encoded records take more than %d bytes: send fewer lines at a time", limit).With("limit_bytes", limit)
		}
		return req.Reserve(int64(size))
	}
}

// produceRow answers POST …/produce with a subject: the body is one JSON value, or a file with one row.
func (h *produceHandler) produceRow(req *transport.Request, p produceOptions) error {
	body, err := req.ReadBody(min(records.TextPerRecord*h.limits.RecordBytes, h.limits.BodyBytes), "record_too_large")
	if err != nil {
		return err
	}
	block := h.block()
	defer h.giveBlock(block)
	switch text := records.Plain(body); {
	case len(body) == 0 && p.common.Key != nil: // a tombstone
		err = p.common.Add(block, nil)
	case records.IsRow(text):
		err = p.common.Row(block, text)
	default:
		var file records.File
		if file, _, err = records.FileOf(req, body); err == nil {
			err = h.readFile(req, &p, &file, block)
		}
	}
	if err != nil {
		return err
	}
	if block.Count > 1 {
		return fault.New(fault.Unprocessable, "invalid_row",
			"The body has %d rows, and this call stores one: send it to produce-ndjson instead of produce", block.Count)
	}
	return h.append(req, p, block, false)
}

// warnOfFormat adds a warning if a request has stored another format in an Avro or Protobuf topic. It is called
// after the append, by when this node has usually applied a schema that another one has just registered.
func (h *produceHandler) warnOfFormat(p *produceOptions, blocks ...*log.Block) {
	switch format, e := h.binary.FormatOf(p.topic.Name), p.common.Encoding; {
	case format == "":
	case e != nil && !strings.EqualFold(e.Codec.Name(), format):
		p.adviseResend(fmt.Sprintf("queries read topic %q as %s, but the subject %q has another format: send the records "+
			"with %s", p.topic.Name, format, e.Subject, howto.Subject.For(p.topic.Name+"-value")))
	case e == nil && slices.ContainsFunc(blocks, hasJSON):
		p.warnings = append(p.warnings, fmt.Sprintf("the records are stored as JSON, but Kafka's consumers of topic %q may "+
			"expect %s: to encode records, send them with %s", p.topic.Name, format, howto.Subject.For(p.topic.Name+"-value")))
	}
}

// hasJSON reports whether a record of a block is a JSON object or array. block may be nil.
func hasJSON(block *log.Block) bool {
	if block == nil {
		return false
	}
	cursor := block.Records(0, 0)
	for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
		if records.IsJSON(r.Value) {
			return true
		}
	}
	return false
}

// explainConflict adds a cause to the error for an idempotency key that was used with other bytes.
func explainConflict(err error) error {
	f := fault.As(err)
	if f == nil || f.Code != "idempotency_conflict" {
		return err
	}
	explained := *f
	explained.Message += "; the same rows are also encoded differently once the subject has a new version: to retry, " +
		"name the earlier version as SUBJECT:VERSION"
	return &explained
}
