package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/usertext"
)

// Credentials have the certificate and the key of a node, and the CA that it trusts. They are immutable. With a
// nil *Credentials, connections are neither encrypted nor verified.
type Credentials struct {
	authority *x509.CertPool
	own       tls.Certificate
}

// NewCredentials parses a CA, a certificate followed by its intermediate certificates, and the key, all in PEM.
// It refuses what other nodes would refuse at the time now. Errors are faults of kind Invalid.
func NewCredentials(ca, certificate, key []byte, now time.Time) (*Credentials, error) {
	c := &Credentials{authority: x509.NewCertPool()}
	if !c.authority.AppendCertsFromPEM(ca) {
		return nil, fault.New(fault.Invalid, codeCertificate, "there is no certificate of a CA in PEM")
	}
	var err error
	if c.own, err = usertext.ParseKeyPair(certificate, key); err != nil {
		return nil, fault.New(fault.Invalid, codeCertificate, "read the certificate and its key: %w", err)
	}
	between := x509.NewCertPool()
	for _, der := range c.own.Certificate[1:] {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fault.New(fault.Invalid, codeCertificate, "read the certificates behind the first one: %w", err)
		}
		between.AddCert(cert)
	}
	// A node is both client and server.
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options := x509.VerifyOptions{Roots: c.authority, Intermediates: between, CurrentTime: now,
			KeyUsages: []x509.ExtKeyUsage{usage}}
		if _, err := c.own.Leaf.Verify(options); err != nil {
			return nil, fault.New(fault.Invalid, codeCertificate, "other nodes would refuse the certificate: %w", err)
		}
	}
	return c, nil
}

// Expires returns when the certificate expires.
func (c *Credentials) Expires() time.Time { return c.own.Leaf.NotAfter }

// IsOf reports whether the certificate is valid for a node at a host. member reports whether a name or host is
// that of a member.
func (c *Credentials) IsOf(node, host string, member func(string) bool) bool {
	return isOf(c.own.Leaf, node, host, member)
}

// Errors after which it is useless to connect again.
const (
	codeCertificate = "wrong_certificate"
	codeHello       = "malformed_hello"
)

// isOf reports whether a certificate is valid for a member. It must have the name of the node as a DNS name, or
// as the common name if there are no alternative names. Or it has the host as a DNS name or address, and
// names no other member. Wildcards do not count.
func isOf(cert *x509.Certificate, node, host string, member func(string) bool) bool {
	names, common := cert.DNSNames, cert.Subject.CommonName
	if len(names)+len(cert.IPAddresses)+len(cert.EmailAddresses)+len(cert.URIs) == 0 {
		names = []string{common}
	}
	if slices.Contains(names, node) {
		return true
	}
	another := func(name string) bool { return name != node && member(name) && !strings.EqualFold(name, host) }
	if another(common) || slices.ContainsFunc(names, another) {
		return false
	}
	if ip := net.ParseIP(host); ip != nil {
		return slices.ContainsFunc(cert.IPAddresses, ip.Equal)
	}
	return slices.ContainsFunc(cert.DNSNames, func(name string) bool { return strings.EqualFold(name, host) })
}

func (c *Credentials) config() *tls.Config {
	own := &c.own
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own, nil },
		// Send it even if the other side asks for another CA: then it answers why it refuses.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil },
	}
}

// verify refuses a certificate that the CA has not signed for servers.
func (c *Credentials) verify(chain []*x509.Certificate) error {
	between := x509.NewCertPool()
	for _, cert := range chain[1:] {
		between.AddCert(cert)
	}
	if _, err := chain[0].Verify(x509.VerifyOptions{Roots: c.authority, Intermediates: between}); err != nil {
		return fault.New(fault.Forbidden, codeCertificate, "the certificate of %q: %w", chain[0].Subject, err)
	}
	return nil
}

// handshake does the TLS handshake, and distinguishes a refusal from a broken connection.
func handshake(ctx context.Context, conn *tls.Conn) error {
	err := conn.HandshakeContext(ctx)
	var broken net.Error
	if err == nil || fault.As(err) != nil || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) ||
		errors.As(err, &broken) {
		return err
	}
	return fault.New(fault.Forbidden, codeCertificate, "the connection is not secure: %w", err)
}
