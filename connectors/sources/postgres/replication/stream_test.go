package replication

import (
	"context"
	"encoding/binary"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// While the caller is busy, the stream keeps confirming, and the lack of reads is not taken for a dead server. Once the
// stream reads again, a silent server causes an error.
func TestConfirmationsGoOnWhileBusyAndSilenceIsNoticed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer server.Close()
		const timeout = time.Minute
		s := newStream()
		settings, err := pgconn.ParseConfig("postgres://leat@127.0.0.1/postgres?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		settings.BuildFrontend = s.buildFrontend
		if s.conn, err = pgconn.Construct(&pgconn.HijackedConn{Conn: client, Config: settings}); err != nil {
			t.Fatal(err)
		}
		var updates, confirmed atomic.Uint64
		backend := pgproto3.NewBackend(server, server)
		go func() {
			for m, err := backend.Receive(); err == nil; m, err = backend.Receive() {
				confirmed.Store(binary.BigEndian.Uint64(m.(*pgproto3.CopyData).Data[9:]))
				updates.Add(1)
			}
		}()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ended := make(chan error, 2)
		go func() { ended <- s.Receive(ctx) }()
		go func() { ended <- s.Confirm(ctx, time.Second, timeout, func() (pglogrepl.LSN, bool) { return 7, true }) }()

		keepalive := make([]byte, keepaliveBytes)
		keepalive[0], keepalive[keepaliveBytes-1] = pglogrepl.PrimaryKeepaliveMessageByteID, 1
		for i := range batches {
			backend.Send(&pgproto3.CopyData{Data: keepalive})
			if err := backend.Flush(); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if updates.Load() != uint64(i+1) || confirmed.Load() != 0 {
				t.Fatalf("%d replies to %d requests, with the position %d", updates.Load(), i+1, confirmed.Load())
			}
		}
		s.EnableConfirming()
		time.Sleep(5 * timeout)
		if len(ended) > 0 || confirmed.Load() != 7 || updates.Load() < 250 {
			t.Fatalf("%d goroutines have ended, %d updates, position %d", len(ended), updates.Load(), confirmed.Load())
		}
		s.Recycle(<-s.Batches())
		began := time.Now()
		if err := <-ended; !strings.Contains(err.Error(), "sent nothing") || time.Since(began) > timeout+time.Second {
			t.Fatalf("after %s: %v", time.Since(began), err)
		}
	})
}
