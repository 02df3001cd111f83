package peer

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/cluster/raftlog"
	"leat/internal/tick"
)

const (
	// endedPause is the time between two attempts to connect to a node whose process may be ending, and endedTries their
	// maximum number.
	endedPause = 20 * time.Millisecond
	endedTries = 10
	// inlineBytes of entries are written by the calling goroutine if no others are waiting: the
	// kernel buffers that much without delay.
	inlineBytes = 64 << 10
	// waitingBatches of entries may wait to be written. Their bytes are bounded by windowBytes.
	waitingBatches = 1024
)

var errReconnectLater = errors.New("the last attempt to connect has just failed")

// raftConn sends messages to one node. It connects when it has to, and again when a connection has broken.
// It drops messages that it cannot send, which raft expects of a network. It never returns an error: after
// one, dragonboat would send nothing for up to a second, and the votes of an election would be lost.
//
// Replicate messages have their own connection, so that heartbeats, votes and answers never wait behind
// entries. Raft needs no order between the two: the commit index in a heartbeat is never beyond what the
// receiver has acknowledged.
//
// One goroutine uses it.
type raftConn struct {
	urgent, entries link
	end             context.CancelFunc
	waiting         chan pb.MessageBatch // for the goroutine that writes entries
	pending         atomic.Int64         // bytes of the batches that wait or are being written
	writing         sync.WaitGroup
	flows           sync.Map // raftio.NodeInfo → *flow, of the replicas that entries were sent to
}

var _ raftio.IConnection = (*raftConn)(nil)

func newRaftConn(ctx context.Context, n *Network, node string) *raftConn {
	life, end := context.WithCancel(n.life)
	c := &raftConn{end: end, waiting: make(chan pb.MessageBatch, waitingBatches)}
	c.urgent = link{network: n, node: node, life: life, broken: func() {}, reports: true}
	c.entries = link{network: n, node: node, life: life, broken: c.lost}
	c.pending.Add(1)
	c.writing.Go(func() {
		defer context.AfterFunc(ctx, end)()
		// Connect now, so that the first entries of a new leader need not wait for a handshake.
		if err := c.entries.connect(); err != nil {
			c.entries.dropped(err)
		}
		c.pending.Add(-1)
		for batch := range c.waiting {
			size := batch.SizeUpperLimit()
			c.entries.deliver(&batch)
			c.pending.Add(-int64(size))
		}
	})
	return c
}

// Close closes the connections.
func (c *raftConn) Close() {
	c.end()
	close(c.waiting)
	c.writing.Wait()
	c.urgent.watching.Wait()
	c.entries.watching.Wait()
}

// SendMessageBatch sends a batch or drops it. Dragonboat reuses the memory of the messages afterwards, but not
// that of their entries.
func (c *raftConn) SendMessageBatch(batch pb.MessageBatch) error {
	batch.Requests = c.urgent.network.dropProposals(batch.Requests)
	batch.Requests = c.urgent.network.dropLeading(batch.Requests)
	batch.Requests = c.urgent.network.screenSent(batch.Requests)
	if err := c.urgent.connect(); err != nil {
		c.urgent.dropped(err)
		return nil
	}
	urgent, entries := batch, batch
	urgent.Requests, entries.Requests = nil, nil
	for _, m := range batch.Requests {
		if m.Type != pb.Replicate {
			c.urgent.network.campaigns.note(&m)
			urgent.Requests = append(urgent.Requests, m)
			continue
		}
		m.Entries = raftlog.Sendable(m.Entries) // raft sends the rest again, as if it had been lost
		if c.flow(&m).admit(&m) {
			entries.Requests = append(entries.Requests, m)
		}
	}
	if len(urgent.Requests) > 0 {
		c.urgent.deliver(&urgent)
	}
	if len(entries.Requests) > 0 {
		c.sendEntries(entries)
	}
	return nil
}

func (c *raftConn) sendEntries(batch pb.MessageBatch) {
	size := batch.SizeUpperLimit()
	if c.pending.Load() == 0 && size <= inlineBytes {
		c.entries.deliver(&batch)
		return
	}
	c.pending.Add(int64(size))
	select {
	case c.waiting <- batch:
	default:
		c.pending.Add(-int64(size))
		c.lost()
	}
}

// flow returns the flow to the receiver of a message.
func (c *raftConn) flow(m *pb.Message) *flow {
	id := raftio.NodeInfo{ShardID: m.ShardID, ReplicaID: m.To}
	f, ok := c.flows.Load(id)
	if !ok {
		f = c.urgent.network.flow(id)
		c.flows.Store(id, f)
	}
	return f.(*flow)
}

// lost informs the flows that messages in flight may be lost.
func (c *raftConn) lost() {
	c.flows.Range(func(_, f any) bool {
		f.(*flow).lost()
		return true
	})
}

// link is one of the connections of a raftConn. One goroutine uses it.
type link struct {
	sender
	network  *Network
	node     string
	life     context.Context
	broken   func()       // called when a connection has ended
	reports  bool         // tell Network.Ended when the process of the node has ended
	gone     *atomic.Bool // the connection has ended
	tryAt    time.Time    // while there is no connection
	watching sync.WaitGroup
}

// deliver sends a batch or drops it.
func (l *link) deliver(batch *pb.MessageBatch) {
	err := l.connect()
	if err == nil {
		if err = l.send(batch, batch.SizeUpperLimit()); err == nil {
			return
		}
		_ = l.conn.Close()
		l.gone.Store(true)
	}
	l.dropped(err)
	l.broken()
}

func (l *link) dropped(err error) {
	l.network.logger.Debug("messages were dropped", "to", l.node, "error", err)
}

// connect connects if there is no connection, unless that has just failed.
func (l *link) connect() error {
	if l.gone != nil && !l.gone.Load() {
		return nil
	}
	if time.Now().Before(l.tryAt) {
		return errReconnectLater
	}
	conn, err := l.network.dial(l.life, l.node, kindRaft)
	if err != nil {
		l.tryAt = time.Now().Add(reconnectPause)
		return err
	}
	gone := new(atomic.Bool)
	l.conn, l.gone = conn, gone
	l.watching.Go(func() {
		defer context.AfterFunc(l.life, func() { _ = conn.tcp.Close() })()
		_, _ = conn.Read(make([]byte, 1)) // the other side sends nothing: it returns when the connection has ended
		gone.Store(true)
		_ = conn.Close()
		l.broken()
		if l.reports {
			l.reportEnd()
		}
	})
	return nil
}

// reportEnd reports the end of the node's process if its machine answers that nobody listens on the port. It is called
// after a connection has ended.
func (l *link) reportEnd() {
	for range endedTries {
		ctx, cancel := context.WithTimeout(l.life, helloTimeout)
		err := l.network.Probe(ctx, l.node, nil)
		cancel()
		if errors.Is(err, syscall.ECONNREFUSED) {
			select {
			case l.network.Ended <- l.node:
			case <-l.life.Done():
			}
			return
		}
		if err == nil || tick.Sleep(l.life, endedPause) != nil {
			return
		}
	}
}
