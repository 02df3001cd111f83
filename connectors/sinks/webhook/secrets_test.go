package webhook

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"leat/queries/sink"
)

// TestVariables: a value goes only to the host for which the node lists it, and no response brings it back.
func TestVariables(t *testing.T) {
	t.Parallel()
	requests := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := r.Header.Get("Authorization")
		requests <- r.RequestURI + " " + key
		http.Error(w, fmt.Sprintf("cannot POST %s with %s", r.URL.Path, strings.TrimPrefix(key, "Bearer ")), http.StatusBadRequest)
	}))
	defer server.Close()
	host := server.Listener.Addr().String()
	values := map[string]string{
		"URL": server.URL + "/s3cret", "AWAY": "http://127.0.0.1:1/s3cret", "KEY": "Bearer s3cret-key\n", "SIGN": "s3cret",
		"OTHER": "s3cret", "TLS": "s3cret", "UNLISTED": server.URL + "/s3cret",
	}
	r, err := ParseReceivers(host, "URL,AWAY,SIGN,OTHER@127.0.0.1:1,TLS@127.0.0.1,KEY@"+host+",UNSET@"+host,
		func(name string) string { return values[name] })
	if err != nil {
		t.Fatal(err)
	}
	with := func(url, header string) *options {
		return &options{URL: server.URL, URLEnv: url, HeadersEnv: map[string]string{"Authorization": header}}
	}
	for w, want := range map[*options]string{
		with("AWAY", "KEY"): "is not a URL at", with("SIGN", "KEY"): "is not a URL at",
		with("UNLISTED", "KEY"): "add UNLISTED to --webhook-env", with("", "UNSET"): "is not set",
		with("", "SIGN"): "add SIGN@" + host, with("", "OTHER"): "add OTHER@" + host, with("", "TLS"): "add TLS@" + host,
	} {
		_, unsent := r.post(t.Context(), w, delivery{}, &sink.Patience{})
		for _, err := range []error{r.check(w, nil), unsent} {
			if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "s3cret") {
				t.Errorf("%+v: %v", w, err)
			}
		}
	}
	refusal, err := r.post(t.Context(), with("URL", "KEY"), delivery{}, &sink.Patience{})
	if err != nil || !strings.HasSuffix(refusal, "cannot POST ******** with ********") {
		t.Fatalf("%q, %v", refusal, err)
	}
	if got := <-requests; got != "/s3cret Bearer s3cret-key" {
		t.Errorf("the receiver got %q", got)
	}
	for _, list := range []string{"$s3cret", "${s3cret}", "A=s3cret", "s3cret@", "s3cret@*"} {
		if _, err := ParseReceivers(host, list, nil); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v", list, err)
		}
	}
}
