package kafkaconn

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestClientCertificateAfterItsChain: --kafka accepts the same files as --tls-cert.
func TestClientCertificateAfterItsChain(t *testing.T) {
	own, config := selfSigned(t, serverIP)
	other, _ := selfSigned(t, foreignIP)
	config.ClientAuth = tls.RequireAndVerifyClientCert
	chain := filepath.Join(t.TempDir(), "chain.pem")
	if err := os.WriteFile(chain, slices.Concat(must(os.ReadFile(other)), must(os.ReadFile(own))), 0o600); err != nil {
		t.Fatal(err)
	}
	testenv.VirtualTime(t, func(t *testing.T) {
		c := connectTo(t, fakeBroker{tls: config}, "HOST?ca="+own+"&cert="+chain+"&key="+own)
		if _, err := c.Check(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestClientCertificateOutlastsAFailedRenewal(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		own, config := selfSigned(t, serverIP)
		config.ClientAuth = tls.RequireAndVerifyClientCert
		key := filepath.Join(t.TempDir(), "key.pem")
		if err := os.Link(own, key); err != nil {
			t.Fatal(err)
		}
		c := connectTo(t, fakeBroker{tls: config}, "HOST?ca="+own+"&cert="+own+"&key="+key)
		if err := os.Remove(key); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Check(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * 365 * 24 * time.Hour)
		_, err := c.Check(t.Context())
		wantError(t, err, "key.pem")
	})
}
