package api

import (
	"cmp"
	"fmt"

	"leat/api/httperror"
	"leat/api/records"
	"leat/api/transport"
	"leat/codecs/recordfile"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
)

// produceFile appends the records of a body that is a file.
func (h *produceHandler) produceFile(req *transport.Request, p produceOptions, file *records.File) error {
	_, named := req.Params.Get("file")
	for _, other := range []string{"encoding", "envelope"} {
		if _, given := req.Params.Get(other); given && named {
			return httperror.InvalidParameter(other, `cannot be combined with "file", whose format is detected automatically`)
		}
	}
	block := h.block()
	defer h.giveBlock(block)
	if err := h.readFile(req, &p, file, block); err != nil {
		return err
	}
	return h.append(req, p, block, true)
}

// readFile adds the records of a file to an empty block, and sets the warnings. A file without records is an error.
func (h *produceHandler) readFile(req *transport.Request, p *produceOptions, f *records.File, block *log.Block) error {
	var undeclared, err error
	p.common.Encoding = cmp.Or(p.common.Encoding, p.common.Rules.Encoding())
	if p.common.Encoding == nil { // a schema has types of its own
		h.declare(req, p.topic.Name, f, &undeclared)
	} else if err := records.CheckRows(req, f.Bytes); err != nil {
		return err
	}
	if err := req.Reserve(f.ReaderBytes()); err != nil {
		return err
	}
	f.CreateTemp = h.createTemp
	p.warnings, err = p.common.File(req.WhileConnected(req.UntilShutdown()), block, f,
		batchShare*h.limits.BodyBytes, h.files, req)
	if err := cmp.Or(undeclared, err); err != nil {
		return err
	}
	if block.Count == 0 {
		return emptyBody()
	}
	if !f.IsAvro || p.common.Encoding != nil {
		return nil
	}
	subject := p.topic.Name + "-value"
	h.node.Settle(req.Deadline(), bus.MetaShard) // the schema may just have been registered through another node
	if format := h.binary.FormatOf(p.topic.Name); format != "" {
		return fault.New(fault.Unprocessable, "unsupported", "Queries read topic %q as %s, so an Avro file needs %s",
			p.topic.Name, format, howto.Subject.For(subject))
	}
	p.adviseResend(fmt.Sprintf("the records of the Avro file are stored as JSON, with times in "+
		"milliseconds; to store Avro instead, register the file's schema with %s, and send the file with %s",
		howto.RegisterSchema.For(subject), howto.Subject.For(subject)))
	return nil
}

// warnOfFile adds a warning if a body looks like a file of rows, but is not read as one. how says how it is stored.
func (p *produceOptions) warnOfFile(body []byte, how string) {
	if kind, extension := recordfile.Sniff(body); kind != "" {
		p.adviseResend(fmt.Sprintf("the body looks like %s, but all of it is stored %s; to store its rows, "+
			"use %s, where FILE is a name like rows%s", kind, how, howto.ProduceFile.For(p.topic.Name), extension))
	}
}

// warnOfJoinedLines adds a warning if the lines of a body may end in CR alone.
func (p *produceOptions) warnOfJoinedLines(body []byte) {
	if line := records.JoinedLine(body); line > 0 {
		p.adviseResend(fmt.Sprintf("line %d contains a carriage return (CR), which is stored as a part of its record; "+
			`if it ends a line, convert the body with tr '\r' '\n'`, line))
	}
}

// adviseResend adds a warning that says how to send the records differently. Their first copy would be a duplicate, or
// unreadable with the topic's schema.
func (p *produceOptions) adviseResend(warning string) {
	p.warnings = append(p.warnings, fmt.Sprintf("%s; the first copy stays and can make queries fail, so use a new topic, "+
		"or first delete this one and all its records with %s", warning, howto.DeleteTopic.For(p.topic.Name)))
}
