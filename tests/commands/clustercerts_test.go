package commands

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCertsOfAddedNode checks that the existing CA signs the certificate of an added node, and that no existing file
// changes.
func TestCertsOfAddedNode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	certs := func(nodes string) outcome {
		return leat(t, "", nil, "cluster", "certs", "--out", dir, "--nodes", nodes)
	}
	at := func(name string) string { return filepath.Join(dir, name) }
	if out := certs("a:127.0.0.1:7001:1,b:127.0.0.1:7002:1"); out.exit != exitOK {
		t.Fatal(out)
	}
	ca, err := os.ReadFile(at("ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	if out := certs("c:127.0.0.1:7003:1"); out.exit != exitOK || strings.Contains(out.out, "ca.crt") {
		t.Fatal(out)
	}
	if now, err := os.ReadFile(at("ca.crt")); err != nil || string(now) != string(ca) {
		t.Error("the CA has changed", err)
	}
	pair, err := tls.LoadX509KeyPair(at("node-c.crt"), at("node-c.key"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "c"}); err != nil {
		t.Error(err)
	}
	if out := certs("d:127.0.0.1:7004:1,a:127.0.0.1:7001:1"); out.exit != exitConflict || !strings.Contains(out.err, "node-a.crt exists") {
		t.Error(out)
	}
	if _, err := os.Stat(at("node-d.crt")); err == nil {
		t.Error("a refused command has written a file")
	}
	// An incomplete or invalid CA is refused.
	for _, spoil := range []struct {
		do   func() error
		want string
	}{
		{func() error { return os.Remove(at("ca.key")) }, "a CA is both"},
		{func() error { return os.Rename(at("node-a.key"), at("ca.key")) }, "private key does not match"},
		{func() error { return os.Rename(at("node-a.crt"), at("ca.crt")) }, "is no certificate of a CA"},
	} {
		if err := spoil.do(); err != nil {
			t.Fatal(err)
		}
		if out := certs("d:127.0.0.1:7004:1"); out.exit != exitUsage || !strings.Contains(out.err, spoil.want) {
			t.Errorf("not %q: %+v", spoil.want, out)
		}
	}
}
