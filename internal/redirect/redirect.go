// Package redirect has the values of http.Client.CheckRedirect for all clients of a node. By default, package http
// sends custom headers to any host, and Authorization to other ports and to subdomains.
package redirect

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const maxRedirects = 5

// Never makes a client return the redirect as its response. It is for requests whose body may be secret.
func Never(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// Follow follows redirects, except from https to http. Another host than the first gets only the public headers, whose
// names have to be canonical. No host gets Referer, because a URL may be secret.
func Follow(public ...string) func(next *http.Request, via []*http.Request) error {
	return func(next *http.Request, via []*http.Request) error {
		switch {
		case len(via) > maxRedirects:
			return fmt.Errorf("it redirects more than %d times", maxRedirects)
		case via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https":
			return errors.New("it redirects from https to " + next.URL.Scheme)
		}
		next.Header.Del("Referer")
		if !sameHost(via[0].URL, next.URL) { // each redirect begins with all headers of the first request
			maps.DeleteFunc(next.Header, func(name string, _ []string) bool { return !slices.Contains(public, name) })
		}
		return nil
	}
}

// sameHost reports whether a redirect stays at a server. Another port is another server, unless it adds TLS.
func sameHost(from, to *url.URL) bool {
	addsTLS := from.Scheme == "http" && to.Scheme == "https"
	return strings.EqualFold(from.Hostname(), to.Hostname()) && (from.Port() == to.Port() || addsTLS)
}
