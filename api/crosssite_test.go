package api

import (
	"net/http"
	"strings"
	"testing"
)

// TestPagesOfOtherSites sends the headers that browsers and other clients send when they have no Origin.
func TestPagesOfOtherSites(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Origins = []string{"https://app.example"} })
	fetch := func(site, mode string, more ...string) []string {
		return append(more, "Sec-Fetch-Site: "+site, "Sec-Fetch-Mode: "+mode)
	}
	const browser = "User-Agent: Mozilla/5.0"
	reading := []string{"/docs", "/openapi.json", "/broker/topics", "/broker/consume/t/g/0", "/queries"}
	changing := []string{
		"/broker/queue/t/g", "/broker/queue/t/g/", "/broker/consume/t/g?member=m", "/debug/pprof/heap", "/cluster/backup",
		"/connections/db/tables",
	}
	for _, c := range []struct {
		name           string
		headers        []string
		reads, changes bool
	}{
		{"image", fetch("cross-site", "no-cors"), false, false},
		{"image on another port", fetch("same-site", "no-cors"), false, false},
		{"link or frame", fetch("cross-site", "navigate"), true, false},
		{"link on another port", fetch("same-site", "navigate"), true, false},
		{"prefetch", fetch("none", "navigate", "Sec-Purpose: prefetch"), true, false},
		{"old browser", []string{"Referer: https://news.example/"}, true, false},
		{"old browser on another port", []string{browser, "Referer: http://localhost:3000/"}, true, false},
		{"address bar", fetch("none", "navigate"), true, true},
		{"console", fetch("same-origin", "cors"), true, true},
		{"console in an old browser", []string{browser, "Referer: http://" + s.address + "/"}, true, true},
		{"configured origin", fetch("cross-site", "cors", "Origin: https://app.example"), true, true},
		{"link on a configured origin", fetch("cross-site", "navigate", "Referer: https://app.example/jobs"), true, true},
		{"fetch in Node.js", []string{"Sec-Fetch-Mode: cors"}, true, true},
		{"PowerShell", []string{browser}, true, true},
		{"redirected Go client", []string{"Referer: http://127.0.0.1:1/broker/queue/t/g"}, true, true},
	} {
		for allowed, paths := range map[*bool][]string{&c.reads: reading, &c.changes: changing} {
			for _, path := range paths {
				if a := s.do("GET", path, http.NoBody, c.headers...); strings.Contains(a.body, `"error":"cross_origin"`) == *allowed {
					t.Errorf("%s: GET %s gives %d %.200s", c.name, path, a.status, a.body)
				}
			}
		}
		s.want(200, "", "GET", "/health", "", c.headers...)
		s.want(200, "", "GET", "/", "", append(c.headers, "Accept: text/html")...)
	}
	s.wantError(403, "cross_origin", "POST", "/broker/topics/t/produce", "x", fetch("cross-site", "navigate")...)
	mapped := "GET /broker/queue/t/g HTTP/1.1\r\nHost: [::ffff:7f00:1]:1109\r\n" + browser + "\r\nConnection: close\r\n\r\n"
	refused(t, "an address for which browsers omit Sec-Fetch-Site", s.raw(mapped), 403, "cross_origin")
}
