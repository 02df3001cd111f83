package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"log/slog"
	"net"
	"net/rpc"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	dbconfig "github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/fault"
	"leat/internal/simnet"
	"leat/internal/testenv"
)

// roll is the members as a test has them.
type roll struct {
	mu        sync.Mutex
	addresses map[string]string
	refuse    error // of Greet
	greeted   []Hello
	refused   []string
}

func (r *roll) Address(node string) (string, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a, ok := r.addresses[node]
	return a, ok
}

func (r *roll) Greet(h Hello, _ bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.greeted = append(r.greeted, h)
	return r.refuse
}

func (r *roll) Refused(by string, refusal *fault.Error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refused = append(r.refused, by+" "+refusal.Code)
}

// desk is what others call.
type desk struct{}

// Double answers twice the number.
func (desk) Double(n int, into *int) error { *into = 2 * n; return nil }

// Length answers the number of bytes.
func (desk) Length(b []byte, into *int) error { *into = len(b); return nil }

// side is a network with what it has received.
type side struct {
	*Network
	host     stack
	roll     *roll
	messages chan pb.MessageBatch
	chunks   chan pb.Chunk
}

// runVirtual runs a subtest in virtual time.
func runVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { testenv.VirtualTime(t, test) })
}

// stack is the TCP of a machine.
type stack interface {
	Dialer
	IP() string
	Listen(address string) (net.Listener, error)
}

// newHost returns a simulated machine. Its connections to itself cross link.
func newHost(t *testing.T, link simnet.Link) *simnet.Host {
	const ip = "127.0.0.1"
	n := simnet.New(testenv.Seed(t))
	n.SetLink(ip, ip, link)
	return n.Boot(ip)
}

// openPair opens the nodes a and b of the cluster x. Neither knows the address of the other.
func openPair(t *testing.T, link simnet.Link) (a, b *side) {
	t.Helper()
	host := newHost(t, link)
	return open(t, host, "x", "a"), open(t, host, "x", "b")
}

func open(t *testing.T, host stack, cluster, node string) *side {
	t.Helper()
	return openWith(t, host, cluster, node, nil, io.Discard)
}

func openWith(t *testing.T, host stack, cluster, node string, credentials *Credentials, warnings io.Writer) *side {
	t.Helper()
	l, err := host.Listen(host.IP() + ":0")
	if err != nil {
		t.Fatal(err)
	}
	s := &side{
		host: host, roll: &roll{addresses: make(map[string]string)},
		messages: make(chan pb.MessageBatch, 16), chunks: make(chan pb.Chunk, 16),
	}
	self := Hello{Cluster: cluster, Node: node, Replica: uint64(node[0]-'a') + 1, Incarnation: node + "1", URL: "http://" + node}
	logger := slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	if s.Network, err = New(self, 3, s.roll, l, host, desk{}, credentials, logger); err != nil {
		t.Fatal(err)
	}
	s.AcceptSnapshots(3, self.Replica)
	s.Create(dbconfig.NodeHostConfig{}, func(b pb.MessageBatch) { s.messages <- b }, func(c pb.Chunk) bool { s.chunks <- c; return c.ChunkId < 2 })
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// knows has a side find another one under a name.
func (s *side) knows(node string, other *side) {
	s.roll.addresses[node] = other.listener.Addr().String()
}

// dialRaw connects to a side without a hello, until the test ends.
func (s *side) dialRaw(t *testing.T) net.Conn {
	t.Helper()
	conn, err := s.host.DialContext(t.Context(), "tcp", s.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func code(err error) string {
	if f := fault.As(err); f != nil {
		return f.Code
	}
	return ""
}

func TestHello(t *testing.T) { testenv.VirtualTime(t, testHello) }
func testHello(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	stranger := open(t, a.host, "y", "c")
	a.knows("b", b)
	a.knows("d", b) // a wrong address
	a.knows("c", stranger)
	if err := a.Probe(t.Context(), "b", nil); err != nil {
		t.Fatal(err)
	}
	if got := b.roll.greeted; len(got) != 1 || got[0].Node != "a" || got[0].URL != "http://a" || got[0].Incarnation != "a1" {
		t.Errorf("the one that was called heard %+v", got)
	}
	if got := a.roll.greeted; len(got) != 1 || got[0].Node != "b" || got[0].URL != "http://b" {
		t.Errorf("the one that called heard %+v", got)
	}
	b.roll.refuse = fault.New(fault.Conflict, "identity_lost", "who are you?")
	for node, want := range map[string]string{"b": "identity_lost", "c": "other_cluster", "d": "other_node", "e": "not_a_member"} {
		if err := a.Probe(t.Context(), node, nil); code(err) != want {
			t.Errorf("%s: %v, want %s", node, err, want)
		}
	}
	if got := strings.Join(a.roll.refused, ","); !strings.Contains(got, "b identity_lost") {
		t.Errorf("refused by %s", got)
	}
}

// TestStrangers: what is no hello ends the connection, without much being read or
// kept, and the others are served on.
func TestStrangers(t *testing.T) { testenv.VirtualTime(t, testStrangers) }
func testStrangers(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	a.knows("b", b)
	long := binary.LittleEndian.AppendUint32([]byte(helloMagic), maxHelloBytes+1)
	for name, sent := range map[string][]byte{
		"nothing":    nil,
		"HTTP":       []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"TLS":        {0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03, 0x03, 0, 0, 0},
		"long":       long,
		"no JSON":    append(binary.LittleEndian.AppendUint32([]byte(helloMagic), 3), "abc"...),
		"dragonboat": append([]byte{0xAE, 0x7D}, bytes.Repeat([]byte{1}, 40)...),
	} {
		conn := b.dialRaw(t)
		if _, err := conn.Write(sent); err != nil {
			t.Fatal(err)
		}
		if name == "nothing" {
			// It may stay silent as long as a hello may take; the others do not wait.
			continue
		}
		if got, err := io.ReadAll(conn); err == nil && len(got) > 0 {
			t.Errorf("%s: answered %q", name, got)
		}
		conn.Close()
	}
	if err := a.Probe(t.Context(), "b", nil); err != nil {
		t.Error(err)
	}
}

func TestMessages(t *testing.T) { testenv.VirtualTime(t, testMessages) }
func testMessages(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	c, err := a.GetConnection(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	send := func(term uint64) {
		t.Helper()
		batch := pb.MessageBatch{SourceAddress: "a", Requests: []pb.Message{{Type: pb.Replicate, ShardID: 1, To: 2, Term: term, Entries: []pb.Entry{{Cmd: bytes.Repeat([]byte{7}, 3<<20)}}}}}
		if err := c.SendMessageBatch(batch); err != nil {
			t.Fatal(err)
		}
	}
	send(1) // nobody knows where b is: dropped
	a.roll.mu.Lock()
	a.knows("b", b)
	a.roll.mu.Unlock()
	var got pb.MessageBatch
	for arrived := false; !arrived; {
		send(2)
		select {
		case got = <-b.messages:
			arrived = true
		case <-time.After(10 * time.Millisecond):
		}
	}
	if m := got.Requests[0]; got.SourceAddress != "a" || m.Term != 2 || len(m.Entries[0].Cmd) != 3<<20 {
		t.Errorf("%s, term %d", got.SourceAddress, m.Term)
	}
	// A damaged frame ends the connection and is not taken; the next one is made anew.
	conn := c.(*raftConn).entries.conn
	if _, err := conn.Write([]byte{4, 0, 0, 0, 1, 2, 3, 4, 'x', 'x', 'x', 'x'}); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("something was answered")
	}
	for arrived := false; !arrived; {
		send(3)
		select {
		case got := <-b.messages:
			arrived = got.Requests[0].Term == 3
		case <-time.After(10 * time.Millisecond):
		}
	}
	c.Close()
}

// chunkOf is a chunk of two of a snapshot of shard 3, from a to b.
func chunkOf(index, id uint64) pb.Chunk {
	c := pb.Chunk{ShardID: 3, From: 1, ReplicaID: 2, Index: index, ChunkId: id, FileChunkId: id, ChunkCount: 2, Filepath: "snapshot"}
	if id == 0 {
		header := pb.SnapshotHeader{Version: 2}
		encoded := make([]byte, header.Size())
		n, err := header.MarshalTo(encoded)
		if err != nil {
			panic(err)
		}
		c.Data = append(binary.LittleEndian.AppendUint64(nil, uint64(n)), encoded[:n]...)
		c.Data = binary.BigEndian.AppendUint32(c.Data, crc32.ChecksumIEEE(encoded[:n]))
		c.Data = append(c.Data, make([]byte, noHeader-len(c.Data))...)
	}
	return c
}

// TestSnapshot: all chunks are taken by the time the last one has been sent. Raft would otherwise begin the next
// snapshot while a slow receiver still reads this one.
func TestSnapshot(t *testing.T) { testenv.VirtualTime(t, testSnapshot) }
func testSnapshot(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	a.knows("b", b)
	c, err := a.GetSnapshotConnection(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range uint64(2) {
		chunk := chunkOf(7, i)
		chunk.Data = append(chunk.Data, make([]byte, 1<<20-len(chunk.Data))...)
		if err := c.SendChunk(chunk); err != nil {
			t.Fatal(err)
		}
	}
	if len(b.chunks) != 2 {
		t.Fatalf("%d chunks were taken", len(b.chunks))
	}
	if got := <-b.chunks; got.ShardID != 3 || got.ChunkId != 0 || len(got.Data) != 1<<20 {
		t.Errorf("shard %d, chunk %d, %d bytes", got.ShardID, got.ChunkId, len(got.Data))
	}
}

func TestSnapshotOfARemovedReplica(t *testing.T) {
	testenv.VirtualTime(t, testSnapshotOfARemovedReplica)
}
func testSnapshotOfARemovedReplica(t *testing.T) {
	_, b := openPair(t, simnet.Link{})
	s := &arrival{network: b.Network, from: &Hello{Node: "a", Replica: 1}}
	send := func(id uint64) error {
		c := chunkOf(7, id)
		return s.chunk(framed(t, &c, c.Size())[frameHeader:])
	}
	if err := send(0); err != nil {
		t.Fatal(err)
	}
	b.RefuseSnapshots(3)
	if send(1) == nil || send(0) == nil {
		t.Error("a chunk was accepted")
	}
	if len(b.chunks) != 3 {
		t.Errorf("dragonboat got %d chunks, want the first and the two that drop it", len(b.chunks))
	}
}

// TestSnapshotToAStalledReceiver: the wait for the receiver ends when raft shuts down.
func TestSnapshotToAStalledReceiver(t *testing.T) {
	testenv.VirtualTime(t, testSnapshotToAStalledReceiver)
}
func testSnapshotToAStalledReceiver(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	a.knows("b", b)
	for range cap(b.chunks) - 1 { // there is room for the first chunk only
		b.chunks <- pb.Chunk{}
	}
	defer func() {
		for len(b.chunks) > 0 {
			<-b.chunks
		}
	}()
	ctx, shutDown := context.WithCancel(t.Context())
	defer shutDown()
	c, err := a.GetSnapshotConnection(ctx, "b")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = c.SendChunk(chunkOf(7, 0))
		_ = c.SendChunk(chunkOf(7, 1))
		c.Close()
	}()
	testenv.Eventually(t, "the first chunk is taken", func() bool { return len(b.chunks) == cap(b.chunks) })
	time.Sleep(stallTimeout / 4)
	select {
	case <-ended:
		t.Fatal("the sender has not waited for the receiver")
	default:
	}
	shutDown()
	select {
	case <-ended:
	case <-time.After(stallTimeout / 2):
		t.Fatal("the sender still waits")
	}
}

// TestShutdownBesideAFrozenNode: raft waits for its senders when it shuts down, so they must not wait for the receiver.
func TestShutdownBesideAFrozenNode(t *testing.T) {
	heartbeat := pb.MessageBatch{SourceAddress: "a", Requests: []pb.Message{{Type: pb.Heartbeat, ShardID: 1, From: 1, To: 2}}}
	for name, send := range map[string]func(ctx context.Context, from *side, freeze func()){
		"the hello for a snapshot": func(ctx context.Context, from *side, freeze func()) {
			freeze()
			_, _ = from.GetSnapshotConnection(ctx, "b")
		},
		"the hello for messages": func(ctx context.Context, from *side, freeze func()) {
			freeze()
			c, _ := from.GetConnection(ctx, "b")
			defer c.Close()
			_ = c.SendMessageBatch(heartbeat)
		},
		"a full send buffer": func(ctx context.Context, from *side, freeze func()) {
			c, _ := from.GetConnection(ctx, "b")
			defer c.Close()
			_ = c.SendMessageBatch(heartbeat)
			freeze()
			many := pb.MessageBatch{Requests: slices.Repeat(heartbeat.Requests, 1000)}
			for ctx.Err() == nil {
				_ = c.SendMessageBatch(many)
			}
		},
	} {
		runVirtual(t, name, func(t *testing.T) {
			n := simnet.New(testenv.Seed(t))
			frozen := n.Boot("127.0.0.2")
			a := open(t, n.Boot("127.0.0.1"), "x", "a")
			a.knows("b", open(t, frozen, "x", "b"))
			const shutdown = 100 * time.Millisecond
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(shutdown, cancel)
			began := time.Now()
			send(ctx, a, func() { frozen.Freeze(true) })
			if took := time.Since(began); took != shutdown {
				t.Errorf("the sender has returned after %v, want %v", took, shutdown)
			}
		})
	}
}

// TestSnapshotCut: of a snapshot that does not come to its end, and of one that another
// takes the place of, what has been stored is dropped.
func TestSnapshotCut(t *testing.T) { testenv.VirtualTime(t, testSnapshotCut) }
func testSnapshotCut(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	a.knows("b", b)
	begin := func(index uint64) raftio.ISnapshotConnection {
		t.Helper()
		c, err := a.GetSnapshotConnection(t.Context(), "b")
		if err != nil {
			t.Fatal(err)
		}
		if err := c.SendChunk(chunkOf(index, 0)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	next := func(index, id uint64, damaged bool) {
		t.Helper()
		got := <-b.chunks
		if broken := bytes.Equal(got.Data, bytes.Repeat([]byte{0xff}, noHeader)); got.Index != index || got.ChunkId != id || broken != damaged {
			t.Fatalf("%d, chunk %d, damaged: %t where %d, %d, %t were due", got.Index, got.ChunkId, broken, index, id, damaged)
		}
	}
	dropped := func(index uint64) {
		t.Helper()
		next(index, 1, true) // the last one
		next(index, 0, true)
	}
	first := begin(7)
	next(7, 0, false)
	second := begin(8)
	dropped(7)
	next(8, 0, false)
	// The first has lost its place: nothing of it is taken, and the second stays.
	if err := first.SendChunk(chunkOf(7, 1)); err != nil {
		t.Fatal(err)
	}
	first.Close()
	second.Close()
	dropped(8)
	begin(9).Close()
	next(9, 0, false)
	dropped(9)
	if len(b.chunks) != 0 {
		t.Errorf("%d more chunks", len(b.chunks))
	}
}

func TestCalls(t *testing.T) { testenv.VirtualTime(t, testCalls) }
func testCalls(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	var got int
	if err := a.Call(t.Context(), "b", "Double", 4, &got); !errors.Is(err, ErrNotSent) {
		t.Errorf("a call of nobody: %v", err)
	}
	a.knows("b", b)
	for range 3 {
		if err := a.Call(t.Context(), "b", "Double", 4, &got); err != nil || got != 8 {
			t.Fatalf("%d, %v", got, err)
		}
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	again := open(t, b.host, "x", "b")
	a.roll.mu.Lock()
	a.knows("b", again)
	a.roll.mu.Unlock()
	testenv.Succeeds(t, "the node that is back is called", func() error { return a.Call(t.Context(), "b", "Double", 5, &got) })
	if got != 10 {
		t.Errorf("got %d", got)
	}
}

// TestUnknownMethod: a node refuses a call that a later release has added, and answers further calls.
func TestUnknownMethod(t *testing.T) { testenv.VirtualTime(t, testUnknownMethod) }
func testUnknownMethod(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	a.knows("b", b)
	var got int
	err := a.Call(t.Context(), "b", "Triple", 4, &got)
	if _, answered := errors.AsType[rpc.ServerError](err); !answered {
		t.Errorf("the call ends with %v", err)
	}
	if err := a.Call(t.Context(), "b", "Double", 4, &got); err != nil || got != 8 {
		t.Errorf("the next call returns %d, %v", got, err)
	}
}

// TestCallsAtOnce: calls at the same time wait for one connection, and do not make one each.
func TestCallsAtOnce(t *testing.T) { testenv.VirtualTime(t, testCallsAtOnce) }
func testCallsAtOnce(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	a.knows("b", b)
	const callers = 64
	var calls sync.WaitGroup
	for range callers {
		calls.Go(func() {
			if err := a.Call(t.Context(), "b", "Double", 4, new(int)); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
	b.roll.mu.Lock()
	defer b.roll.mu.Unlock()
	if made := len(b.roll.greeted); made != 1 {
		t.Errorf("%d connections were made", made)
	}
}

// TestLargeCall: a large call has its own connection, so that others do not wait until a slow network has transmitted
// it. Its caller can give up meanwhile.
func TestLargeCall(t *testing.T) { testenv.VirtualTime(t, testLargeCall) }
func testLargeCall(t *testing.T) {
	a, b := openPair(t, simnet.Link{BytesPerSecond: 400_000})
	a.knows("b", b)
	ctx, giveUp := context.WithCancel(t.Context())
	var large sync.WaitGroup
	for range 2 { // the second one waits until the first is written
		large.Go(func() {
			if err := a.CallLarge(ctx, "b", "Length", make([]byte, 8<<20), new(int)); !errors.Is(err, context.Canceled) {
				t.Errorf("a large call ends with %v", err)
			}
		})
	}
	time.Sleep(time.Second)
	began := time.Now()
	err := a.Call(t.Context(), "b", "Double", 4, new(int))
	giveUp()
	large.Wait()
	if took := time.Since(began); err != nil || len(a.calls) != 2 || took > 20*time.Millisecond {
		t.Errorf("the calls have taken %v and %d connections: %v", took, len(a.calls), err)
	}
}

// TestDrop: the removal of a member closes its connections in both directions, but not those of its replacement, which
// has the same name.
func TestDrop(t *testing.T) { testenv.VirtualTime(t, testDrop) }
func testDrop(t *testing.T) {
	a, b := openPair(t, simnet.Link{})
	a.knows("b", b)
	b.knows("a", a)
	var doubled int
	err := errors.Join(a.Call(t.Context(), "b", "Double", 1, &doubled), b.Call(t.Context(), "a", "Double", 1, &doubled))
	if err != nil {
		t.Fatal(err)
	}
	usable := func() (n int) {
		a.mu.Lock()
		defer a.mu.Unlock()
		for conn := range a.open {
			if _, err := conn.Write(nil); err == nil {
				n++
			}
		}
		return n
	}
	a.Drop("b", b.self.Replica+1)
	if n := usable(); n != 2 {
		t.Errorf("%d of 2 connections with the replacement are left", n)
	}
	a.Drop("b", b.self.Replica)
	if n := usable(); n != 0 {
		t.Errorf("%d connections with the removed member are left", n)
	}
}
