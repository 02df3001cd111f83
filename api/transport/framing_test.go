package transport

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"

	"leat/api/access"
)

// exchange sends a raw request, and returns the response with the result of reading its body.
func exchange(t *testing.T, address, request string) (_ *http.Response, body string, _ error) {
	t.Helper()
	client, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, _ = io.WriteString(client, request) // after an error, there is no response
	response, err := http.ReadResponse(bufio.NewReader(client), nil)
	if err != nil {
		return nil, "", err
	}
	read, err := io.ReadAll(response.Body)
	return response, string(read), err
}

func TestInvalidFramingIsRefused(t *testing.T) {
	t.Parallel()
	_, address := serveRoute(t, http.MethodPost, func(r *Request) error {
		body, err := r.ReadBody(100, "body_too_large")
		if err != nil {
			return err
		}
		return r.SendJSON(append(r.Out(), body...))
	})
	const host, chunks = "Host: localhost\r\n", "Transfer-Encoding: chunked\r\n\r\n"
	const valid = "2;a=b\r\n{}\r\n0\r\n\r\n"
	for name, rest := range map[string]string{
		"valid":                       host + chunks + valid,
		"a line feed in an extension": host + chunks + "2;a\nxx\r\n{}\r\n0\r\n\r\n",
		"letters after the size":      host + chunks + "2zz\r\n{}\r\n0\r\n\r\n",
		"a size with 0x":              host + chunks + "0x2\r\n\r\n",
		"a negative size":             host + chunks + "-2\r\n{}\r\n0\r\n\r\n",
		"a size beyond 64 bits":       host + chunks + "10000000000000002\r\n{}\r\n0\r\n\r\n",
		"a line feed after the size":  host + chunks + "2\n{}\r\n[]\r\n0\r\n\r\n",
		"a chunk that is too long":    host + chunks + "2\r\n{}x\r\n0\r\n\r\n",
		"garbage after a valid chunk": host + chunks + "2\r\n{}\r\nzz\r\n\r\n",
		"chunks and a length":         host + "Content-Length: 2\r\n" + chunks + valid,
		"two lengths":                 host + "Content-Length: 2\r\nContent-Length: 2\r\n\r\n{}",
		"another encoding":            host + "Transfer-Encoding: identity\r\n\r\n",
		"no host":                     "X: timeout\r\n" + chunks + valid,
		"two hosts":                   host + host + chunks + valid,
		"a carriage return":           host + "X: a\rb\r\n" + chunks + valid,
		"a null byte":                 host + "X: a\x00b\r\n" + chunks + valid,
		"a folded header":             host + "X: a\r\n b\r\n" + chunks + valid,
	} {
		want := http.StatusBadRequest
		if name == "valid" {
			want = http.StatusOK
		}
		response, body, err := exchange(t, address, "POST / HTTP/1.1\r\n"+rest)
		if err != nil || response.StatusCode != want || !response.Close && want != http.StatusOK {
			t.Errorf("%s: %+v, %s, %v", name, response, body, err)
		}
	}
}

// TestResponsesOfUnknownLength: HTTP/1.0 gets no chunks, and no version takes a failed download for a complete one.
func TestResponsesOfUnknownLength(t *testing.T) {
	t.Parallel()
	allow := func(access.Grants) error { return nil }
	downloading := func(failure error) Handler {
		return func(r *Request) error {
			r.SetTrailer("Leat-Warnings", func() string { return "[]" })
			r.Download(access.Public, allow, func(w io.Writer) error {
				_, err := io.WriteString(w, "1\n2\n")
				return errors.Join(err, failure)
			})
			return nil
		}
	}
	for name, handler := range map[string]Handler{
		"download": downloading(nil), "failed download": downloading(errors.New("the disk is damaged")),
		"stream": func(r *Request) error {
			return r.Stream(access.Public, allow, func(s *Stream) {
				s.Item(0, func(dst []byte) []byte { return append(dst, '1') })
				s.Flush()
				s.Last("end", []byte("2"))
			})
		},
	} {
		_, address := serveRoute(t, http.MethodGet, handler)
		for _, version := range []string{"1.0", "1.0\r\nConnection: keep-alive", "1.1"} {
			response, body, err := exchange(t, address, "GET / HTTP/"+version+"\r\nHost: localhost\r\n\r\n")
			switch {
			case name == "failed download":
				if err == nil {
					t.Errorf("HTTP/%q: the failed download looks complete", version)
				}
			case err != nil || body != "1\n2\n" || (len(response.TransferEncoding) > 0) != (version == "1.1"):
				t.Errorf("HTTP/%q, %s: %+v, %q, %v", version, name, response, body, err)
			}
		}
	}
}
