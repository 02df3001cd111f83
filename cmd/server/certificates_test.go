package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestServeTLSWarnings: what clients will refuse is said at the start.
func TestServeTLSWarnings(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files, err := IssueCertificates(dir, []ClusterNode{{ID: "web", Host: "leat.example"}}, time.Now())
	if err == nil {
		err = WriteNewFiles(dir, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	cert, key := filepath.Join(dir, "node-web.crt"), filepath.Join(dir, "node-web.key")
	for url, warns := range map[string]bool{"https://leat.example": false, "https://LEAT.example:1109/": false, "": true, "https://other.example": true, "http://leat.example": true} {
		c := Settings{Host: "127.0.0.1", URL: url, TLSCert: cert, TLSKey: key}
		if warnings, err := c.checkTLS(); err != nil || (len(warnings) > 0) != warns {
			t.Errorf("%q: %q, %v", url, warnings, err)
		}
	}
	if err := os.Chmod(key, 0o644); err != nil {
		t.Fatal(err)
	}
	c := Settings{Host: "leat.example", TLSCert: cert, TLSKey: key}
	if warnings, err := c.checkTLS(); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "chmod o-r") {
		t.Errorf("a key for all: %q, %v", warnings, err)
	}
	var later certificates
	later.cert, later.key = cert, key
	if warnings, err := later.load(time.Now().AddDate(CertificateYears, 0, -1)); err != nil || len(warnings) != 2 {
		t.Errorf("soon expired: %q, %v", warnings, err)
	}
	warnings, err := later.load(time.Now().AddDate(CertificateYears, 0, 1))
	if err != nil || !slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, "was valid until") }) {
		t.Errorf("expired: %q, %v", warnings, err)
	}
}

// TestChangeOfAuthority: while clients trust an old and a new CA, OpenSSL accepts the certificates of both.
func TestChangeOfAuthority(t *testing.T) {
	t.Parallel()
	var authorities [][]byte
	var issued []string
	for range 2 {
		dir := t.TempDir()
		files, err := IssueCertificates(dir, []ClusterNode{{ID: "web", Host: "leat.example"}}, time.Now())
		if err == nil {
			err = WriteNewFiles(dir, files)
		}
		if err != nil {
			t.Fatal(err)
		}
		authorities, issued = append(authorities, files[0].content), append(issued, filepath.Join(dir, "node-web.crt"))
	}
	for range 2 {
		slices.Reverse(authorities)
		both := filepath.Join(t.TempDir(), "ca.crt")
		if err := os.WriteFile(both, slices.Concat(authorities...), 0o600); err != nil {
			t.Fatal(err)
		}
		args := append([]string{"verify", "-x509_strict", "-CAfile", both}, issued...)
		if out, err := exec.Command("openssl", args...).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	}
}
