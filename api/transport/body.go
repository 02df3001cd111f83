package transport

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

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
// arrived, never with the announced length. The bytes are valid until the handler returns.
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
	for _, method := range slices.Backward(methods) {
		if err != nil || len(body) == 0 {
			return nil, err
		}
		body, err = in.unpack(method)
	}
	if err != nil {
		return body, err
	}
	return r.fromForm(body)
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
				"Content-Encoding %q is not supported; gzip, deflate and zstd are", httperror.Clip(name))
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
	in.body = in.server.buffers.Get()
	b := (*in.body)[:0]
	for {
		if len(b) == cap(b) {
			var err error
			if b, err = in.grow(b); err != nil {
				return nil, err
			}
		}
		n, err := stream.Read(b[len(b):cap(b)])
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
			return nil, bodyError(err)
		}
	}
}

// unpack replaces the body by its decompressed content.
func (in *incoming) unpack(method compression.Method) ([]byte, error) {
	packed := in.body
	in.body, in.other = in.server.buffers.Get(), in.reserved
	defer func() {
		in.server.buffers.Put(packed)
		in.server.gate.Requests.Give(in.other)
		in.reserved -= in.other
	}()
	result := &compression.Result{Workspace: in.server.workspace, MaxBytes: in.limit + 1}
	in.AtEnd(result.Release)
	b, err := in.decompress(method, *packed, result)
	if errors.Is(err, compression.ErrTooLong) { // the handler refuses the body, so it soon releases the result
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

// errQueued means that a body has to wait for a buffer of the workspace.
var errQueued = errors.New("the workspace is in use")

// decompress decompresses a body into a result.
func (in *incoming) decompress(method compression.Method, packed []byte, result *compression.Result) ([]byte, error) {
	size := 0
	grow := func(full []byte) ([]byte, error) {
		if size = in.nextSize(full); !result.Admit(size) {
			return nil, errQueued
		}
		if err := in.reserveBuffer(size); err != nil {
			return nil, err
		}
		return result.Grow(full, size), nil
	}
	b, err := method.Unpack((*in.body)[:0], packed, in.limit, grow)
	if !errors.Is(err, errQueued) {
		return b, err
	}
	// It waits without a decompressor and without what it has decompressed, and then begins again.
	in.server.gate.Requests.Give(in.reserved - in.other)
	in.reserved, *in.body = in.other, nil
	if result.Wait(in.Timeout(in.server.limits.ReadTimeout), size) != nil {
		return nil, httperror.Overloaded("Too many large bodies are being decompressed")
	}
	return method.Unpack(nil, packed, in.limit, grow)
}

// grow doubles a full buffer, within the limit and the budget of all bodies.
func (in *incoming) grow(b []byte) ([]byte, error) {
	size := in.nextSize(b)
	if err := in.reserveBuffer(size); err != nil {
		return nil, err
	}
	grown := make([]byte, len(b), size)
	copy(grown, b)
	return grown, nil
}

// nextSize returns the size of the buffer that replaces a full one.
func (in *incoming) nextSize(full []byte) int { return min(max(2*cap(full), firstBody), in.limit+1) }

// reserveBuffer raises the reservation for the current buffer to size.
func (in *incoming) reserveBuffer(size int) error {
	return in.Reserve(int64(size) - (in.reserved - in.other))
}

func (in *incoming) tooLarge() error {
	return fault.New(fault.TooLarge, in.code, "The body is over the limit of %d bytes", in.limit).
		With("limit_bytes", in.limit)
}

// Reserve reserves memory in the budget of bodies until the handler returns. Small amounts do not count.
func (r *Request) Reserve(bytes int64) error {
	if bytes <= freeBytes {
		return nil
	}
	if !r.server.gate.Requests.Take(bytes) {
		return httperror.Overloaded("The memory for request bodies is used up")
	}
	r.reserved += bytes
	return nil
}

func bodyError(err error) error {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return fault.New(fault.Invalid, httperror.CodeRequestTimeout, "The body did not arrive in time")
	}
	return fault.New(fault.Invalid, "malformed_request", "The body ends early, or is not encoded as its headers say")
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
		return nil, nil, fault.New(fault.Invalid, "invalid_json", "A // comment ends with its line, and the body has only one: "+
			"curl -d removes line breaks, --data-binary keeps them").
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
