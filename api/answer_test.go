package api

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// consumed is an answer of consume.
type consumed struct {
	Messages []struct {
		Offset int
		Value  string `json:"value"`
		Base64 []byte `json:"value_b64"`
	}
	Count     int
	Next      int  `json:"next_offset"`
	Committed *int `json:"committed_offset"`
	Truncated bool
	Skipped   int
}

// slowReader asks for records and reads no more than the head of the answer.
func (s *testServer) slowReader(path string) (net.Conn, *http.Response) {
	s.t.Helper()
	c := s.dial()
	s.t.Cleanup(func() { _ = c.Close() })
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
	response, err := http.ReadResponse(bufio.NewReaderSize(c, 512), nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return c, response
}

// fillLong produces records that make several answers, of bytes that a text has to escape.
func (s *testServer) fillLong(records int) (value string) {
	return s.fillWith(records, strings.Repeat("0123456789abcde\xff", 65_000))
}

// lossyValue takes about 1 MiB in an answer as text, which also has its base64.
var lossyValue = strings.Repeat("0123456789abcde\xff", 30_000)

func (s *testServer) fillWith(records int, value string) string {
	for range records {
		s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", value)
	}
	return value
}

// TestSlowReaders: what clients have not taken of their answers is in the log, not in memory.
// It measures the heap, so it is not parallel.
func TestSlowReaders(t *testing.T) {
	testenv.Slow(t)
	s := withTopic(t, nil)
	value := s.fillLong(14)
	const readers, each = 20, 4 << 20
	before := liveHeap()
	var answers []*http.Response
	for range readers {
		_, response := s.slowReader("/broker/consume/t/g/0?encoding=b64&limit=1000")
		answers = append(answers, response)
	}
	if held := liveHeap() - before; held > readers*each {
		t.Errorf("%d slow readers hold %d MiB, %d each", readers, held>>20, held/readers)
	}
	if counted := s.server.Usage().AnswerBytes; counted > readers*each || counted < readers*int64(len(value)) {
		t.Errorf("%d bytes are counted", counted)
	}
	for _, response := range answers[:3] {
		var got consumed
		if err := json.NewDecoder(response.Body).Decode(&got); err != nil {
			t.Fatal(err)
		}
		if got.Count != len(got.Messages) || got.Count < 10 || got.Next != got.Count || !got.Truncated {
			t.Errorf("%d messages, count %d, next %d, truncated %v", len(got.Messages), got.Count, got.Next, got.Truncated)
		}
		for i, m := range got.Messages {
			if m.Offset != i || string(m.Base64) != value {
				t.Fatalf("message %d is not what was produced", i)
			}
		}
	}
}

// TestAnswerBudget: where too much is held for slow clients long answers become shorter.
func TestAnswerBudget(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.AnswerBytes = 16 << 20 })
	s.fillLong(14)
	s.want(200, "", "POST", "/kv/app/large", strings.Repeat("v", 1<<20))
	s.want(200, "", "GET", "/kv/app/large", "")
	const long = "/broker/consume/t/g/0?encoding=b64&limit=1000"
	var slow []net.Conn
	shortened := false
	for !shortened && len(slow) < 20 {
		c, response := s.slowReader(long)
		slow = append(slow, c)
		shortened = response.StatusCode == 200 && response.ContentLength < 2<<20
	}
	if !shortened || len(slow) < 2 {
		t.Fatalf("%d slow readers, the last shortened: %v", len(slow), shortened)
	}
	s.want(200, "", "GET", long, "")
	s.want(200, "", "GET", "/kv/app/large", "")
	s.want(200, "", "GET", "/broker/topics/t", "")
	for _, c := range slow {
		_ = c.Close()
	}
	testenv.Eventually(t, "the budget is given back", func() bool { return s.server.Usage().AnswerBytes == 0 })
	s.want(200, "", "GET", long, "")
	s.want(200, "", "HEAD", long, "")
	s.want(200, "", "GET", "/kv/app/large", "")
	s.client.CloseIdleConnections()
	testenv.Eventually(t, "the budget is given back", func() bool { return s.server.Usage().AnswerBytes == 0 })
}

// inParts has no budget for long answers that are built whole.
func inParts(c *Config) { c.Limits.AnswerBytes = 64 << 20 }

// TestLongAnswerIsWhole: a long answer is JSON of the length that was announced, also as text,
// and where records went away while it was taken.
func TestLongAnswerIsWhole(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, budget := range []func(*Config){nil, inParts} {
		s := withTopic(t, budget)
		value := strings.ReplaceAll(s.fillWith(12, lossyValue), "\xff", "\uFFFD")
		var got consumed
		if err := json.Unmarshal([]byte(s.do("GET", "/broker/consume/t/g/0?offset=1&limit=9", http.NoBody).body), &got); err != nil {
			t.Fatal(err)
		}
		if got.Count != 9 || got.Next != 10 || got.Truncated || len(got.Messages) != 9 || got.Messages[8].Value != value {
			t.Errorf("count %d, next %d, truncated %v", got.Count, got.Next, got.Truncated)
		}
		testenv.Eventually(t, "the budget is given back", func() bool {
			s.client.CloseIdleConnections()
			return s.server.Usage().AnswerBytes == 0
		})
	}
}

// TestDisturbedAnswer: records that go away while a long answer is taken are missing in one that
// is built in parts, which says so, and not in one that was built whole.
func TestDisturbedAnswer(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	trim := func(s *testServer) { s.node.trim("t", 11) }
	for name, c := range map[string]struct {
		budget  func(*Config)
		disturb func(*testServer)
		all     bool
	}{
		"whole":   {nil, trim, true},
		"trimmed": {inParts, trim, false},
		"another topic": {inParts, func(s *testServer) {
			s.want(200, "", "DELETE", "/broker/topics/t", "")
			s.want(200, "", "POST", "/broker/topics", `{"name":"t","partitions":4}`)
			for range 14 {
				s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", strings.Repeat("other", 100_000))
			}
		}, false},
	} {
		s := withTopic(t, c.budget)
		value := strings.ReplaceAll(s.fillWith(12, lossyValue), "\xff", "\uFFFD")
		_, response := s.slowReader("/broker/consume/t/g/0?limit=1000")
		c.disturb(s)
		body, err := io.ReadAll(response.Body)
		var got consumed
		if err != nil || int64(len(body)) != response.ContentLength || json.Unmarshal(body, &got) != nil {
			t.Fatalf("%s: %d bytes of %d, %v", name, len(body), response.ContentLength, err)
		}
		if got.Count != len(got.Messages) || got.Count == 0 || (got.Count == 12) != c.all || got.Next != got.Messages[got.Count-1].Offset+1 || got.Messages[got.Count-1].Value != value {
			t.Errorf("%s: %d messages, count %d, next %d", name, len(got.Messages), got.Count, got.Next)
		}
	}
}
