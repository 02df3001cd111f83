package kafkaconn

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"leat/internal/usertext"
)

// Dialer opens a TCP connection.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// dialTimeout includes the TLS handshake.
const dialTimeout = 10 * time.Second

// transport opens connections to brokers, to a registry or to a token endpoint.
type transport struct {
	dial          Dialer
	useTLS        bool
	ca, cert, key string // files, each optional
	caOption      string // the name of the option for ca
	// lastPair is the last certificate that could be read. The field is nil without cert.
	lastPair *atomic.Pointer[tls.Certificate]
}

func (a *address) hasTLSFiles() bool { return a.options["ca"]+a.options["cert"]+a.options["key"] != "" }

func newTransport(a *address, useTLS bool, dial Dialer) (transport, error) {
	t := transport{
		dial: dial, useTLS: useTLS, ca: a.options["ca"], cert: a.options["cert"], key: a.options["key"], caOption: "ca",
	}
	switch {
	case a.hasTLSFiles() && !useTLS:
		return t, errors.New("the options ca, cert and key need TLS")
	case (t.cert == "") != (t.key == ""):
		return t, errors.New("the options cert and key have to be given together; they may name the same file")
	}
	if t.cert != "" {
		t.lastPair = new(atomic.Pointer[tls.Certificate])
	}
	_, err := t.loadTLS()
	return t, err
}

// dialContext reads the TLS files for each connection, so renewed certificates need no restart.
func (t transport) dialContext(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := t.dial(ctx, network, address)
	if err != nil || !t.useTLS {
		return conn, err
	}
	config, err := t.loadTLS()
	if err == nil {
		config.ServerName, _, err = net.SplitHostPort(address)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("%w: %w", errHandshake, err)
	}
	return secured, nil
}

// forHTTP keeps no idle connections, so that nothing needs a Close. Requests are rare.
func (t transport) forHTTP() http.RoundTripper {
	inner := &http.Transport{DialContext: t.dialContext, DisableKeepAlives: true}
	if t.useTLS {
		inner.DialTLSContext = t.dialContext
	}
	return boundedResponses{inner}
}

// boundedResponses limits bodies, which their readers keep in memory.
type boundedResponses struct{ inner *http.Transport }

func (b boundedResponses) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := b.inner.RoundTrip(request)
	if err != nil {
		b.inner.CloseIdleConnections() // cancels a dial that would outlive the request
		return nil, err
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	return response, nil
}

var errHandshake = errors.New("the TLS handshake failed")

func (t transport) loadTLS() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if t.ca != "" {
		text, err := readPEM(t.caOption, t.ca)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s: %s has no certificate", t.caOption, t.ca)
		}
	}
	if t.cert == "" {
		return config, nil
	}
	pair, err := t.readPair()
	if err == nil {
		t.lastPair.Store(pair)
	} else if pair = t.lastPair.Load(); pair == nil || time.Now().After(pair.Leaf.NotAfter) {
		return nil, err
	}
	config.Certificates = []tls.Certificate{*pair} // a valid certificate outlasts a renewal that is incomplete
	return config, nil
}

func (t transport) readPair() (*tls.Certificate, error) {
	cert, err := readPEM("cert", t.cert)
	if err != nil {
		return nil, err
	}
	key, err := readPEM("key", t.key)
	if err != nil {
		return nil, err
	}
	pair, err := usertext.ParseKeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("cert and key: %w", err)
	}
	return &pair, nil
}

func readPEM(option, file string) ([]byte, error) {
	text, err := usertext.ReadPEM(file)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", option, err)
	case !bytes.Contains(text, []byte("-----BEGIN ")):
		return nil, fmt.Errorf("%s: %s is not a PEM file; a Java keystore has to be converted", option, file)
	}
	return text, nil
}
