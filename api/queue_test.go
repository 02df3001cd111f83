package api

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"leat/api/node"
	"leat/log"
	"leat/log/bus"
	"leat/log/crashfs"
)

var anyReceipt = regexp.MustCompile(`,"receipt":"([\w-]+)"`)

// wantJobs leases jobs, and checks the response without its receipts.
func (s *testServer) wantJobs(want, path string) {
	s.t.Helper()
	if got := anyReceipt.ReplaceAllString(s.do("GET", path, http.NoBody).body, ""); got != want {
		s.t.Errorf("%s:\n got %s\nwant %s", path, got, want)
	}
}

// TestQueue: every record goes to one worker, comes again after it has failed, and ends among the dead letters.
func TestQueue(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const path = "/broker/queue/t/g?limit=2&max_attempts=2"
	s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=1", "a\nb\nc\n")
	s.wantJobs(`{"messages":[{"offset":0,"partition":1,"value":"a","attempt":1},{"offset":1,"partition":1,"value":"b","attempt":1}],"count":2}`, path)
	s.wantJobs(`{"messages":[{"offset":2,"partition":1,"value":"c","attempt":1}],"count":1}`, path)
	s.want(200, `{"messages":[],"count":0}`, "GET", path+"&wait_ms=20", "")
	const records = `{"topic":"t","group":"g","records":[{"partition":1,"offset":%s}]}`
	s.want(200, `{"ok":true,"settled":1}`, "POST", "/broker/ack", fmt.Sprintf(records, `0,"attempt":1`))
	s.want(200, `{"ok":true,"settled":1}`, "POST", "/broker/ack", fmt.Sprintf(records, "0"))
	s.want(200, `{"ok":true,"settled":1}`, "POST", "/broker/nack", fmt.Sprintf(records, "1"))
	s.wantJobs(`{"messages":[{"offset":1,"partition":1,"value":"b","attempt":2}],"count":1}`, path)
	s.want(200, "", "POST", "/broker/commit", `{"topic":"t","group":"g","partition":1,"offset":0}`)
	s.wantPart("/broker/topics/t/groups",
		`{"partition":1,"committed_offset":0,"next_offset":3,"lag":2,"leased":2,"attempts":2,"delayed":0,"skipped":0}`)
	for attempt, extended := range []int{1, 0, 1} { // 0 stands for any
		record := "1"
		if attempt > 0 {
			record = fmt.Sprintf(`1,"attempt":%d`, attempt)
		}
		s.want(200, fmt.Sprintf(`{"ok":true,"extended":%d}`, extended), "POST", "/broker/extend", fmt.Sprintf(records, record))
	}
	s.want(200, `{"messages":[],"count":0}`, "GET", path, "")
	s.wantError(400, "invalid_member", "POST", "/broker/extend", `{"topic":"t","group":"g","lease_ms":0,"records":[]}`)
	s.want(200, `{"ok":true,"settled":0}`, "POST", "/broker/nack", fmt.Sprintf(records, `1,"attempt":1`))
	s.want(200, `{"ok":true,"settled":1}`, "POST", "/broker/nack", fmt.Sprintf(records, `1,"attempt":2`))
	s.want(200, `{"messages":[],"count":0}`, "GET", path, "")
	s.wantPart("/broker/consume/t.g.dead/x/0",
		`"headers":{"leat-partition":"1","leat-offset":"1","leat-attempts":"2"}}],"count":1`)
	for body, code := range map[string]string{
		`{"topic":"t","group":"g"}`:                                                                      "missing_records",
		`{"topic":"t","group":"g","records":[{"partition":1}]}`:                                          "missing_offset",
		`{"topic":"t","group":"g","records":[1]}`:                                                        "invalid_member",
		`{"topic":"t","group":"g","records":{}}`:                                                         "invalid_member",
		`{"topic":"t","group":"g","records":[{"partition":1,"offset":0,"off":1}]}`:                       "unknown_member",
		`{"topic":"t","group":"g","records":[{"partition":1,"offset":0},{"partition":0.5}]}`:             "invalid_member",
		`{"topic":"t","group":"g","records":[{"partition":1,"offset":0}`:                                 "invalid_json",
		`{"topic":"t","group":"g","delay_ms":5,"records":[{"partition":1,"offset":0}]}`:                  "unknown_member",
		`{"topic":"t","group":"g","records":[{"partition":1,"offset":0},{"partition":1,"partition":0}]}`: "duplicate_member",
	} {
		s.wantError(400, code, "POST", "/broker/ack", body)
	}
	for record, code := range map[string]string{`{"offset":"x"}`: "invalid_member", `{"offset":-1,"partition":0}`: "invalid_member",
		`{"partition":0}`: "missing_offset"} {
		m := s.wantError(400, code, "POST", "/broker/ack", `{"topic":"t","group":"g","records":[{"partition":0,"offset":0},`+record+`]}`)
		if m["pointer"] != "/records/1/offset" {
			t.Errorf("%s: the pointer is %v", record, m["pointer"])
		}
	}
}

// TestQueueWaits: each of the workers that wait gets one of the records that arrive or fail.
func TestQueueWaits(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const workers = 10
	came := make(chan answer)
	for range workers {
		go func() { came <- s.do("GET", "/broker/queue/t/g?limit=1&wait_ms=30000", http.NoBody) }()
	}
	for i := range workers - 1 {
		s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", "x")
		if m := (<-came).json(t); m["count"] != 1.0 {
			t.Errorf("record %d: %v", i, m)
		}
	}
	s.want(200, `{"ok":true,"settled":1}`, "POST", "/broker/nack",
		`{"topic":"t","group":"g","records":[{"partition":0,"offset":3}]}`)
	if a := <-came; !strings.Contains(a.body, `"offset":3,"partition":0,"value":"x","attempt":2`) {
		t.Errorf("after the failure of record 3: %s", a.body)
	}
}

// TestQueueLongRecords: what does not fit into an answer is handed out to the next worker as if it had never been taken.
func TestQueueLongRecords(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	long := strings.Repeat("x", 700_000)
	for range 4 {
		s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", long)
	}
	for _, want := range []float64{2, 2, 0} {
		m := s.do("GET", "/broker/queue/t/g", nil).json(t)
		if m["count"] != want {
			t.Errorf("%v records instead of %v", m["count"], want)
		}
		for _, record := range m["messages"].([]any) {
			if attempt := record.(map[string]any)["attempt"]; attempt != 1.0 {
				t.Errorf("attempt %v", attempt)
			}
		}
	}
}

// compactedNode reads what compaction has left of its records.
type compactedNode struct {
	node.Services
	left *log.Partition
}

func (c compactedNode) Read(_ string, _ int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	return c.left.Read(from, maxBytes, buf)
}

// TestQueueOfCompactedTopic: records that compaction has removed are neither delivered nor waited for.
func TestQueueOfCompactedTopic(t *testing.T) {
	t.Parallel()
	partition, err := log.Open("/compacted", log.Options{FS: crashfs.New(0)})
	if err != nil {
		t.Fatal(err)
	}
	defer partition.Close()
	for i := range 3 {
		var b log.Block
		b.Add([]byte("k"), fmt.Append(nil, i))
		if _, err := partition.Append(log.Batch{RaftIndex: log.RaftIndex(i), Blocks: []log.Block{b}, Gap: 3}); err != nil {
			t.Fatal(err)
		}
	}
	s := withTopic(t, func(c *Config) { c.Node = compactedNode{c.Node, partition} })
	s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=0", strings.Repeat("x\n", int(partition.Next())))
	m := s.do("GET", "/broker/queue/t/g?limit=100", nil).json(t)
	if m["count"] != 3.0 {
		t.Errorf("%v records instead of 3", m["count"])
	}
	if left, _ := s.node.QueueStatus(bus.GroupOffset{Topic: "t", Group: "g"}); left.Jobs != 3 {
		t.Errorf("%d records are leased", left.Jobs)
	}
}

// TestQueueManyFailed: records that have failed too often are copied a few at a time, however many there are.
func TestQueueManyFailed(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	long := strings.Repeat("x", 700_000)
	for range 4 {
		s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", long)
	}
	for range 2 {
		s.want(200, "", "GET", "/broker/queue/t/g", "")
	}
	s.want(200, `{"ok":true,"settled":4}`, "POST", "/broker/nack",
		`{"topic":"t","group":"g","records":[{"partition":0,"offset":0},{"partition":0,"offset":1},{"partition":0,"offset":2},{"partition":0,"offset":3}]}`)
	var left []int // before each dead letter
	s.node.failAppends(func(context.Context, bus.Append) error {
		status, _ := s.node.QueueStatus(bus.GroupOffset{Group: "g", Topic: "t"})
		left = append(left, status.Jobs)
		return nil
	})
	s.want(200, `{"messages":[],"count":0}`, "GET", "/broker/queue/t/g?max_attempts=1", "")
	if fmt.Sprint(left) != "[4 4 2 2]" {
		t.Errorf("%v records were left before each dead letter", left)
	}
}

// TestHeadTakesNothing: a HEAD request has no body, so it neither takes records nor joins a group.
func TestHeadTakesNothing(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", "a")
	for _, path := range []string{"/broker/queue/t/g", "/broker/consume/t/g?member=a"} {
		if a := s.do("HEAD", path, nil); a.status != 200 || a.body != "" {
			t.Errorf("%s: %d %s", path, a.status, a.body)
		}
	}
	s.wantPart("/broker/topics/t/groups", `"groups":[]`)
	s.wantPart("/broker/queue/t/g", `"attempt":1,`)
}
