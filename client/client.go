// Package client calls a Leat node or cluster over HTTP. A Producer appends records to a topic and a Consumer reads
// them; a Member divides the partitions with the other members of its group, and a Queue leases records one by one. KV
// stores values by key, Queries runs continuous queries, and Sources follows tables of databases. The leat command line
// uses this package too.
//
// Writes are sent to the leader, and if a node is down, another one is called. docs/http.md describes how to use the
// package in your own program.
package client

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

const (
	defaultServer = "http://127.0.0.1:1109"
	// defaultRetry is the minimum time for which a partition remembers an idempotency key.
	defaultRetry = 10 * time.Second
	dialTimeout  = 5 * time.Second
	// handshakeTimeout is the timeout of the TLS handshake. A server that does not speak TLS would never answer it,
	// because it waits for the rest of an HTTP request.
	handshakeTimeout = 10 * time.Second
)

// Options are the settings of a Client. The zero value selects a node on this machine.
type Options struct {
	// Servers are the URLs of one or more nodes, such as http://10.0.0.1:1109. If one does not answer, the next one is
	// called. If one says that it is cut off or behind, later calls and open streams move to the next one.
	Servers []string
	Token   string
	TLS     *tls.Config // for https:// URLs; nil trusts the system's CAs
	// Retry is how long a failed request is retried. 0 means 10 seconds, a negative value never. A write that may have
	// succeeded is retried only if it is idempotent. Under maximum load, a partition may forget an idempotency key
	// after 10 seconds.
	Retry time.Duration
	// OnStale is called when reads become stale because a node cannot serve a shard, and with nil when they are fresh
	// again. It may be nil. Its calls do not overlap, and it must not use the client.
	OnStale func(*Stale)
}

// Client calls the nodes of one cluster. It is safe for concurrent use.
type Client struct {
	servers   []*url.URL
	preferred atomic.Uint32 // number of failovers so far; modulo len(servers), the index of the server to call first
	token     string
	instance  string // tells the members that use this client from others with the same name
	retry     time.Duration
	http      *http.Client
	outages   outageReporter
}

// New returns a client. It does not connect yet, and fails only if an address is invalid.
func New(o Options) (*Client, error) {
	if len(o.Servers) == 0 {
		o.Servers = []string{defaultServer}
	}
	o.Retry = cmp.Or(o.Retry, defaultRetry)
	o.Token = strings.TrimSpace(o.Token) // a file ends with a line end
	if scheme, rest, cut := strings.Cut(o.Token, " "); cut && strings.EqualFold(scheme, "Bearer") {
		o.Token = strings.TrimSpace(rest) // the user has copied the whole header
	}
	c := &Client{token: o.Token, instance: rand.Text(), retry: o.Retry, http: &http.Client{
		Transport: &http.Transport{
			Proxy:               http.ProxyFromEnvironment,
			DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
			TLSClientConfig:     o.TLS,
			TLSHandshakeTimeout: handshakeTimeout,
			MaxIdleConnsPerHost: 1024,
			IdleConnTimeout:     90 * time.Second,
			DisableCompression:  true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	c.outages.report = o.OnStale
	for _, text := range o.Servers {
		server, err := parseServer(text)
		if err != nil {
			return nil, err
		}
		c.servers = append(c.servers, server)
	}
	return c, nil
}

// parseServer parses the URL of a server. Like curl, it assumes http for host:port without a scheme.
func parseServer(text string) (*url.URL, error) {
	text = strings.TrimSpace(text)
	address := text
	if _, port, err := net.SplitHostPort(text); err == nil && port != "" && strings.Trim(port, "0123456789") == "" {
		address = "http://" + text
	}
	server, err := url.Parse(strings.TrimSuffix(address, "/"))
	if err != nil || server.Scheme != "http" && server.Scheme != "https" || server.Host == "" {
		return nil, fmt.Errorf("a server has to be like %s, not %q", defaultServer, text)
	}
	return server, nil
}

// Servers returns the URLs that the client calls.
func (c *Client) Servers() []string {
	addresses := make([]string, len(c.servers))
	for i, server := range c.servers {
		addresses[i] = server.String()
	}
	return addresses
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }
