//go:build linux

package main

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"
)

// TestRelay checks that bytes arrive in order and a round trip late, also those just before the end of a connection.
func TestRelay(t *testing.T) {
	t.Parallel()
	const roundTrip = 40 * time.Millisecond
	r := newRelays(t.Context(), roundTrip)
	defer r.close()
	port, err := r.newPort()
	if err != nil {
		t.Fatal(err)
	}
	echo, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port.listen))
	if err != nil {
		t.Fatal(err)
	}
	defer echo.Close()
	sent := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		if conn, err := echo.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.CopyN(conn, conn, int64(len(sent)))
		}
	}()
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port.advertise))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	began := time.Now()
	if _, err := conn.Write(sent); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(conn)
	if took := time.Since(began); err != nil || !bytes.Equal(got, sent) || took < roundTrip {
		t.Errorf("%d of %d bytes came back after %v: %v", len(got), len(sent), took, err)
	}
}
