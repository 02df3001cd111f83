package transport

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"leat/api/gate"
	"leat/api/httperror"
	"leat/codecs/compression"
	"leat/internal/fault"
	"leat/internal/usertext"
)

const (
	firstBody = 4 << 10 // buffer size before any of a body has arrived
	freeBytes = gate.FreeBytes
	// PooledBytes is the size of the largest buffer that pools keep for later requests.
	PooledBytes = 4 << 20

	// largeBodies is how many bodies above compression.SmallBytes are decompressed at the same time.
	largeBodies = 4

	// JSONBytes bounds a JSON body: a small object or the spec of a query.
	JSONBytes = 1 << 20
)

// ReadBody reads the body, at most limit bytes of it, and decompresses it. The buffer grows with the bytes that have
// arrived, and waits for memory if that is short. The bytes are valid until the handler returns.
//
// If the body is over the limit, the error is TooLarge with the given code, and ReadBody also returns the first limit
// bytes, unless the compressed body is over the limit too.
func (r *Request) ReadBody(limit int, code string) ([]byte, error) {
	methods, err := r.compression()
	if err != nil {
		return nil, err
	}
	in := incoming{Request: r, limit: limit, code: code}
	body, err := in.receive()
	if err != nil && methods != nil {
		return nil, err
	}
	if err == nil {
		body, err = in.unpackAll(methods, body)
	}
	if err != nil {
		return body, err
	}
	return r.fromForm(body)
}

// ReadSigned is like ReadBody, for a request that has a signature instead of a token. verify gets the body as it was
// sent, and nothing is decompressed before it has returned nil. The client then counts as logged in.
// A form stays whole.
func (r *Request) ReadSigned(limit int, verify func(sent []byte) error) ([]byte, error) {
	in := incoming{Request: r, limit: limit, code: "body_too_large"}
	if r.http.Context().Request.Header.ContentLength() > limit {
		return nil, in.tooLarge()
	}
	body, err := in.receive()
	if err != nil {
		return nil, err
	}
	if err := verify(body); err != nil {
		return nil, err
	}
	if r.conn != nil && !r.conn.login.accept() {
		return nil, httperror.Overloaded("The connection was closed before its request was complete")
	}
	methods, err := r.compression()
	if err != nil {
		return nil, err
	}
	return in.unpackAll(methods, body)
}

// unpackAll undoes the compressions of a body that has been received.
func (in *incoming) unpackAll(methods []compression.Method, body []byte) (_ []byte, err error) {
	for _, method := range slices.Backward(methods) {
		if err != nil || len(body) == 0 {
			return nil, err
		}
		body, err = in.unpack(method)
	}
	return body, err
}

// BodyLimit returns the size of the largest body that the server accepts.
func (r *Request) BodyLimit() int { return r.server.limits.BodyBytes }

// maxCompressions limits how often a body may be compressed, and so the time to decompress it.
const maxCompressions = 3

// compression returns the methods by which the body is compressed, in the order in which they were applied.
func (r *Request) compression() (methods []compression.Method, err error) {
	if r.Header("Content-Encoding") == nil {
		return nil, nil
	}
	for name := range strings.SplitSeq(r.HeaderList("Content-Encoding"), ",") {
		switch name = strings.ToLower(strings.TrimSpace(name)); name {
		case "", "identity":
			continue
		case "x-gzip":
			name = "gzip"
		case "gzip", "deflate", "zstd":
		default:
			r.SetHeader("Accept-Encoding", "gzip, deflate, zstd")
			return nil, fault.New(fault.Unsupported, "unsupported_encoding",
				"Content-Encoding %q is not supported; use gzip, deflate or zstd", httperror.Clip(name))
		}
		if methods = append(methods, compression.Method(name)); len(methods) > maxCompressions {
			return nil, fault.New(fault.Unsupported, "unsupported_encoding", "The body is compressed more than %d times",
				maxCompressions)
		}
	}
	return methods, nil
}

// incoming is a body that is being read into Request.body.
type incoming struct {
	*Request
	limit int
	code  string // of the error for a body over the limit
	other int64  // bytes reserved for other buffers of the request
}

// receive reads the body as it was sent.
func (in *incoming) receive() ([]byte, error) {
	stream := in.http.Context().RequestBodyStream()
	if stream == nil {
		in.consumed = true
		return nil, nil
	}
	in.memory.Expect(int64(in.finalSize()))
	defer in.memory.Expect(0)
	in.body = in.server.buffers.Get()
	b := (*in.body)[:0]
	for {
		if len(b) == cap(b) {
			grown, err := in.grow(b)
			if err != nil {
				return nil, err
			}
			if cap(b) == freeBytes { // the next large body begins in it
				in.server.buffers.Put(new(b))
			}
			b = grown
			*in.body = b
		}
		n, err := in.memory.Read(stream, b[len(b):cap(b)])
		b = b[:len(b)+n]
		*in.body = b
		if len(b) > in.limit {
			return b[:in.limit], in.tooLarge()
		}
		if err == io.EOF {
			in.consumed = true
			return b, nil
		}
		if err != nil {
			return nil, in.bodyError(err)
		}
	}
}

// unpack replaces the body by its decompressed content.
func (in *incoming) unpack(method compression.Method) ([]byte, error) {
	packed := in.body
	in.body, in.other = in.server.buffers.Get(), in.memory.Held()
	defer func() {
		in.server.recycleBody(packed)
		in.memory.Give(in.other)
	}()
	result := &compression.Result{Workspace: in.server.workspace, MaxBytes: in.limit + 1}
	in.AtEnd(result.Release)
	b, err := in.decompress(method, *packed, result)
	if errors.Is(err, compression.ErrTooLong) { // the handler refuses the body, so it soon releases the result
		in.borrows = result.Borrowed()
		return b[:in.limit], in.tooLarge()
	}
	if err != nil {
		b = nil
	}
	b = result.Keep(b)
	*in.body = b
	if err != nil && fault.As(err) == nil {
		return nil, fault.New(fault.Invalid, "malformed_request",
			"The body is damaged, or not compressed as Content-Encoding says: %w", err)
	}
	return b, err
}

// errQueued means that a body has to wait for memory, or for a buffer of the workspace.
var errQueued = errors.New("the body has to wait for memory")

// decompress decompresses a body into a result.
func (in *incoming) decompress(method compression.Method, packed []byte, result *compression.Result) ([]byte, error) {
	size := 0
	grow := func(full []byte) ([]byte, error) {
		size = in.nextSize(full)
		if !result.Admit(size) || !in.memory.Take(in.missing(size)) {
			return nil, errQueued
		}
		if result.Borrowed() {
			return result.Grow(full, size), nil
		}
		return in.enlarge(full, size), nil
	}
	b, err := method.Unpack((*in.body)[:0], packed, in.limit, grow)
	// It waits without a decompressor and without what it has decompressed, and then begins again. Memory comes first,
	// because its holders may be waiting for the workspace.
	for errors.Is(err, errQueued) {
		result.Yield()
		in.memory.Set(in.other)
		if err := in.server.reserve(&in.memory, in.missing(size), thisRequest); err != nil {
			return nil, err
		}
		if result.Wait(in.Timeout(in.server.limits.MemoryTimeout), size) != nil {
			return nil, in.memory.Budget.Refuse(thisRequest)
		}
		b, err = method.Unpack(result.Grow(nil, size), packed, in.limit, grow)
	}
	return b, err
}

// grow replaces the full buffer of a body that is arriving. If it has to wait for memory, it waits for all of an
// announced length, so that the budget is not spread over many bodies of which none is complete.
func (in *incoming) grow(b []byte) ([]byte, error) {
	size := in.nextSize(b)
	if size > freeBytes {
		size = min(size, in.finalSize()+in.finalSize()/8) // with room for the next body, which may be a little longer
	}
	if in.memory.Take(in.missing(size)) {
		return in.enlarge(b, size), nil
	}
	if !in.Chunked() {
		size = in.finalSize()
	}
	if err := in.server.reserve(&in.memory, in.missing(size), thisRequest); err != nil {
		return nil, err
	}
	if in.conn != nil { // the wait does not count against the client
		_ = in.conn.SetReadDeadline(time.Now().Add(in.server.limits.ReadTimeout)) // the next read reports an error
	}
	return in.enlarge(b, size), nil
}

// enlarge copies b to a buffer of size bytes, which are reserved, or to a larger pooled one if memory is plentiful.
func (in *incoming) enlarge(b []byte, size int) []byte {
	if cap(b) <= freeBytes && size > freeBytes {
		if pooled := *in.server.bodies.Get(); cap(pooled) >= size {
			more := in.missing(cap(pooled))
			taken := in.memory.TakeSpare(more)
			if taken == more {
				return append(pooled, b...)
			}
			in.memory.Give(taken)
		}
	}
	return append(make([]byte, 0, size), b...)
}

// nextSize returns the size of the buffer that replaces a full one.
func (in *incoming) nextSize(full []byte) int {
	size := max(2*cap(full), firstBody)
	if cap(full) < freeBytes {
		size = min(size, freeBytes)
	}
	if size >= in.limit {
		return in.limit + 1
	}
	return size
}

// finalSize returns the size of a buffer in which receive notices that the body has ended, or is over the limit.
func (in *incoming) finalSize() int {
	if length := in.http.Context().Request.Header.ContentLength(); length >= 0 {
		return min(length, in.limit) + 1
	}
	return in.limit + 1
}

// missing returns how many more bytes have to be reserved for the current buffer to have size bytes.
func (in *incoming) missing(size int) int64 {
	if size <= freeBytes {
		return 0
	}
	return max(0, in.other+int64(size)-in.memory.Held())
}

// recycleBody returns the buffer of a body to the pool for its size.
func (s *Server) recycleBody(b *[]byte) {
	if cap(*b) > freeBytes {
		s.bodies.Put(b)
	} else {
		s.buffers.Put(b)
	}
}

func (in *incoming) tooLarge() error {
	return fault.New(fault.TooLarge, in.code, "The body is over the limit of %d bytes", in.limit).
		With("limit_bytes", in.limit)
}

func (in *incoming) bodyError(err error) error {
	if errors.Is(err, gate.ErrSlowClient) {
		return in.memory.Budget.Refuse("a body that arrives this slowly")
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return fault.New(fault.Invalid, httperror.CodeRequestTimeout, "The body did not arrive in time")
	}
	return fault.New(fault.Invalid, "malformed_request", "The body is truncated, or not encoded as its headers say")
}

// ReadText reads a JSON body that is written by hand, such as a schema, in any Unicode encoding. It returns it as UTF-8
// as it was written, and without comments. If the body cannot be decoded, the error is Invalid "invalid_json" with the
// members line and column.
func (r *Request) ReadText(limit int) (written, plain []byte, err error) {
	body, err := r.ReadBody(min(limit, r.server.limits.BodyBytes), "body_too_large")
	if err != nil {
		return nil, nil, err
	}
	return DecodeText(body)
}

// DecodeText is ReadText for a body that has been read.
func DecodeText(body []byte) (written, plain []byte, err error) {
	written, err = usertext.Decode(body)
	if err != nil {
		line, column := 1, 1
		if encoding, ok := errors.AsType[*usertext.EncodingError](err); ok {
			line, column = encoding.Line, encoding.Column
		}
		return nil, nil, fault.New(fault.Invalid, "invalid_json", "The body cannot be read: %w", err).
			With("pointer", "").With("line", line).With("column", column)
	}
	plain = usertext.PlainJSON(written)
	if at := len(bytes.TrimRight(plain, " ")); bytes.HasPrefix(bytes.TrimSpace(written[at:]), []byte("//")) &&
		!bytes.ContainsRune(written, '\n') && !json.Valid(plain) {
		return nil, nil, fault.New(fault.Invalid, "invalid_json", "The body is a single line, so a // comment hides the "+
			"rest of it: curl -d removes line breaks; send the file with --data-binary").
			With("pointer", "").With("line", 1).With("column", at+1)
	}
	return written, plain, nil
}

// ReadObject reads a JSON body strictly: an object with no other members than the known ones and with all that are
// required. An error has the pointer of the first problem.
func (r *Request) ReadObject(known Members) (*Object, error) {
	_, body, err := r.ReadText(JSONBytes)
	if err != nil {
		return nil, err
	}
	return parseObject(body, known)
}
