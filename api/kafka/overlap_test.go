package kafka

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/gate"
	"leat/internal/testenv"
	"leat/log/bus"
)

// gatedNode lets appends wait until open is closed.
type gatedNode struct {
	Node
	open    chan struct{}
	waiting atomic.Int32
}

func (n *gatedNode) Append(ctx context.Context, a bus.Append) (bus.Appended, error) {
	n.waiting.Add(1)
	<-n.open
	return n.Node.Append(ctx, a)
}

// TestSmallRequestsOverlap sends a small request for each partition without waiting for answers, as librdkafka does.
func TestSmallRequestsOverlap(t *testing.T) {
	t.Parallel()
	const partitions = 200
	for name, c := range map[string]struct {
		budget         int64
		others, atOnce int32 // others are the extra requests of other connections
	}{
		"with memory to spare":     {rigBudget, 0, maxOverlappingSmall},
		"beside other connections": {rigBudget, maxExtraOverlapping - 10, maxOverlapping + 10},
		"without":                  {gate.FreeBytes, 0, maxOverlapping},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := &gatedNode{open: make(chan struct{})}
			g := newRig(t, func(s *Server) {
				node.Node, s.config.Node = s.config.Node, node
				s.config.Gate.Requests = gate.NewBudget(c.budget)
				s.extraOverlapping.Store(c.others)
			})
			open := sync.OnceFunc(func() { close(node.open) })
			defer open()
			g.createTopic(t, "wide", partitions)
			var requests []kmsg.Request
			var frames [][]byte
			for p := range int32(partitions) {
				q := produceBatch(sentBatch(t, kgo.NoCompression(), -1, 0, 2)).(*kmsg.ProduceRequest)
				q.Topics[0].Topic, q.Topics[0].Partitions[0].Partition, q.TimeoutMillis = "wide", p, 60_000
				requests, frames = append(requests, q), append(frames, frame(q))
			}
			w := g.dial(t, "boss")
			go w.Write(slices.Concat(frames...)) // receive reports a failure
			testenv.Eventually(t, "the requests overlap", func() bool { return node.waiting.Load() >= c.atOnce })
			if waiting, used := node.waiting.Load(), g.used(); waiting != c.atOnce || used < int64(waiting-maxOverlapping)*workerBytes {
				t.Errorf("%d requests overlap, and are charged with %d bytes", waiting, used)
			}
			open()
			for p, q := range requests {
				a, err := w.receive(q)
				if err != nil {
					t.Fatal(err)
				}
				if got := a.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; got.Partition != int32(p) || got.ErrorCode != 0 {
					t.Fatalf("answer %d is %+v", p, got)
				}
			}
			testenv.Eventually(t, "the memory is released", func() bool {
				return g.used() == 0 && g.extraOverlapping.Load() == c.others
			})
		})
	}
}
