package api

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"

	"leat/internal/testenv"
)

const readyRequest = "GET /ready HTTP/1.1\r\nHost: localhost\r\n"

// exchange sends bytes on a connection, and returns the response without its body.
func exchange(t *testing.T, c net.Conn, sent string) *http.Response {
	t.Helper()
	_, _ = io.WriteString(c, sent)
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response
}

func TestLoginTimeout(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.LoginTimeout = testenv.LoginTimeout })
	if err := s.server.SetTokens(tokens(t, "root")); err != nil {
		t.Fatal(err)
	}
	idle, slow := testenv.Dial(t, s.address), testenv.Dial(t, s.address)
	exchange(t, idle, readyRequest+"authorization: Bearer root\r\n\r\n")
	_, _ = io.WriteString(slow, "POST /broker/topics/t/produce HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bea")
	if !exchange(t, testenv.Dial(t, s.address), readyRequest+"\r\n").Close {
		t.Error("an anonymous client is not told that its connection closes")
	}
	_, _ = io.WriteString(slow, "rer root\r\nContent-Length: 2\r\n\r\nx")
	testenv.AwaitDisconnects(t, s.address, map[string]testenv.Stall{
		"silent":        {},
		"endless head":  {First: readyRequest + "Accept: ", Again: "x"},
		"endless body":  {First: "POST /queries HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4000\r\n\r\n", Again: " "},
		"health checks": {Again: readyRequest + "\r\n"},
		"wrong token":   {First: readyRequest + "Authorization: Bearer guess\r\n\r\n"},
	})
	for c, rest := range map[net.Conn]string{idle: readyRequest + "\r\n", slow: "y"} {
		if a := exchange(t, c, rest); a.StatusCode != http.StatusOK || a.Close {
			t.Errorf("a client that has logged in gets %+v", a)
		}
	}
}

func TestLoginTimeoutOfHandshakes(t *testing.T) {
	t.Parallel()
	s, _ := serveSecured(t, func(c *Config) { c.Limits.LoginTimeout = testenv.LoginTimeout })
	testenv.AwaitDisconnects(t, s.address, map[string]testenv.Stall{
		"silent":        {},
		"endless hello": {First: "\x16\x03\x01\x10\x00", Again: "\x01"},
	})
}

// TestAnonymousConnections fills all slots many times over with connections that never log in.
func TestAnonymousConnections(t *testing.T) {
	t.Parallel()
	const limit = 8
	s := serve(t, func(c *Config) { c.Tokens, c.Limits.Connections = tokens(t, "root"), limit })
	known := testenv.Dial(t, s.address)
	exchange(t, known, readyRequest+"Authorization: Bearer root\r\n\r\n")
	oldest := testenv.Dial(t, s.address)
	for range 100 {
		testenv.Dial(t, s.address)
	}
	for _, c := range []net.Conn{testenv.Dial(t, s.address), known} {
		if a := exchange(t, c, readyRequest+"\r\n"); a.StatusCode != http.StatusOK {
			t.Errorf("/ready answers %d", a.StatusCode)
		}
	}
	if open := s.connections.Load(); open > limit {
		t.Errorf("%d connections are open", open)
	}
	got, _ := io.ReadAll(oldest)
	refused(t, "the oldest connection", string(got), 503, "overloaded")
}
