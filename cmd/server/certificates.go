package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"leat/cmd/config"
	"leat/internal/usertext"
)

// certificates are the certificate and key for HTTPS, read from two files that may change while the
// node runs. The zero value names no files.
type certificates struct {
	cert, key string // files, "" = HTTP is not encrypted
	served    atomic.Pointer[tls.Certificate]
	contents  [2][]byte // contents of the files that are in use
	refused   string    // the last error that was logged
}

// certificatePoll is how often the files are read.
const certificatePoll = 2 * time.Second

// on reports whether the node serves HTTPS.
func (c *certificates) on() bool { return c != nil && c.cert != "" }

// load reads the files for the first time.
func (c *certificates) load(now time.Time) (warnings []string, err error) {
	switch {
	case c.cert == "" && c.key == "":
		return nil, nil
	case c.key == "":
		return nil, config.Errorf("--tls-cert names a certificate and --tls-key no key for it")
	case c.cert == "":
		return nil, config.Errorf("--tls-key names a key and --tls-cert no certificate")
	}
	if _, err := c.read(); err != nil {
		return nil, config.Errorf("the files of --tls-cert and --tls-key: %v", err)
	}
	if info, err := os.Stat(c.key); err == nil && info.Mode().Perm()&0o004 != 0 {
		warnings = append(warnings, c.key+" is a private key and everybody on this machine can read it; chmod o-r it")
	}
	return append(warnings, c.expiring(now)...), nil
}

// expiring returns a warning if the certificate has expired or expires soon.
func (c *certificates) expiring(now time.Time) []string {
	ends := c.leaf().NotAfter
	day := ends.UTC().Format(time.RFC3339)
	switch {
	case ends.Before(now):
		return []string{fmt.Sprintf("%s was valid until %s: clients refuse it; put a new one and its key in place, they are read without a restart", c.cert, day)}
	case ends.Sub(now) < ExpiresSoon:
		return []string{fmt.Sprintf("%s is valid until %s; then clients refuse it", c.cert, day)}
	}
	return nil
}

func (c *certificates) leaf() *x509.Certificate { return c.served.Load().Leaf }

// names reports whether the certificate is valid for a host.
func (c *certificates) names(host string) bool {
	return c.leaf().VerifyHostname(host) == nil
}

// read reads the files again. If the certificate and the key do not match, it returns an error and changes nothing: one
// of the two files is always replaced first.
func (c *certificates) read() (changed bool, err error) {
	var contents [2][]byte
	for i, name := range []string{c.cert, c.key} {
		if contents[i], err = usertext.ReadPEM(name); err != nil {
			return false, err
		}
	}
	if bytes.Equal(contents[0], c.contents[0]) && bytes.Equal(contents[1], c.contents[1]) {
		return false, nil
	}
	pair, err := usertext.ParseKeyPair(contents[0], contents[1])
	if err != nil {
		return false, fmt.Errorf("read %s and %s: %w", c.cert, c.key, err)
	}
	c.served.Store(&pair)
	c.contents = contents
	return true, nil
}

// refresh reads the files again and logs a change.
func (c *certificates) refresh(logger *slog.Logger) {
	changed, err := c.read()
	reason := ""
	if err != nil {
		reason = err.Error()
	}
	switch {
	case changed:
		logger.Info("the certificate was reloaded", "file", c.cert, "valid_until",
			c.leaf().NotAfter.UTC().Format(time.RFC3339))
	case err != nil && reason != c.refused:
		logger.Warn("the certificate was not reloaded", "error", err)
	}
	c.refused = reason
}

// server returns the TLS configuration for clients, nil without HTTPS. A handshake uses the current certificate; open
// connections keep theirs.
func (c *certificates) server() *tls.Config {
	if !c.on() {
		return nil
	}
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.served.Load(), nil },
	}
}

// Scheme returns the beginning of the node's URL: "https://" or "http://".
func (c *certificates) Scheme() string {
	if c.on() {
		return "https://"
	}
	return "http://"
}

// own returns the TLS configuration for calls from this program to the node on this machine. It trusts only the
// certificate in the file, whatever host names that contains.
func (c *certificates) own() *tls.Config {
	expected := c.leaf().Raw
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: true, // VerifyConnection checks the certificate
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 || !bytes.Equal(state.PeerCertificates[0].Raw, expected) {
				return errors.New("the certificate is another one than that of --tls-cert")
			}
			return nil
		},
	}
}
