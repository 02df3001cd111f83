package kafka

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/gate"
	"leat/internal/memory"
	"leat/internal/testenv"
)

// scarceRig returns a server whose pools have about 1 MiB each. They have to be empty when the test ends.
func scarceRig(t *testing.T) *rig {
	budget := memory.NewBudget(128 << 20)
	budget.Pool(memory.Keys).Add(budget.Total())
	requests, responses := budget.Pool(memory.Requests), budget.Pool(memory.Responses)
	g := newRig(t, func(s *Server) {
		s.limits.RequestBytes = 16 << 20
		s.config.Gate.Requests = gate.NewPoolBudget(requests, 0)
		s.config.Gate.Responses = gate.NewPoolBudget(responses, 0)
	})
	t.Cleanup(func() {
		testenv.Eventually(t, "the pools are empty", func() bool { return requests.Used() == 0 && responses.Used() == 0 })
	})
	return g
}

// TestScarceFetch: a fetch returns one batch of several, although even that takes more than the pool.
func TestScarceFetch(t *testing.T) {
	t.Parallel()
	const size = 900 << 10
	c := scarceRig(t).dial(t, "boss")
	for range 3 {
		c.must(produceOf(size))
	}
	q := example(kmsg.Fetch, 4, "shop.orders", "").(*kmsg.FetchRequest)
	asked := &q.Topics[0].Partitions[0]
	q.MaxBytes, asked.PartitionMaxBytes, asked.FetchOffset = 50<<20, 8<<20, 1
	if got := len(c.must(q).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches); got/size != 1 {
		t.Errorf("the answer has %d bytes of records", got)
	}
}

// TestStalledProducerGivesWay: batches that unpack to more than the pool are stored, although another client has
// stopped within a large request.
func TestStalledProducerGivesWay(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := scarceRig(t)
	stalled := g.dial(t, "boss")
	_, _ = stalled.Write(append(binary.BigEndian.AppendUint32(nil, 16<<20), make([]byte, 2<<20)...))
	testenv.Eventually(t, "the request is charged", func() bool { return g.used() > 15<<20 })
	if codes := g.produceTogether(t, 4, sentBatch(t, kgo.ZstdCompression(), -1, 0, 40_000)); len(codes) > 0 {
		t.Errorf("the error codes are %v", codes)
	}
	if refusals := g.lines(); !strings.Contains(fmt.Sprint(refusals), "a client that is this slow") {
		t.Errorf("the log has %v", refusals)
	}
}
