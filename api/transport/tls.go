package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strconv"
	"time"

	"leat/api/httperror"
	"leat/internal/fault"
)

// secured is a TLS connection. The first Read does the handshake within the read deadline. If the handshake fails, the
// connection ends; a client that speaks plain HTTP receives an error body first.
type secured struct {
	*tls.Conn
	plain net.Conn
}

func secure(inner net.Conn, config *tls.Config) *secured {
	return &secured{Conn: tls.Server(inner, config), plain: inner}
}

// Read implements io.Reader. It returns io.EOF if the handshake fails.
func (s *secured) Read(p []byte) (int, error) {
	err := s.Handshake()
	if err == nil {
		return s.Conn.Read(p)
	}
	if other, ok := errors.AsType[tls.RecordHeaderError](err); ok && other.Conn != nil && beginsHTTP(other.RecordHeader) {
		s.explain()
	}
	return 0, io.EOF
}

// beginsHTTP reports whether the first bytes of a connection are those of an HTTP request.
func beginsHTTP(head [5]byte) bool {
	switch string(head[:]) {
	case "GET /", "HEAD ", "POST ", "PUT /", "DELET", "OPTIO", "PATCH", "CONNE", "TRACE":
		return true
	}
	return false
}

// explain answers a client that speaks plain HTTP. It then discards what the client sends for a while, so that the
// response is not lost to a reset.
func (s *secured) explain() {
	_ = s.plain.SetWriteDeadline(time.Now().Add(lingerTime))
	wrong := fault.New(fault.Invalid, "tls_required",
		"This node accepts only HTTPS: use an address that begins with https://")
	if _, err := s.plain.Write(rawError(400, wrong)); err != nil {
		return
	}
	if half, ok := s.plain.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = s.plain.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, s.plain, lingerBytes)
	}
}

// rawError returns a complete HTTP response with an error body, for a connection on which no request was parsed.
func rawError(status int, f *fault.Error) []byte {
	body := httperror.Append(nil, f)
	text := map[int]string{400: "Bad Request", 503: "Service Unavailable"}[status]
	head := "HTTP/1.1 " + strconv.Itoa(status) + " " + text + "\r\nContent-Type: application/json\r\n" +
		"X-Content-Type-Options: nosniff\r\nConnection: close\r\nContent-Length: " + strconv.Itoa(len(body)) + "\r\n\r\n"
	return append([]byte(head), body...)
}
