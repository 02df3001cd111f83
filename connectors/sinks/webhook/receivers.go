package webhook

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/internal/redirect"
)

// Receivers is the list of hosts to which webhooks may connect, with the HTTP client for them.
//
// The host of every request, also of one that follows a redirect, has to be on the list. Addresses
// that are not public ones are refused unless they are on the list themselves, so a name cannot be
// pointed at the local network. An address is checked whenever a connection to it is opened.
type Receivers struct {
	allowed   []receiver
	variables []variable
	getenv    func(name string) string
	client    http.Client
	timeout   time.Duration // for a request and its response, unless the sink has its own

	resolve func(ctx context.Context, network, host string) ([]netip.Addr, error)
	dial    func(ctx context.Context, network, address string) (net.Conn, error)
}

// receiver is an element of the list: a host name, or a network, with or without a port.
type receiver struct {
	name    string
	network netip.Prefix
	port    string // "" = all
}

// localhost in the list allows all loopback addresses.
const localhost = "localhost"

const (
	webhookTimeout = 30 * time.Second
	connectTimeout = 3 * time.Second
	maxAnswerBytes = 64 << 10 // maximum size of a response that is read so that its connection can be reused
)

// ParseReceivers reads the settings --webhook-allow and --webhook-env. list has HOST, HOST:PORT, ADDRESS, ADDRESS:PORT
// and NETWORK/BITS, and variables has NAME and NAME@HOST, separated by commas. getenv reads these variables.
func ParseReceivers(list, variables string, getenv func(name string) string) (*Receivers, error) {
	r := &Receivers{
		getenv: getenv, timeout: webhookTimeout,
		resolve: net.DefaultResolver.LookupNetIP, dial: (&net.Dialer{Timeout: connectTimeout}).DialContext,
	}
	r.client = http.Client{CheckRedirect: checkRedirect, Transport: newRoute(r, http.ProxyFromEnvironment)}
	for _, text := range strings.Split(list, ",") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		one, err := parseReceiver(text)
		if err != nil {
			return nil, fmt.Errorf("--webhook-allow: %w", err)
		}
		r.allowed = append(r.allowed, one)
	}
	if err := r.allowVariables(variables); err != nil {
		return nil, fmt.Errorf("--webhook-env: %w", err)
	}
	return r, nil
}

// SetDialer replaces the kernel's network. Call it before the first request. Addresses are still checked.
func (r *Receivers) SetDialer(dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	r.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		return dial(ctx, network, address)
	}
}

func parseReceiver(text string) (one receiver, err error) {
	if network, err := netip.ParsePrefix(text); err == nil {
		return receiver{network: network.Masked()}, nil
	}
	host := text
	if _, err := netip.ParseAddr(text); err != nil && strings.Contains(text, ":") {
		host, one.port, err = net.SplitHostPort(text)
		if port, bad := strconv.ParseUint(one.port, 10, 16); err != nil || bad != nil || port == 0 {
			return one, fmt.Errorf("%q is not HOST:PORT", text)
		}
	}
	if addr, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		addr = addr.Unmap()
		one.network = netip.PrefixFrom(addr, addr.BitLen())
		return one, nil
	}
	one.name = normalHost(host)
	if one.name == "" || strings.ContainsFunc(one.name, func(r rune) bool {
		return r != '-' && r != '.' && r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z')
	}) {
		return one, fmt.Errorf("%q is not a host, an address or a network, with or without a port", text)
	}
	return one, nil
}

func normalHost(host string) string { return strings.TrimSuffix(strings.ToLower(host), ".") }

// named reports whether a host, which may be an address, is on the list.
func (r *Receivers) named(host, port string) bool {
	return slices.ContainsFunc(r.allowed, func(one receiver) bool { return one.matches(host, port) })
}

func (one receiver) matches(host, port string) bool {
	host = normalHost(host)
	addr, err := netip.ParseAddr(host)
	return (one.port == "" || one.port == port) && (one.name == host || err == nil && one.network.Contains(addr.Unmap()))
}

var errInvalidURL = errors.New("the URL of the webhook is not valid")

// check returns an error if a new query may not have a webhook. It does not resolve the host, whose address may change.
// known reports whether a query has the same webhook already: it keeps its secret.
func (r *Receivers) check(w *options, known func() bool) error {
	u, err := url.Parse(w.URL)
	if err != nil {
		return errInvalidURL
	}
	if port := portOf(u); !r.named(u.Hostname(), port) {
		return errNotNamed(u.Hostname(), port)
	}
	if _, err := r.endpointOf(w); err != nil || w.SecretEnv == "" {
		return err
	}
	if !r.Lists(w.SecretEnv) && !known() {
		return fmt.Errorf(`"secret_env" may not use the environment variable %s of this node: add it to --webhook-env`,
			w.SecretEnv)
	}
	secret, err := r.secret(w.SecretEnv)
	if _, ok := signingKey(secret); err == nil && !ok && !known() {
		return fmt.Errorf(`the environment variable %s, which "secret_env" names, looks like a key of Standard Webhooks, `+
			`but is not "whsec_" followed by base64`, w.SecretEnv)
	}
	return err
}

// secret returns the key for signatures in an environment variable. Queries from before variables had to be listed keep
// theirs, except the settings of the node, which have its tokens.
func (r *Receivers) secret(name string) (string, error) {
	setting := strings.HasPrefix(name, "LEAT_") || strings.HasPrefix(name, "RF_")
	if setting && !r.Lists(name) {
		return "", fmt.Errorf("\"secret_env\" may not use the setting %s of this node", name)
	}
	secret := r.getenv(name)
	if secret == "" {
		return "", errNotSet("secret_env", name)
	}
	return secret, nil
}

func errNotNamed(host, port string) error {
	return fmt.Errorf("this node does not allow webhooks to %s: add it to --webhook-allow", net.JoinHostPort(host, port))
}

// connect dials an address of a host that may be reached.
func (r *Receivers) connect(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if !r.named(host, port) {
		return nil, errNotNamed(host, port)
	}
	addresses, err := r.resolve(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	err = fmt.Errorf("%s has no address", host)
	for _, a := range addresses {
		a = a.Unmap()
		if err = r.checkAddress(host, port, a); err != nil {
			continue
		}
		var conn net.Conn
		if conn, err = r.dial(ctx, network, net.JoinHostPort(a.String(), port)); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// checkAddress returns an error if an address of a host on the list may not be reached.
func (r *Receivers) checkAddress(host, port string, a netip.Addr) error {
	if public(a) || r.named(a.String(), port) || normalHost(host) == localhost && a.IsLoopback() {
		return nil
	}
	return fmt.Errorf("%s resolves to %s, which is not a public address: add that address to --webhook-allow too", host, a)
}

// notPublic has the networks within the global unicast addresses that are not on the internet: those
// of the special-purpose registries of IANA, and the metadata service of Azure.
const notPublic = "0.0.0.0/8 100.64.0.0/10 192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 198.18.0.0/15 198.51.100.0/24 " +
	"203.0.113.0/24 240.0.0.0/4 168.63.129.16/32 2001::/23 2001:db8::/32 2002::/16 3fff::/20"

// public reports whether an address is a public internet address.
func public(a netip.Addr) bool {
	if !a.IsGlobalUnicast() || a.IsPrivate() || a.Zone() != "" {
		return false
	}
	if a.Is6() && !netip.MustParsePrefix("2000::/3").Contains(a) {
		return false
	}
	return !slices.ContainsFunc(strings.Fields(notPublic), func(network string) bool {
		return netip.MustParsePrefix(network).Contains(a)
	})
}

// checkRedirect follows redirects that keep the rows. The address is checked as for any request. Only the first host
// gets the headers of the query, which may have a password.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if next.Method != http.MethodPost {
		return errors.New("the receiver's redirect would drop the rows: it has to redirect with 307 or 308")
	}
	return redirect.Follow(headerContentType, headerAgent, headerKey, headerSignature, headerStandardID,
		headerStandardTime, headerStandardSignature)(next, via)
}
