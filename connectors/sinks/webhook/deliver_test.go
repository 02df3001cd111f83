package webhook

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/queries/sink"
)

// TestStandardSignature checks a signature with the example of the specification Standard Webhooks.
func TestStandardSignature(t *testing.T) {
	t.Parallel()
	d := delivery{key: "msg.p5jXN8AQM9LWM0D4loKWxJek", at: time.Unix(1614265330, 0), body: []byte(`{"test": 2432232314}`)}
	header := http.Header{}
	d.sign(header, "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	for name, want := range map[string]string{
		"Webhook-Id": "msg_p5jXN8AQM9LWM0D4loKWxJek", "Webhook-Timestamp": "1614265330",
		"Webhook-Signature": "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
	} {
		if got := header.Get(name); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	before := header.Get("Webhook-Signature")
	d.sign(header, "not in base64")
	if header.Get("Webhook-Signature") == before {
		t.Error("another secret gives the same signature")
	}
}

func TestSigningKeys(t *testing.T) {
	t.Parallel()
	for secret, want := range map[string]string{
		"whsec_YWI=": "ab", "whsec_YWI": "ab", "whsec_YQ==\n": "a", "plain": "plain", "whsec_a!": "", "whsk_YWI=": "",
	} {
		r, err := ParseReceivers("hooks.example", "KEY", func(string) string { return secret })
		if err != nil {
			t.Fatal(err)
		}
		err = r.check(&options{URL: "https://hooks.example", SecretEnv: "KEY"}, func() bool { return false })
		if key, _ := signingKey(secret); (err != nil) != (want == "") || err == nil && key != want {
			t.Errorf("%q gives %q, %v", secret, key, err)
		}
	}
}

func TestRetryAfter(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for text, want := range map[string]time.Duration{
		"": 0, "4": 4 * time.Second, "-1": 0, "soon": 0, "99999999999999999999": 0, "9999999999": maxWait,
		"Fri, 02 Jan 2026 03:05:05 GMT": time.Minute, "Fri, 02 Jan 2026 03:04:00 GMT": 0, "Sat, 02 Jan 2027 03:04:05 GMT": maxWait,
	} {
		if got := retryAfter(text, now); got != want {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

// TestSecretsOfOldQueries: a query from before variables had to be listed keeps its secret, unless that is a setting.
func TestSecretsOfOldQueries(t *testing.T) {
	t.Parallel()
	var signed []string
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		signed = append(signed, r.Header.Get("Leat-Signature"))
	}))
	defer server.Close()
	for _, c := range []struct {
		list, name string
		ok         bool
	}{{"", "OLD", true}, {"", "LEAT_TOKENS", false}, {"", "RF_BEARER_TOKENS", false}, {"OTHER, LEAT_HOOK", "LEAT_HOOK", true}} {
		r, err := ParseReceivers(server.Listener.Addr().String(), c.list, func(string) string { return testSecret })
		if err != nil {
			t.Fatal(err)
		}
		w := &options{URL: server.URL, SecretEnv: c.name}
		if err := r.check(w, func() bool { return true }); (err == nil) != c.ok {
			t.Errorf("%s is checked: %v", c.name, err)
		}
		signed = nil
		_, err = r.post(t.Context(), w, delivery{}, &sink.Patience{})
		if (err == nil) != c.ok || len(signed) > 0 != c.ok || err != nil && !strings.Contains(err.Error(), c.name) {
			t.Errorf("%s: %v, signed %q", c.name, err, signed)
		}
	}
}

// TestWebhookThroughProxy: the proxy of the environment gets requests for receivers that may be reached, and no others.
func TestWebhookThroughProxy(t *testing.T) {
	t.Parallel()
	var asked []string
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		asked = append(asked, r.RequestURI+" "+string(body))
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "http://other.example/", http.StatusTemporaryRedirect)
		}
	}))
	defer proxy.Close()
	address, err := url.Parse(proxy.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ list, url, addresses, message string }{
		{"hooks.example", "http://hooks.example/x", "93.184.216.34", ""},
		{"hooks.example", "http://hooks.example/x", "", ""}, // only the proxy can resolve it
		{"hooks.example", "http://hooks.example/x", "93.184.216.34 169.254.169.254", "169.254.169.254"},
		{"hooks.example,10.0.0.0/8", "http://hooks.example/x", "10.1.2.3", ""},
		{"", "http://hooks.example/x", "93.184.216.34", "hooks.example:80"},
		{"hooks.example", "http://hooks.example/moved", "93.184.216.34", "other.example:80"},
		{"hooks.example", proxy.URL, "127.0.0.1", address.Host},
	} {
		r := receivers(t, c.list)
		r.client.Transport = newRoute(r, http.ProxyURL(address))
		r.resolve = func(context.Context, string, string) (all []netip.Addr, err error) {
			for _, a := range strings.Fields(c.addresses) {
				all = append(all, netip.MustParseAddr(a))
			}
			if len(all) == 0 {
				return nil, errors.New("no such host")
			}
			return all, nil
		}
		asked = nil
		_, err := r.post(t.Context(), &options{URL: c.url}, delivery{body: []byte("[1]")}, &sink.Patience{})
		if c.message == "" && (err != nil || len(asked) != 1 || asked[0] != c.url+" [1]") ||
			c.message != "" && (!fault.Retryable(err) || !strings.Contains(err.Error(), c.message)) ||
			c.message != "" && len(asked) > strings.Count(c.url, "/moved") {
			t.Errorf("%q to %s at %q: %v, the proxy was asked for %q", c.list, c.url, c.addresses, err, asked)
		}
	}
}
