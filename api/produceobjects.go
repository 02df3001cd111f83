package api

import (
	"bytes"
	"slices"

	"leat/api/httperror"
	"leat/api/records"
	"leat/api/transport"
	"leat/codecs"
	"leat/log"
)

// isJSON reports whether a request has the content type application/json.
func isJSON(req *transport.Request) bool { return hasType(req, transport.TypeJSON) }

// hasType reports whether a request has a content type, with any parameters.
func hasType(req *transport.Request, mediaType string) bool {
	name, _, _ := bytes.Cut(req.Header("Content-Type"), []byte{';'})
	return bytes.EqualFold(bytes.TrimSpace(name), []byte(mediaType))
}

// produceRows answers POST …/produce-ndjson with the parameter rows.
func (h *produceHandler) produceRows(req *transport.Request, p produceOptions) error {
	for _, other := range []string{"encoding", "envelope", "file"} {
		if _, given := req.Params.Get(other); given {
			return httperror.InvalidParameter("rows", "cannot be combined with %q", other)
		}
	}
	path, err := rowsParameter(req)
	if err != nil {
		return err
	}
	body, err := req.ReadBody(h.limits.BodyBytes, "body_too_large")
	if err != nil {
		return err
	}
	objects, err := records.FindObjects(records.Plain(body), path)
	if err != nil {
		return err
	}
	return h.produceObjects(req, p, objects, len(body))
}

// rowsParameter returns the path in the parameter rows, the zero Path if there is none.
func rowsParameter(req *transport.Request) (path codecs.Path, err error) {
	rows, given := req.Params.Get("rows")
	if !given {
		return path, nil
	}
	path, err = codecs.ParsePath(rows)
	if err != nil || slices.ContainsFunc(path.Steps(), func(s codecs.Step) bool { return s.IsIndex }) {
		return path, httperror.InvalidParameter("rows", "has to be the name of a field, or a path like data.items")
	}
	return path, nil
}

// produceObjects appends a record for each object in the body of an agent.
func (h *produceHandler) produceObjects(req *transport.Request, p produceOptions, o *records.Objects, size int) error {
	if o.Count == 0 {
		return emptyBody()
	}
	block := h.block()
	defer h.giveBlock(block)
	if err := h.readObjects(req, &p, o, size, block); err != nil {
		return err
	}
	return h.append(req, p, block, true)
}

// readObjects adds a record for each object to an empty block. size is that of the body.
func (h *produceHandler) readObjects(
	req *transport.Request, p *produceOptions, o *records.Objects, size int, block *log.Block,
) error {
	if err := h.admit(req, int64(o.Count)*int64(len(p.common.Key)+len(p.common.Headers)), size); err != nil {
		return err
	}
	block.Bytes = slices.Grow(block.Bytes, size+size/16)
	return p.common.Objects(block, o)
}
