package server

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"leat/cluster/peer"
	"leat/cmd/config"
	"leat/internal/usertext"
)

// How long issued certificates are valid.
const (
	authorityYears   = 10
	CertificateYears = 2
	clockSkew        = time.Hour // tolerated difference between the clocks of the nodes
)

type newFile struct {
	Name    string
	content []byte
	mode    fs.FileMode
}

// authority is a CA that signs certificates.
type authority struct {
	cert *x509.Certificate
	text []byte // certificate in PEM
	key  crypto.Signer
}

const (
	authorityCert = "ca.crt"
	authorityKey  = "ca.key"
)

// readAuthority reads the CA in a directory. It returns nil if there is none.
func readAuthority(dir string, now time.Time) (*authority, error) {
	at := func(name string) string { return filepath.Join(dir, name) }
	text, err := usertext.ReadPEM(at(authorityCert))
	secret, keyErr := usertext.ReadPEM(at(authorityKey))
	if errors.Is(err, fs.ErrNotExist) && errors.Is(keyErr, fs.ErrNotExist) {
		return nil, nil
	}
	if err = errors.Join(err, keyErr); err != nil {
		return nil, config.Errorf("a CA is both %s and %s: %v", authorityCert, authorityKey, err)
	}
	pair, err := usertext.ParseKeyPair(text, secret)
	if err != nil {
		return nil, config.Errorf("%s and %s: %v", at(authorityCert), at(authorityKey), err)
	}
	key, signs := pair.PrivateKey.(crypto.Signer)
	if !signs || !pair.Leaf.IsCA {
		return nil, config.Errorf("%s is no certificate of a CA", at(authorityCert))
	}
	if ends := pair.Leaf.NotAfter; now.After(ends) {
		return nil, config.Errorf("%s was valid until %s; make a new CA in another directory", at(authorityCert),
			ends.UTC().Format(time.RFC3339))
	}
	return &authority{cert: pair.Leaf, text: text, key: key}, nil
}

// newAuthority creates a CA and returns its files. Each CA has its own name: where a file has an old and a new one,
// OpenSSL tries only the first CA with the name of the issuer.
func newAuthority(now time.Time) (*authority, []newFile, error) {
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Leat CA " + rand.Text()[:8]}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: now.Add(-clockSkew), NotAfter: now.AddDate(authorityYears, 0, 0), KeyUsage: x509.KeyUsageCertSign,
	}
	issued, key, files, err := issue("ca", cert, cert, nil)
	if err != nil {
		return nil, nil, err
	}
	return &authority{cert: issued, text: files[0].content, key: key}, files, nil
}

// IssueCertificates creates a certificate for each member, and a CA if the directory has none.
func IssueCertificates(dir string, members []ClusterNode, now time.Time) (files []newFile, err error) {
	ca, err := readAuthority(dir, now)
	if err == nil && ca == nil {
		ca, files, err = newAuthority(now)
	}
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		cert := &x509.Certificate{
			Subject: pkix.Name{CommonName: m.ID}, DNSNames: []string{m.ID},
			NotBefore: now.Add(-clockSkew), NotAfter: now.AddDate(CertificateYears, 0, 0),
			KeyUsage:    x509.KeyUsageDigitalSignature,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		}
		if ip := net.ParseIP(m.Host); ip != nil {
			cert.IPAddresses = []net.IP{ip}
		} else if m.Host != m.ID {
			cert.DNSNames = append(cert.DNSNames, m.Host)
		}
		_, _, made, err := issue("node-"+m.ID, cert, ca.cert, ca.key)
		if err == nil {
			_, err = peer.NewCredentials(ca.text, made[0].content, made[1].content, now)
		}
		if err != nil {
			return nil, fmt.Errorf("make the certificate of node %q: %w", m.ID, err)
		}
		files = append(files, made...)
	}
	return files, nil
}

// issue creates a key and its certificate, which is signed with parentKey, or self-signed if that is nil. It also
// returns the files of both, the certificate first.
func issue(name string, template, parent *x509.Certificate, parentKey crypto.Signer) (cert *x509.Certificate,
	key crypto.Signer, files []newFile, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, nil, nil, fmt.Errorf("make a key: %w", err)
	}
	if parentKey == nil {
		parentKey = key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), parentKey)
	if err == nil {
		cert, err = x509.ParseCertificate(der)
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("sign a certificate: %w", err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("encode a key: %w", err)
	}
	return cert, key, []newFile{
		{name + ".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644},
		{name + ".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600},
	}, nil
}

// WriteNewFiles writes files to a directory. If one of them exists, it writes none.
func WriteNewFiles(dir string, files []newFile) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make the directory: %w", err)
	}
	exists := func(path string) error {
		return &config.Error{Code: "exists", Text: path + " exists and is not replaced; move it away, or name another directory"}
	}
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(dir, f.Name)); err == nil {
			return exists(filepath.Join(dir, f.Name))
		}
	}
	for _, f := range files {
		path := filepath.Join(dir, f.Name)
		out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.mode)
		if errors.Is(err, fs.ErrExist) {
			return exists(path)
		}
		if err != nil {
			return fmt.Errorf("make a file: %w", err)
		}
		_, err = out.Write(f.content)
		if err := errors.Join(err, out.Close()); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
	}
	return nil
}
