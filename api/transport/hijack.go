package transport

import (
	"io"
	"net"
	"net/http/httputil"
	"slices"
)

// hijack takes the connection over for a response of unknown length, and closes it afterwards. After the handler has
// returned, it sends the header that has been set and calls write. It always calls write, whose writer then fails if
// the client has left. If write returns an error, the client notices that the body is incomplete.
//
// HTTP/1.1 gets chunks, followed by the trailer that write returns. HTTP/1.0 has neither, so its body ends with the
// connection, and only a reset marks it as incomplete. done gets the result.
func (r *Request) hijack(write func(body io.Writer) (trailer string, err error), done func(error)) {
	request, client := r.http.Context(), r.conn
	chunked := request.Request.Header.IsHTTP11()
	request.Response.Header.SetContentLength(-1)
	if !chunked {
		request.Response.Header.Del("Transfer-Encoding")
	}
	request.Response.Header.SetConnectionClose()
	head := slices.Clone(request.Response.Header.Header())
	request.HijackSetNoResponse(true)
	request.Hijack(func(c net.Conn) {
		if chunked {
			done(sendChunked(c, head, write))
			return
		}
		client.resetOnClose(true)
		_, _ = c.Write(head) // the next write repeats the error
		_, err := write(c)
		client.resetOnClose(err != nil)
		done(err)
	})
}

func sendChunked(c io.Writer, head []byte, write func(io.Writer) (trailer string, err error)) error {
	_, _ = c.Write(head) // the next write repeats the error
	body := httputil.NewChunkedWriter(c)
	trailer, err := write(body)
	if err == nil {
		err = body.Close()
	}
	if err == nil {
		_, err = io.WriteString(c, trailer+"\r\n")
	}
	return err
}

// resetOnClose sets whether the client sees a reset instead of an orderly end when the connection is closed. That also
// holds if the process is killed. c may be nil.
func (c *conn) resetOnClose(reset bool) {
	if c == nil {
		return
	}
	c.reset.Store(reset)
	if socket, ok := c.socket().(interface{ SetLinger(seconds int) error }); ok {
		seconds := -1
		if reset {
			seconds = 0
		}
		_ = socket.SetLinger(seconds) // fails only if the connection is closed
	}
}
