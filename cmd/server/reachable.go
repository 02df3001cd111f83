package server

import (
	"crypto/tls"
	"net"
	"time"
)

// Reachable returns the URL of the node on this machine, and the TLS configuration for calling it. An invalid
// certificate is ignored, because Check reports it.
func (c *Settings) Reachable() (server string, secure *tls.Config) {
	own := certificates{cert: c.TLSCert, key: c.TLSKey}
	if _, err := own.load(time.Now()); err == nil && own.on() {
		secure = own.own()
	}
	at := *c
	if members, err := ParseNodes(c.Nodes); err == nil && len(members) > 1 {
		at.Members = members
		at.takePort()
	}
	at.Host = reachableHost(c.Host)
	return own.Scheme() + at.Address(), secure
}

// reachableHost returns the host name for calls from this machine to a server that listens on host.
func reachableHost(host string) string {
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		if ip.To4() == nil {
			return "::1"
		}
		return "127.0.0.1"
	}
	return host
}
