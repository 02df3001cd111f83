package kafka

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/gate"
	"leat/codecs/recordbatch"
	"leat/internal/testenv"
	"leat/log"
)

// ended reports whether the server closes the connection without an answer.
func (c wire) ended() bool {
	answer, err := io.ReadAll(c)
	return len(answer) == 0 && !errors.Is(err, os.ErrDeadlineExceeded)
}

// produceOf returns a request with one record of a size for shop.orders.
func produceOf(bytes int) *kmsg.ProduceRequest {
	var block log.Block
	block.Add(nil, make([]byte, bytes))
	records := block.Records(0, 1)
	q := example(kmsg.Produce, 7, "shop.orders", "").(*kmsg.ProduceRequest)
	q.Topics[0].Partitions[0].Records, _ = recordbatch.Append(nil, &records, bytes)
	return q
}

// TestBeforeLogin ends the connection of a client that sends anything but a small request of the login.
func TestBeforeLogin(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	sent := map[string][]byte{"the size of a large request": binary.BigEndian.AppendUint32(nil, smallRequest+1)}
	for _, s := range calls() {
		if !s.public {
			whole := frame(example(s.key, s.max, "payroll", "salaries"))
			cut := whole[:sizeBytes+8+2+len("test")] // decoding would find that the body is missing
			binary.BigEndian.PutUint32(cut, uint32(len(cut)-sizeBytes))
			sent[s.key.Name()] = cut
		}
	}
	for name, request := range sent {
		g.lines()
		c := g.dial(t, "")
		_, _ = c.Write(request)
		if !c.ended() {
			t.Errorf("%s: the connection goes on", name)
		}
		if lines := g.lines(); len(lines) != 1 || lines[0]["error"] != "unauthorized" {
			t.Errorf("%s: the log has %v", name, lines)
		}
	}
	if !g.dial(t, "wrong").ended() {
		t.Error("the connection goes on after a wrong password")
	}
}

// TestOldLogin sends the password without a header, and asks for the versions in a version from the future.
func TestOldLogin(t *testing.T) {
	t.Parallel()
	c := newRig(t, nil).dial(t, "")
	_, _ = c.Write(frame(&kmsg.ApiVersionsRequest{Version: 99}))
	if a, err := c.receive(&kmsg.ApiVersionsRequest{}); err != nil || errorCodes(a)[0] != kerr.UnsupportedVersion.Code {
		t.Fatalf("%+v, %v", a, err)
	}
	c.must(&kmsg.SASLHandshakeRequest{Mechanism: plain})
	_, _ = c.Write([]byte("\x00\x00\x00\x06\x00\x00boss"))
	if _, err := io.ReadFull(c, make([]byte, sizeBytes)); err != nil {
		t.Fatal(err)
	}
	if codes := errorCodes(c.must(produceOf(1))); len(codes) > 0 {
		t.Error(codes)
	}
}

// TestAnnouncedSize has clients announce more than the budget in all. They hold only what they have sent.
func TestAnnouncedSize(t *testing.T) {
	t.Parallel()
	const clients, sent = 32, 200 << 10
	g := newRig(t, nil)
	var stalled []wire
	for range clients {
		c := g.dial(t, "boss")
		_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, 2<<20), make([]byte, sent)...))
		stalled = append(stalled, c)
	}
	testenv.Eventually(t, "the bytes are charged", func() bool { return g.used() >= clients*(sent-gate.FreeBytes) })
	if used := g.used(); used > clients*sent {
		t.Errorf("%d bytes are charged for %d", used, clients*sent)
	}
	if codes := errorCodes(g.dial(t, "boss").must(produceOf(1 << 20))); len(codes) > 0 {
		t.Error(codes)
	}
	for _, c := range stalled {
		_ = c.Close()
	}
	testenv.Eventually(t, "the memory is released", func() bool { return g.used() == 0 })
}

// TestBackPressure sends much more at once than the budget has room for. All of it is stored.
func TestBackPressure(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(s *Server) { s.config.Gate.Requests = gate.NewBudget(1 << 20) })
	const requests = 4
	q := produceOf(300 << 10)
	var clients sync.WaitGroup
	for range 8 {
		c := g.dial(t, "boss")
		clients.Go(func() {
			for range requests {
				_, _ = c.Write(frame(q))
			}
		})
		clients.Go(func() {
			for range requests {
				if a, err := c.receive(q); err != nil || len(errorCodes(a)) > 0 {
					t.Errorf("%+v, %v", a, err)
				}
			}
		})
	}
	clients.Wait()
	testenv.Eventually(t, "the memory is released", func() bool { return g.used() == 0 })
}

// TestLongPollYields has a fetch wait with much memory. It returns when another request needs that.
func TestLongPollYields(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(s *Server) { s.config.Gate.Requests = gate.NewBudget(1 << 20) })
	q := example(kmsg.Fetch, 4, "payroll", "").(*kmsg.FetchRequest)
	q.MinBytes, q.MaxWaitMillis = 1, 300_000
	c := g.dial(t, "boss")
	_, _ = c.Write(frame(multiply(q, 1, 900)))
	testenv.Eventually(t, "the fetch is charged", func() bool { return g.used() > 400<<10 })
	g.dial(t, "boss").must(produceOf(400 << 10))
	if _, err := c.receive(q); err != nil {
		t.Error(err)
	}
}

// TestGatheringFetchYields has a fetch hold records while it waits for more. It returns when memory gets short.
func TestGatheringFetchYields(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	c, q := g.dial(t, "boss"), example(kmsg.Fetch, 4, "shop.orders", "").(*kmsg.FetchRequest)
	c.must(produceOf(400 << 10))
	q.MinBytes, q.MaxWaitMillis = 1<<20, 300_000
	_, _ = c.Write(frame(q))
	answered := make(chan error, 1)
	go func() {
		_, err := c.receive(q)
		answered <- err
	}()
	other := gate.Account{Budget: g.config.Gate.Responses}
	testenv.Eventually(t, "the fetch returns", func() bool { return !other.Take(rigBudget) && len(answered) > 0 })
	if err := <-answered; err != nil {
		t.Error(err)
	}
}

// TestSharedConnections refuses a client while another protocol has all connections.
func TestSharedConnections(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	connections := g.config.Gate.Connections
	testenv.Eventually(t, "no client is connected", func() bool { return connections.Take(rigConnections) })
	if !g.dial(t, "").ended() {
		t.Error("a connection over the limit was accepted")
	}
	connections.Give(1)
	g.dial(t, "boss").must(produceOf(1))
}

// TestPanic has a handler panic in one of its goroutines. Only that connection ends.
func TestPanic(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(s *Server) {
		s.calls[kmsg.Metadata].handle = func(r *call, q kmsg.Request) (kmsg.Response, error) {
			parts := r.workers()
			parts.Go(func() { panic("a defect") })
			parts.Wait()
			return q.ResponseKind(), nil
		}
	})
	g.lines()
	if _, err := g.dial(t, "boss").call(&kmsg.MetadataRequest{}); err == nil {
		t.Error("the call was answered")
	}
	if lines := g.lines(); len(lines) != 1 || lines[0]["level"] != "ERROR" {
		t.Errorf("the log has %v", lines)
	}
	g.dial(t, "boss").must(produceOf(1))
}

func TestLoginTimeout(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(s *Server) { s.config.Gate.Connections = gate.NewConnections(rigConnections, testenv.LoginTimeout) })
	known := g.dial(t, "boss")
	testenv.AwaitDisconnects(t, g.address, map[string]testenv.Stall{
		"silent":          {},
		"endless request": {First: "\x00\x00\x10\x00", Again: "\x00"},
		"only versions":   {Again: string(frame(&kmsg.ApiVersionsRequest{}))},
		"only handshakes": {Again: string(frame(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: plain}))},
	})
	known.must(produceOf(1))
}

// TestSilentClientWithoutTokens: a client that needs no login may wait long before its first request. Until then, it
// gives way to other clients.
func TestSilentClientWithoutTokens(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(s *Server) {
		s.config.Gate = gate.New(access.Tokens{}, gate.Limits{
			Connections: 3, RequestBytes: rigBudget, ResponseBytes: rigBudget, LoginTimeout: time.Nanosecond,
		})
	})
	testenv.Eventually(t, "no client is connected", func() bool { return g.config.Gate.Connections.Used() == 0 })
	first, second := g.dial(t, ""), g.dial(t, "")
	for range 2 {
		g.dial(t, "").must(produceOf(1))
	}
	second.must(produceOf(1))
	if !first.ended() {
		t.Error("the oldest silent connection is still open")
	}
}
