package kafka

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/gate"
	"leat/log/bus"
)

// A node that is cut off, or whose disk hangs, withdraws: it sends its clients to the other nodes. Error codes are not
// enough for that. librdkafka asks the broker that it used last for metadata, and Java's client one without requests in
// flight, so both would keep asking this node. Leader epochs do not tell them that its answers are old. So the node
//
//   - names itself neither as a leader nor as a coordinator, and lists the unreachable brokers too;
//   - closes a connection soon after such an answer, so that the client chooses another broker;
//   - interrupts the requests in progress, and lets no new one wait for other nodes.
//
// It still accepts connections, because it may be the only address that a client knows.
const (
	// referralLinger is how long a connection stays open after a referral. A client that has just connected needs the
	// answers to its first few requests.
	referralLinger = 250 * time.Millisecond
	// interruptGrace is how long an interrupted request has for its answer. It may be blocked by the disk.
	interruptGrace = time.Second
	// maxBlocked limits the requests in progress while the disk hangs. Each may keep its connection slot until the disk
	// responds.
	maxBlocked = 64
)

// availability interprets Cluster.Serving for Kafka's clients. Its methods do not wait for a disk that is known to
// hang.
type availability struct{ cluster Cluster }

// reason returns why clients should not use this node for a shard, or "". A node that catches up is no obstacle,
// because it names the leader. The clients of a lone node have no other choice than to wait.
func (a availability) reason(shard uint64) bus.Reason {
	if reason := a.cluster.Serving(shard).Reason; reason != bus.CatchingUp && !a.cluster.Lone() {
		return reason
	}
	return ""
}

// serves reports whether clients may use this node for a shard. Shards lose their leaders at different times, so one
// may still seem to be in an election when the node withdraws.
func (a availability) serves(shard uint64) bool { return a.reason(shard) == "" && !a.withdrawn() }

// diskHangs reports whether a look at a partition may block, even Topics.Locate.
func (a availability) diskHangs() bool { return a.reason(bus.MetaShard) == bus.DiskHangs }

// withdrawn reports whether this node can serve no shard, while other nodes may.
func (a availability) withdrawn() bool {
	if a.reason(bus.MetaShard) != bus.CutOff {
		return a.diskHangs()
	}
	return !slices.ContainsFunc(a.cluster.Shards(), func(s bus.Shard) bool {
		return s.LeaderID != 0 && a.reason(s.ID) == ""
	})
}

// uninformed reports whether other nodes may know a leader that this one does not.
func (a availability) uninformed() bool {
	return a.withdrawn() || slices.ContainsFunc(a.cluster.Shards(), func(s bus.Shard) bool {
		return s.LeaderID == 0 && a.reason(s.ID) == bus.CutOff
	})
}

// interruptOnWithdrawal interrupts the requests in progress each time the node withdraws, until ctx ends.
func (s *Server) interruptOnWithdrawal(ctx context.Context, listener *gate.Listener[*conn]) {
	for before := false; ; {
		changed := s.config.Node.ServingChanged()
		now := s.brokers.withdrawn()
		if now && !before {
			for _, c := range listener.All() {
				if c.busy.Load() > 0 {
					c.interrupt()
					c.closeAfter(interruptGrace)
				}
			}
		}
		before = now
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

func (c *conn) closeAfter(d time.Duration) *time.Timer {
	return time.AfterFunc(d, func() { _ = c.Close() })
}

// handleWithdrawn is like handle, but the request fails wherever it would wait.
func (r *call) handleWithdrawn() (kmsg.Response, error) {
	if r.server.brokers.diskHangs() {
		defer r.server.blocked.Add(-1)
		if r.server.blocked.Add(1) > maxBlocked {
			return nil, errClose
		}
		defer r.closeAfter(interruptGrace).Stop()
	}
	if !r.served.public {
		ctx, cancel := context.WithCancel(r.ctx)
		cancel()
		r.ctx = ctx
	}
	return r.handle()
}

// refer makes the client ask another broker next time, if that may know more. The calls that name brokers use it.
func (r *call) refer() {
	if r.closeAt.IsZero() && r.server.brokers.uninformed() {
		r.closeAt = time.Now().Add(referralLinger)
	}
}

// substitute returns another broker if this node has withdrawn, otherwise noBroker. Old versions of Metadata name it
// in place of unknown leaders. KafkaJS discards a whole response in which a partition has an error, and asks again
// where it is connected, so it would never leave this node. The other broker corrects a wrong guess.
func (b brokers) substitute() broker {
	if !b.withdrawn() {
		return noBroker
	}
	others := b.all()[1:]
	if len(others) == 0 {
		return noBroker
	}
	return others[rand.IntN(len(others))]
}

// fillLeaders names a broker as the leader of the partitions that have none.
func fillLeaders(partitions []kmsg.MetadataResponseTopicPartition, id int32) {
	only := []int32{id}
	for i := range partitions {
		if p := &partitions[i]; p.Leader == noBroker.id {
			p.Leader, p.Replicas, p.ISR, p.ErrorCode = id, only, only, 0
		}
	}
}

// redirectCode is like codeOf, but returns redirect if the request has failed because it was interrupted.
func (r *call) redirectCode(err error, redirect *kerr.Error) int16 {
	if r.ctx.Err() != nil && readCode(err) == kerr.NotLeaderForPartition.Code {
		return redirect.Code
	}
	return codeOf(err)
}

// locate is like Topics.Locate, but does not block. While the disk hangs, all partitions are unknown and offline.
func (r *call) locate(topic string, partition int32) (bus.Location, bool) {
	if r.server.brokers.diskHangs() {
		return bus.Location{Offline: true}, false
	}
	return r.server.config.Node.Locate(topic, partition)
}
