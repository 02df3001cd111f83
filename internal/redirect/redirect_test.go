package redirect

import (
	"net/http"
	"net/url"
	"testing"
)

func TestFollow(t *testing.T) {
	t.Parallel()
	request := func(address string) *http.Request {
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		return &http.Request{URL: u, Header: http.Header{
			"Accept": {"*/*"}, "Authorization": {"secret"}, "X-Api-Key": {"secret"}, "Referer": {"secret"},
		}}
	}
	const refused, public, all = 0, 1, 3 // the number of headers that are sent
	for _, c := range []struct {
		from, to string
		want     int
	}{
		{"https://a.example/x", "https://A.example/y", all}, {"http://a.example:80", "https://a.example:8443", all},
		{"https://a.example", "https://b.example", public}, {"https://a.example", "https://login.a.example", public},
		{"http://a.example:1", "http://a.example:2", public}, {"http://a.example", "https://b.example", public},
		{"https://a.example", "http://a.example", refused},
	} {
		next := request(c.to)
		err := Follow("Accept")(next, []*http.Request{request(c.from)})
		if (err != nil) != (c.want == refused) || err == nil && (len(next.Header) != c.want || next.Header["Accept"] == nil) {
			t.Errorf("from %s to %s: %v, %v", c.from, c.to, next.Header, err)
		}
	}
}
