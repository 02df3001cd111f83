package kafka

import (
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"leat/api/gate"
	"leat/internal/simnet"
	"leat/internal/testenv"
)

// inProgress returns requests with one batch each, for some partitions.
func inProgress(small bool, partitions ...uint64) (list []*overlapped) {
	for _, p := range partitions {
		list = append(list, &overlapped{batches: map[uint64]*progress{p: nil}, isSmall: small})
	}
	return list
}

func TestWhichConnectionsAreReadInBursts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		requests []*overlapped
		burst    int
	}{
		"small requests for several partitions": {inProgress(true, 1, 2, 3, 4, 5), 3},
		"fewer of them":                         {inProgress(true, 1, 2, 3, 4), 0},
		"large requests":                        {inProgress(false, 1, 2, 3, 4, 5), 0},
		"requests for one partition":            {inProgress(true, 1, 1, 1, 1, 1), 0},
	} {
		testenv.VirtualTime(t, func(t *testing.T) {
			host := simnet.New(1).Boot("127.0.0.1")
			listener, _ := host.Listen("127.0.0.1:9092")
			defer listener.Close()
			client, _ := host.DialContext(t.Context(), "tcp", "127.0.0.1:9092")
			defer client.Close()
			socket, _ := listener.Accept()
			defer socket.Close()
			server := &Server{}
			server.chunks.New = func() any { return new(chunk) }
			conn := &conn{Conn: socket, server: server, polls: t.Context(), arrivals: gate.NewArrivals(nil, socket)}
			conn.overlapping, conn.burst.last = c.requests, time.Now()

			sent := []byte("\x00\x00\x00\x01a\x00\x00\x00\x02bb\x00\x00\x00\x03ccc")
			_, _ = client.Write(sent[:len(sent)-1])
			began := time.Now()
			conn.readBurst()
			if waited := time.Since(began); conn.burst.requests != c.burst || (waited == burstInterval) != (c.burst > 0) {
				t.Errorf("%s: %d requests have been read after %v", name, conn.burst.requests, waited)
			}
			_, _ = client.Write(sent[len(sent)-1:])
			got := make([]byte, len(sent))
			if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
				t.Errorf("%s: read %q, %v", name, got, err)
			}
		})
	}
}

func TestReadyResponsesAreWrittenTogether(t *testing.T) {
	t.Parallel()
	requests := inProgress(true, 1, 2, 3, 4, 5)
	for i, o := range requests[1:] {
		requests[i].next.Store(o)
		o.ready.Store(i < 3) // the last one is still being stored
	}
	large := string(bytes.Repeat([]byte("b"), maxUnsentBytes))
	var writes []string
	for i, response := range []string{"a", large, "c", "d", "e"} {
		if out := requests[i].takeTurn(net.Buffers{[]byte(response)}); out != nil {
			writes = append(writes, string(bytes.Join(out, nil)))
		}
	}
	if !slices.Equal(writes, []string{"a" + large, "cd", "e"}) {
		t.Errorf("the writes are %.10q", writes)
	}
}
