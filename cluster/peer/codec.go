package peer

import (
	"bufio"
	"encoding/gob"
	"errors"
	"io"
	"net/rpc"
)

// Releaser is a reply that holds resources. Unless its method returns an error, Release is called after the attempt to
// write the reply.
type Releaser interface{ Release() }

// serverCodec has the default encoding of net/rpc, and releases replies.
type serverCodec struct {
	io.Closer
	decoder *gob.Decoder
	encoder *gob.Encoder
	out     *bufio.Writer
}

// newServerCodec returns the codec of a connection. in reads from it, and may have buffered the first call.
func newServerCodec(in io.Reader, conn io.WriteCloser) serverCodec {
	out := bufio.NewWriter(conn)
	return serverCodec{conn, gob.NewDecoder(in), gob.NewEncoder(out), out}
}

// ReadRequestHeader implements rpc.ServerCodec.
func (c serverCodec) ReadRequestHeader(header *rpc.Request) error { return c.decoder.Decode(header) }

// ReadRequestBody implements rpc.ServerCodec.
func (c serverCodec) ReadRequestBody(args any) error { return c.decoder.Decode(args) }

// WriteResponse implements rpc.ServerCodec.
func (c serverCodec) WriteResponse(header *rpc.Response, reply any) error {
	if r, ok := reply.(Releaser); ok {
		defer r.Release()
	}
	err := errors.Join(c.encoder.Encode(header), c.encoder.Encode(reply), c.out.Flush())
	if err != nil {
		_ = c.Close() // the stream may end within a response
	}
	return err
}
