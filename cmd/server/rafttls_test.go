package server

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
)

// TestCommandsOfOpenSSL: nodes start with certificates made by openssl, each with its own
// only, also where they share a host.
func TestCommandsOfOpenSSL(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	testenv.OpenSSLCertificates(t, dir)
	members, err := ParseNodes("node1:127.0.0.1:7001:1,node2:127.0.0.1:7002:1,node3:127.0.0.1:7003:1")
	if err != nil {
		t.Fatal(err)
	}
	for i := range members {
		for _, name := range []string{"node1", "node2", "node3"} {
			file := func(end string) string { return filepath.Join(dir, name+end) }
			r := raftTLS{On: true, CA: filepath.Join(dir, "ca.crt"), Cert: file(".crt"), Key: file(".key")}
			warnings, err := r.load(&members[i], among(members), time.Now())
			if (err == nil) != (name == members[i].ID) || err == nil && len(warnings) > 0 {
				t.Errorf("%s with the certificate of %s: %q, %v", members[i].ID, name, warnings, err)
			}
		}
	}
}

// TestWarningsOfCertificates: what will go wrong is said at the start.
func TestWarningsOfCertificates(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	members := []ClusterNode{{ID: "a", Host: "127.0.0.1"}, {ID: "b", Host: "b.example"}}
	made := time.Now()
	files, err := IssueCertificates(dir, members, made)
	if err == nil {
		err = WriteNewFiles(dir, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	at := func(name string) string { return filepath.Join(dir, name) }
	r := raftTLS{On: true, CA: at("ca.crt"), Cert: at("node-a.crt"), Key: at("node-a.key")}
	load := func(now time.Time) ([]string, error) { return r.load(&members[0], among(members), now) }
	if warnings, err := load(made); err != nil || len(warnings) > 0 {
		t.Errorf("new: %q, %v", warnings, err)
	}
	end := made.AddDate(CertificateYears, 0, 0)
	if warnings, err := load(end.Add(-time.Hour)); err != nil || !slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, "is valid until") }) {
		t.Errorf("soon expired: %q, %v", warnings, err)
	}
	if _, err := load(end.Add(time.Hour)); err == nil {
		t.Error("expired, and taken")
	}
	if _, err := IssueCertificates(dir, members, made.AddDate(authorityYears, 0, 1)); err == nil || !strings.Contains(err.Error(), "was valid until") {
		t.Error("a CA that has expired:", err)
	}
	if err := os.Chmod(r.Key, 0o644); err != nil {
		t.Fatal(err)
	}
	if warnings, err := load(made); err != nil || !slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, "chmod o-r") }) {
		t.Errorf("a key for all: %q, %v", warnings, err)
	}
}

// TestWarnsOnceADay: a node that runs long enough is told of a certificate that ends soon.
func TestWarnsOnceADay(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	own := ClusterNode{ID: "a", Host: "127.0.0.1"}
	synctest.Test(t, func(t *testing.T) {
		made := time.Now()
		files, err := IssueCertificates(dir, []ClusterNode{own}, made)
		if err == nil {
			err = WriteNewFiles(dir, files)
		}
		at := func(name string) string { return filepath.Join(dir, name) }
		tls := raftTLS{On: true, CA: at(authorityCert), Cert: at("node-a.crt"), Key: at("node-a.key")}
		if _, err := tls.load(&own, among([]ClusterNode{own}), made); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		r := reload{settings: Settings{Replication: Replication{RaftTLS: tls}}, logger: slog.New(slog.NewTextHandler(&out, nil))}
		time.Sleep(made.AddDate(CertificateYears, 0, 0).Add(-ExpiresSoon).Sub(made) - 12*time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), 60*time.Hour)
		defer cancel()
		if err = errors.Join(err, r.run(ctx, nil, cancel)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(out.String(), "is valid until"); got != 2 {
			t.Errorf("%d warnings in two days and a half: %s", got, &out)
		}
	})
}

// among tells who is one of the members.
func among(members []ClusterNode) func(string) bool {
	r := Replication{Members: members}
	return r.isMember
}
