package commands

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// replaceFile atomically replaces the file at path by a copy of the file from.
func replaceFile(t *testing.T, path, from string) {
	t.Helper()
	text, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(path+".next", text, 0o600)
	}
	if err = errors.Join(err, os.Rename(path+".next", path)); err != nil {
		t.Fatal(err)
	}
}

// serial returns the serial number of a server's certificate.
func serial(t *testing.T, address string) string {
	t.Helper()
	c, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

// TestServeTLS checks that a node with a certificate serves HTTPS to clients that trust its CA, and explains the
// mistake to those that use plain HTTP. It reloads the certificate when the files change or on SIGHUP, without breaking
// open connections.
func TestServeTLS(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir, next := t.TempDir(), t.TempDir()
	ca, cert, key := nodetest.Tested.Certificates(t, dir, "127.0.0.1")
	ca2, cert2, key2 := nodetest.Tested.Certificates(t, next, "127.0.0.1")
	both := filepath.Join(dir, "both.crt")
	var cas []byte
	for _, name := range []string{ca, ca2} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		cas = append(cas, text...)
	}
	if err := os.WriteFile(both, cas, 0o600); err != nil {
		t.Fatal(err)
	}
	server := start(t, t.TempDir(), "--tls-cert", cert, "--tls-key", key)
	address, secure := strings.CutPrefix(server.URL, "https://")
	if !secure {
		t.Fatalf("ready at %s", server.URL)
	}
	if got := leat(t, "", nil, "topic", "create", "tls", "--server", server.URL, "--ca", ca, "--partitions", "1"); got.exit != exitOK {
		t.Errorf("with the CA: %+v", got)
	}
	if got := leat(t, "", nil, "topic", "list", "--server", server.URL); got.exit != exitUnavailable || !strings.Contains(got.err, "--ca") {
		t.Errorf("without the CA: %+v", got)
	}
	if got := leat(t, "", nil, "topic", "list", "--server", "http://"+address); got.exit != exitFailure || !strings.Contains(got.err, "https://") {
		t.Errorf("plain HTTP: %+v", got)
	}
	if got := leat(t, "", nil, "doctor", "--ready", "--port", address[strings.LastIndex(address, ":")+1:], "--tls-cert", cert, "--tls-key", key); got.exit != exitOK {
		t.Errorf("doctor --ready: %+v", got)
	}
	load := underLoad(t, server.URL, both)
	first := serial(t, address)
	replaceFile(t, cert, cert2) // and its key is not there yet
	testenv.Succeeds(t, "the log tells of half a change", func() error { return server.Logged("the certificate was not reloaded") })
	if serial(t, address) != first {
		t.Error("half a change is served")
	}
	replaceFile(t, key, key2)
	testenv.Succeeds(t, "the files are found to have changed", func() error { return server.Logged("the certificate was reloaded") })
	second := serial(t, address)
	if second == first {
		t.Error("the old certificate is shown")
	}
	third := t.TempDir()
	_, cert3, key3 := nodetest.Tested.Certificates(t, third, "127.0.0.1")
	replaceFile(t, cert, cert3)
	replaceFile(t, key, key3)
	if err := server.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	testenv.Succeeds(t, "the certificate is changed by a signal", func() error {
		if serial(t, address) == second {
			return errors.New("it is the second one")
		}
		return nil
	})
	load()
}

// underLoad starts clients that each send requests on one connection. stop ends them, and checks that all requests were
// answered on those connections.
func underLoad(t *testing.T, url, ca string) (stop func()) {
	t.Helper()
	const clients = 4
	authorities, err := os.ReadFile(ca)
	if err != nil {
		t.Fatal(err)
	}
	secure := &tls.Config{RootCAs: x509.NewCertPool()}
	secure.RootCAs.AppendCertsFromPEM(authorities)
	var ended atomic.Bool
	failed := make(chan error, clients)
	for range clients {
		// An http.Transport closes a connection by itself if its writing goroutine is 50 ms late, as on a busy machine.
		conn, err := tls.Dial("tcp", strings.TrimPrefix(url, "https://"), secure)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			defer conn.Close()
			answers := bufio.NewReader(conn)
			for n := 0; !ended.Load(); n++ {
				if err := produceOnce(conn, answers, url, n); err != nil {
					failed <- err
					return
				}
			}
			failed <- nil
		}()
	}
	return func() {
		ended.Store(true)
		for range clients {
			if err := <-failed; err != nil {
				t.Error(err)
			}
		}
	}
}

func produceOnce(conn net.Conn, answers *bufio.Reader, url string, n int) error {
	request, err := http.NewRequest(http.MethodPost, url+"/broker/topics/tls/produce?partition=0",
		strings.NewReader(fmt.Sprint(n)))
	if err != nil {
		return err
	}
	if err := errors.Join(conn.SetDeadline(time.Now().Add(testenv.Patience)), request.Write(conn)); err != nil {
		return fmt.Errorf("call %d: %w", n, err)
	}
	response, err := http.ReadResponse(answers, request)
	if err != nil {
		return fmt.Errorf("call %d: %w", n, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	var answer struct{ Durable bool }
	if err = errors.Join(err, json.Unmarshal(body, &answer)); err != nil || !answer.Durable {
		return fmt.Errorf("call %d: %s, %w", n, body, err)
	}
	return nil
}

// TestServeTLSRefused checks that a missing, mismatched or invalid certificate or key is a usage error.
func TestServeTLSRefused(t *testing.T) {
	t.Parallel()
	_, cert, key := nodetest.Tested.Certificates(t, t.TempDir(), "127.0.0.1")
	_, other, _ := nodetest.Tested.Certificates(t, t.TempDir(), "127.0.0.1")
	for _, c := range []struct {
		args []string
		why  string
	}{
		{[]string{"--tls-cert", cert}, "--tls-key"},
		{[]string{"--tls-key", key}, "--tls-cert"},
		{[]string{"--tls-cert", other, "--tls-key", key}, "does not match"},
		{[]string{"--tls-cert", key, "--tls-key", key}, "--tls-cert"},
		{[]string{"--tls-cert", cert + "x", "--tls-key", key}, "no such file"},
	} {
		got := leat(t, "", nil, append([]string{"serve", "--port", "0", "--data-dir", t.TempDir()}, c.args...)...)
		if got.exit != exitUsage || !strings.Contains(got.err, c.why) {
			t.Errorf("%v: %+v", c.args, got)
		}
	}
}
