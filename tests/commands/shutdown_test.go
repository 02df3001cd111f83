package commands

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// rawConn is a connection on which a test speaks HTTP by hand.
type rawConn struct {
	net.Conn
	r *bufio.Reader
}

func openRaw(t testing.TB, server string) *rawConn {
	t.Helper()
	u, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp", u.Host)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(testenv.Patience)); err != nil {
		t.Fatal(err)
	}
	return &rawConn{Conn: c, r: bufio.NewReader(c)}
}

func (c *rawConn) send(t testing.TB, text string) {
	t.Helper()
	if _, err := c.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
}

// expect reads a line that begins with prefix, and the empty line after it.
func (c *rawConn) expect(t testing.TB, prefix string) {
	t.Helper()
	line, err := c.r.ReadString('\n')
	if err != nil || !strings.HasPrefix(line, prefix) {
		t.Fatalf("%q, %v instead of %q", line, err, prefix)
	}
	if _, err := c.r.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
}

// checkNotListening returns nil once nothing listens at the address of a server.
func checkNotListening(server string) error {
	u, err := url.Parse(server)
	if err != nil {
		return err
	}
	c, err := net.Dial("tcp", u.Host)
	if err != nil {
		return nil
	}
	return errors.Join(errors.New("it still listens"), c.Close())
}

// TestShutdownAnswersWhatIsInFlight sends SIGTERM to a node under load. It has to answer the requests in flight, exit
// in time, and keep all acknowledged records.
func TestShutdownAnswersWhatIsInFlight(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := start(t, dir)
	c := nodetest.Dial(t, server.URL)
	c.MustPost(t, "/broker/topics", map[string]any{"name": "events", "partitions": 1})
	c.MustPost(t, "/broker/topics", map[string]any{"name": "quiet", "partitions": 1})
	c.MustStart(t, []byte(`{"name":"copy","source":{"topic":"quiet"}}`))

	load := startLoad(t, server.URL)
	poll := make(chan error, 1)
	go func() {
		_, err := c.Get(t.Context(), "/broker/consume/quiet/g/0", url.Values{"wait_ms": {"30000"}})
		poll <- err
	}()
	follow := followUntilEnd(t, c)
	half := openRaw(t, server.URL)
	half.send(t, "POST /broker/topics/events/produce HTTP/1.1\r\nHost: localhost\r\nContent-Length: 8\r\nExpect: 100-continue\r\n\r\n")
	half.expect(t, "HTTP/1.1 100")
	load.await(t, 200)

	type end struct {
		exit int
		took time.Duration
	}
	ended := make(chan end, 1)
	go func() {
		exit, took := server.Terminate(t)
		ended <- end{exit, took}
	}()
	testenv.Succeeds(t, "the server stops to accept", func() error { return checkNotListening(server.URL) })
	half.send(t, "the rest")
	response, err := http.ReadResponse(half.r, nil)
	if err != nil {
		t.Fatalf("the request that had begun has no answer: %v", err)
	}
	if response.StatusCode != http.StatusOK {
		t.Errorf("the request that had begun: %s", response.Status)
	}
	_ = response.Body.Close()
	if err := <-poll; err != nil {
		t.Errorf("the long poll: %v", err)
	}
	if err := <-follow; errorCode(err) != "shutting_down" {
		t.Errorf("the followed result ends with %v, not with shutting_down", err)
	}
	if e := <-ended; e.exit != exitOK {
		t.Errorf("exit %d after %s, the log:\n%s", e.exit, e.took, server.Logs)
	}
	acknowledged := load.stop()
	checkAcknowledged(t, start(t, dir), acknowledged)
}

// TestShutdownTimesOut checks that clients which stall in sending or reading do not keep a node from exiting with code
// 0.
func TestShutdownTimesOut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	server := start(t, t.TempDir())
	c := nodetest.Dial(t, server.URL)
	c.MustPost(t, "/broker/topics", map[string]any{"name": "big", "partitions": 1})
	megabyte := []byte(strings.Repeat("x", 1<<20-100))
	for range 16 {
		_, err := c.Call(t.Context(), client.Request{Method: http.MethodPost, Path: "/broker/topics/big/produce", Body: megabyte})
		if err != nil {
			t.Fatal(err)
		}
	}
	silent := openRaw(t, server.URL)
	silent.send(t, "POST /broker/topics/big/produce HTTP/1.1\r\nHost: localhost\r\nContent-Length: 8\r\nExpect: 100-continue\r\n\r\n")
	silent.expect(t, "HTTP/1.1 100")
	deaf := openRaw(t, server.URL)
	deaf.send(t, "GET /broker/consume/big/g/0?limit=16 HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if line, err := deaf.r.ReadString('\n'); err != nil || !strings.HasPrefix(line, "HTTP/1.1 200") {
		t.Fatalf("%q, %v", line, err)
	}
	// Without its own deadline, the shutdown would wait until the connections time out.
	const connectionTimeout = 30 * time.Second
	if exit, took := server.Terminate(t); exit != exitOK || took >= connectionTimeout {
		t.Errorf("exit %d after %s, the log:\n%s", exit, took, server.Logs)
	}
}

// followUntilEnd follows the results of query copy until the server ends the stream, with the error that it sends. It
// returns once the stream has begun.
func followUntilEnd(t *testing.T, c *nodetest.Client) <-chan error {
	t.Helper()
	response, err := c.Open(t.Context(), client.Request{Method: http.MethodGet, Path: "/queries/copy/results",
		Query: url.Values{"follow": {"1"}}})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		text = bytes.TrimSpace(text)
		var last struct{ Error, Message string }
		err = cmp.Or(err, json.Unmarshal(text[bytes.LastIndexByte(text, '\n')+1:], &last))
		ended <- cmp.Or[error](err, &client.Error{Code: last.Error, Message: last.Message})
	}()
	return ended
}

// load is a set of running producers.
type load struct {
	cancel context.CancelFunc
	wg     sync.WaitGroup
	count  atomic.Int64

	mu     sync.Mutex
	values map[int64]string // acknowledged, by offset
}

func startLoad(t *testing.T, server string) *load {
	ctx, cancel := context.WithCancel(t.Context())
	l := &load{cancel: cancel, values: make(map[int64]string)}
	for worker := range 8 {
		c := nodetest.Dial(t, server)
		l.wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				value := fmt.Sprintf("w%d-%d", worker, n)
				body, err := c.Call(ctx, client.Request{Method: http.MethodPost, Path: "/broker/topics/events/produce", Body: []byte(value)})
				if err != nil {
					return // the server is going away
				}
				var done struct {
					Offset int64 `json:"offset"`
				}
				if json.Unmarshal(body, &done) != nil {
					return
				}
				l.mu.Lock()
				l.values[done.Offset] = value
				l.mu.Unlock()
				l.count.Add(1)
			}
		})
	}
	t.Cleanup(func() { l.stop() })
	return l
}

func (l *load) await(t *testing.T, n int64) {
	t.Helper()
	testenv.Succeeds(t, "the load gets going", func() error {
		if have := l.count.Load(); have < n {
			return fmt.Errorf("%d of %d", have, n)
		}
		return nil
	})
}

func (l *load) stop() map[int64]string {
	l.cancel()
	l.wg.Wait()
	return l.values
}

func checkAcknowledged(t *testing.T, server *nodetest.Node, acknowledged map[int64]string) {
	t.Helper()
	records, err := readPartition(t.Context(), nodetest.Dial(t, server.URL), "events", 0)
	if err != nil {
		t.Fatal(err)
	}
	for offset, value := range acknowledged {
		if offset >= int64(len(records)) || records[offset] != value {
			t.Errorf("%q was acknowledged at offset %d and is not there", value, offset)
		}
	}
}

// readPartition returns all values of a partition. It fails if the offsets have gaps.
func readPartition(ctx context.Context, c *nodetest.Client, topic string, partition int) ([]string, error) {
	var records []string
	for next := (client.Fetch{Topic: topic, Partition: partition, Offset: new(int64(0)), Limit: pageRecords}); ; {
		page, err := c.Fetch(ctx, next)
		if err != nil || len(page.Records) == 0 {
			return records, err
		}
		next.Offset = &page.Next
		for _, m := range page.Records {
			if m.Offset != int64(len(records)) {
				return nil, errors.New("partition " + strconv.Itoa(partition) + " has offset " +
					strconv.FormatInt(m.Offset, 10) + " where " + strconv.Itoa(len(records)) + " is next")
			}
			records = append(records, string(m.Value))
		}
	}
}

// TestShutdownTransfersLeadership checks that other nodes lead and acknowledge writes while a stopping node still
// answers its open requests.
func TestShutdownTransfersLeadership(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	c := nodetest.Dial(t, m.url["a"])
	c.MustPost(t, "/broker/topics", map[string]any{"name": "events", "partitions": 1})
	var topic struct {
		Partitions []struct {
			Leader string `json:"leader"`
		} `json:"detail"`
	}
	testenv.Succeeds(t, "the partition has a leader", func() error {
		body, err := c.Get(t.Context(), "/broker/topics/events", nil)
		if err == nil {
			err = json.Unmarshal(body, &topic)
		}
		if err == nil && m.nodes[topic.Partitions[0].Leader] == nil {
			err = errors.New(string(body))
		}
		return err
	})
	leader := topic.Partitions[0].Leader
	half := openRaw(t, m.url[leader])
	half.send(t, "POST /broker/topics/events/produce HTTP/1.1\r\nHost: localhost\r\nContent-Length: 8\r\nExpect: 100-continue\r\n\r\n")
	half.expect(t, "HTTP/1.1 100")
	m.nodes[leader].Signal(t, syscall.SIGTERM)
	testenv.Succeeds(t, "the node stops to accept", func() error { return checkNotListening(m.url[leader]) })
	for id := range m.nodes {
		if id != leader {
			testenv.Succeeds(t, "another node takes a write", func() error {
				_, err := nodetest.Dial(t, m.url[id]).Call(t.Context(), client.Request{Method: http.MethodPost, Path: "/broker/topics/events/produce", Body: []byte("x")})
				return err
			})
		}
	}
	half.send(t, "the rest")
	response, err := http.ReadResponse(half.r, nil)
	if err != nil {
		t.Fatalf("the request that had begun has no answer: %v", err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusTemporaryRedirect {
		t.Errorf("the request that had begun: %s", response.Status)
	}
	if exit := m.nodes[leader].Await(t, "SIGTERM"); exit != exitOK {
		t.Errorf("exit %d, the log:\n%s", exit, m.nodes[leader].Logs)
	}
}

// TestSecondSignalEndsAtOnce: a second signal ends a server that is still draining. On a busy machine the server may have
// drained before the signal comes, and the test tries again.
func TestSecondSignalEndsAtOnce(t *testing.T) {
	t.Parallel()
	testenv.Succeeds(t, "the second signal ends the server", func() error { return signalTwice(t) })
}

func signalTwice(t *testing.T) error {
	t.Helper()
	c := start(t, t.TempDir())
	// A connection with half a request keeps the server draining.
	hold := openRaw(t, c.URL)
	hold.send(t, "POST /broker/topics HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\nExpect: 100-continue\r\n\r\n")
	hold.expect(t, "HTTP/1.1 100")
	for range 2 {
		if err := c.Cmd.Process.Signal(syscall.SIGINT); err != nil && !errors.Is(err, os.ErrProcessDone) {
			t.Fatal(err)
		}
		// The second signal has to find the first one handled.
		testenv.Succeeds(t, "the server stops to accept", func() error {
			select {
			case <-c.Exited:
				return nil
			default:
			}
			return checkNotListening(c.URL)
		})
	}
	select {
	case <-c.Exited:
	case <-time.After(testenv.Patience):
		t.Fatal("the server goes on after two signals")
	}
	if status, ok := c.Cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || !status.Signaled() {
		return fmt.Errorf("the server ended by itself: %v", c.Cmd.ProcessState)
	}
	return nil
}
