package webhook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/queries/sink"
)

const testSecret = "s3cret"

func receivers(t *testing.T, list string) *Receivers {
	t.Helper()
	r, err := ParseReceivers(list, "HOOK,NONE", func(name string) string { return map[string]string{"HOOK": testSecret}[name] })
	if err != nil {
		t.Fatal(err)
	}
	r.client.Transport = newRoute(r, http.ProxyURL(nil)) // whatever the environment has
	return r
}

// TestReceiversAreGuarded: which addresses a connection is tried to. Nothing is resolved or dialled.
func TestReceiversAreGuarded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ list, host, addresses, dialled string }{
		{"", "hooks.example:443", "93.184.216.34", ""},
		{"hooks.example", "hooks.example:443", "93.184.216.34", "93.184.216.34:443"},
		{" HOOKS.example. ", "Hooks.Example:80", "2606:2800:220:1::1", "[2606:2800:220:1::1]:80"},
		{"hooks.example:443", "hooks.example:80", "93.184.216.34", ""},
		{"hooks.example", "sub.hooks.example:443", "93.184.216.34", ""},
		{"hooks.example", "hooks.example:443", "127.0.0.1 10.1.2.3 93.184.216.34", "93.184.216.34:443"},
		{"hooks.example", "hooks.example:80", "169.254.169.254", ""},
		{"hooks.example", "hooks.example:80", "::ffff:169.254.169.254", ""},
		{"hooks.example", "hooks.example:80", "::ffff:127.0.0.1 ::1 fd00:ec2::254 fe80::1 64:ff9b::a9fe:a9fe 2002:7f00:1::", ""},
		{"hooks.example", "hooks.example:80", "100.100.100.200 168.63.129.16 192.0.0.192 0.0.0.0 224.0.0.1 192.168.0.1 172.16.0.1", ""},
		{"hooks.example,10.0.0.0/8", "hooks.example:80", "192.168.0.1 10.1.2.3", "10.1.2.3:80"},
		{"hooks.example,10.1.2.3:81", "hooks.example:80", "10.1.2.3", ""},
		{"10.0.0.0/8", "hooks.example:80", "10.1.2.3", ""},
		{"127.0.0.1:8080", "127.0.0.1:8080", "127.0.0.1", "127.0.0.1:8080"},
		{"127.0.0.1:8080", "127.0.0.1:8081", "127.0.0.1", ""},
		{"[::1]:8080", "[::1]:8080", "::1", "[::1]:8080"},
		{"localhost:8080", "localhost:8080", "::1", "[::1]:8080"},
		{"localhost:8080", "localhost:8080", "10.1.2.3", ""},
	} {
		r, dialled := receivers(t, c.list), ""
		r.resolve = func(context.Context, string, string) (all []netip.Addr, err error) {
			for _, a := range strings.Fields(c.addresses) {
				all = append(all, netip.MustParseAddr(a))
			}
			return all, nil
		}
		r.dial = func(_ context.Context, _, address string) (net.Conn, error) {
			dialled += address
			return nil, errors.New("not in a test")
		}
		refusal, err := r.post(t.Context(), &options{URL: "http://" + c.host + "/secret", Batch: 1}, delivery{key: "k"}, &sink.Patience{})
		if dialled != c.dialled || refusal != "" || !fault.Retryable(err) || strings.Contains(err.Error(), "/secret") {
			t.Errorf("%q to %s at %s: dialled %q, want %q; %v", c.list, c.host, c.addresses, dialled, c.dialled, err)
		}
	}
	for _, list := range []string{"https://x", "x:y", "x:0", "*.example", "a b", "10.0.0.0/8:80"} {
		if _, err := ParseReceivers(list, "", nil); err == nil {
			t.Errorf("the list %q is accepted", list)
		}
	}
}

// TestWebhookRedirects: a redirect leads only to hosts on the list, keeps the rows, and takes no headers of the query
// to another host, however many redirects follow. A receiver that does not answer is given up.
func TestWebhookRedirects(t *testing.T) {
	t.Parallel()
	var reached []string
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		reached = append(reached, fmt.Sprintf("%s %s %q %q %q", r.Method, body, r.Header["X-Password"], r.Header["Referer"],
			r.Header["Idempotency-Key"]))
		if r.URL.Path == "/" {
			http.Redirect(w, r, "/again", http.StatusTemporaryRedirect)
		}
	}))
	defer other.Close()
	first := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/stall":
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		case "/found":
			http.Redirect(w, r, other.URL, http.StatusFound)
		default:
			http.Redirect(w, r, other.URL, http.StatusPermanentRedirect)
		}
	}))
	defer first.Close()
	own, both := first.Listener.Addr().String(), first.Listener.Addr().String()+","+other.Listener.Addr().String()
	for _, c := range []struct{ path, list, message string }{
		{"/moved", own, "--webhook-allow"},
		{"/found", both, "307"},
		{"/moved", both, ""},
		{"/stall", own, "deadline"},
	} {
		r := receivers(t, c.list)
		if c.path == "/stall" {
			r.timeout = 100 * time.Millisecond
		}
		_, err := r.post(t.Context(), &options{
			URL: first.URL + c.path, Headers: map[string]string{"X-Password": "p"},
		}, delivery{key: "k", body: []byte("[1]")}, &sink.Patience{})
		if c.message == "" && err != nil || c.message != "" && (err == nil || !strings.Contains(err.Error(), c.message)) {
			t.Errorf("%s with %s: %v, want %q", c.path, c.list, err, c.message)
		}
	}
	if want := `POST [1] [] [] ["k"]`; len(reached) != 2 || reached[0] != want || reached[1] != want {
		t.Errorf("the other host got %q, want %q", reached, want)
	}
}
