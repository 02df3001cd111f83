package webhook

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"
)

// The HTTP proxy that the environment names is chosen by the operator, so it may have any address. The guard applies to
// the receivers behind it: each request is checked before it goes to the proxy.

// resolveTimeout limits how long the address of a receiver behind a proxy is looked up. Where a proxy is needed, there
// may be no DNS for its receivers.
const resolveTimeout = time.Second

// route sends a request directly, or through a proxy.
type route struct {
	receivers       *Receivers
	proxy           func(*http.Request) (*url.URL, error)
	direct, proxied http.Transport
}

func newRoute(r *Receivers, proxy func(*http.Request) (*url.URL, error)) *route {
	t := &route{receivers: r, proxy: proxy}
	t.direct.DialContext = r.connect
	t.proxied.Proxy = proxy
	t.proxied.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		return r.dial(ctx, network, address)
	}
	for _, one := range []*http.Transport{&t.direct, &t.proxied} {
		one.TLSHandshakeTimeout, one.IdleConnTimeout = connectTimeout, time.Minute
	}
	return t
}

// RoundTrip implements http.RoundTripper.
func (t *route) RoundTrip(request *http.Request) (*http.Response, error) {
	proxy, err := t.proxy(request)
	if err == nil && proxy == nil {
		return t.direct.RoundTrip(request)
	}
	if err == nil {
		err = t.receivers.checkBehindProxy(request.Context(), request.URL)
	}
	if err != nil {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, err
	}
	return t.proxied.RoundTrip(request)
}

// checkBehindProxy returns an error if a proxy may not be asked to connect to a receiver. All its addresses have to be
// allowed, as the proxy may choose any. If this node cannot resolve the name, only the proxy can check them.
func (r *Receivers) checkBehindProxy(ctx context.Context, to *url.URL) error {
	host, port := to.Hostname(), portOf(to)
	if !r.named(host, port) {
		return errNotNamed(host, port)
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	addresses, err := r.resolve(ctx, "ip", host)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	for _, a := range addresses {
		if err := r.checkAddress(host, port, a.Unmap()); err != nil {
			return fmt.Errorf("through a proxy: %w", err)
		}
	}
	return nil
}

// portOf returns the port of a URL, also if it is the default one.
func portOf(u *url.URL) string {
	if port := u.Port(); port != "" {
		return port
	}
	return map[string]string{"http": "80", "https": "443"}[u.Scheme]
}
