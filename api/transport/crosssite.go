package transport

import (
	"bytes"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"leat/api/access"
)

// A server without tokens trusts every client on its machine, and a browser is one of them. So the server has to
// recognize the requests that a page of another origin makes the browser send. Most have the header Origin. Images,
// scripts, frames and links do not, but they have the headers Sec-Fetch-*, which a page can neither set nor remove.

// isFromOtherPage reports whether a server without tokens has to refuse the request. Of another page's requests, only
// links to routes without effects are allowed. The configured origins count as the server's own.
func (r *Request) isFromOtherPage(route *Route) bool {
	origin := r.Header("Origin")
	if !r.server.sameOrigin(r.Header("Host"), origin) {
		return true
	}
	if len(origin) > 0 {
		return false
	}
	hasEffects := route.HasEffects || route.Method != http.MethodGet
	switch string(r.Header("Sec-Fetch-Site")) {
	case "":
		return route.HasEffects && r.isUnlabelledPage()
	case "same-origin":
		return false
	case "none": // the user has entered the address, or the browser prefetches it for some page
		return hasEffects && len(r.Header("Sec-Purpose")) > 0
	}
	isLink := string(r.Header("Sec-Fetch-Mode")) == "navigate"
	return (hasEffects || !isLink) && !r.server.isConfigured(r.referrer())
}

// isUnlabelledPage reports whether a request without Sec-Fetch-Site still seems to come from another page. Old
// browsers never send that header, and current ones omit it for a loopback address in the form [::ffff:127.0.0.1].
func (r *Request) isUnlabelledPage() bool {
	referrer := r.referrer()
	switch {
	case r.server.isConfigured(referrer):
		return false
	case referrer != nil && !access.Loopback(referrer.Host): // Go's client sends a Referer when a node redirects it
		return true
	case !bytes.HasPrefix(r.Header("User-Agent"), []byte("Mozilla/")):
		return false
	case referrer != nil:
		return referrer.Host != string(r.Header("Host"))
	}
	host, _, _ := net.SplitHostPort(string(r.Header("Host")))
	address, _ := netip.ParseAddr(host) // a name gives the zero address
	return address.Is4In6()
}

// referrer returns the address in the header Referer, or nil.
func (r *Request) referrer() *url.URL {
	header := r.Header("Referer")
	if len(header) == 0 {
		return nil
	}
	page, _ := url.Parse(string(header)) // browsers send only valid addresses
	return page
}

// isConfigured reports whether a page, which may be nil, has one of the configured origins.
func (s *Server) isConfigured(page *url.URL) bool {
	return page != nil && slices.Contains(s.config.Origins, page.Scheme+"://"+page.Host)
}

// sameOrigin is like access.SameOrigin, with a cache of the last accepted host. The configured origins count as the
// server's own.
func (s *Server) sameOrigin(host, origin []byte) bool {
	if slices.Contains(s.config.Origins, string(origin)) {
		origin = nil
	}
	if known := s.ownHost.Load(); known != nil && len(origin) == 0 && string(host) == *known {
		return true
	}
	name := string(host)
	if !access.SameOrigin(name, string(origin)) {
		return false
	}
	s.ownHost.Store(&name)
	return true
}
