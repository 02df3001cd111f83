package cluster

import (
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"leat/cluster/membership"
	"leat/internal/testenv"
	"leat/log/crashfs"
)

// plug connects a node to the others until it is pulled.
type plug struct {
	net.Listener
	t      *testing.T
	mu     sync.Mutex
	pulled bool
	open   []net.Conn
}

// hold closes a connection when the plug is pulled, or at once if that has happened.
func (p *plug) hold(c net.Conn) net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open = append(p.open, c)
	if p.pulled {
		_ = c.Close()
	}
	return c
}

func (p *plug) pull() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pulled = true
	for _, c := range p.open {
		_ = c.Close()
	}
}

// Accept implements net.Listener for the connections that others open.
func (p *plug) Accept() (net.Conn, error) {
	c, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return p.hold(c), nil
}

// through returns an address at which the node reaches another one as long as the plug is in.
func (p *plug) through(to string) string {
	l := listenOn(p.t, "127.0.0.1:0")
	p.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				_ = in.Close()
				continue
			}
			p.hold(in)
			p.hold(out)
			for _, ends := range [][2]net.Conn{{in, out}, {out, in}} {
				go func() {
					_, _ = io.Copy(ends[0], ends[1])
					_, _ = ends[0].Close(), ends[1].Close()
				}()
			}
		}
	}()
	return l.Addr().String()
}

// TestPowerCutWhileShardsMove: a node loses power several times while it gets and gives up replicas. Each time it starts
// with what a disk may have kept, and in the end it has its share, and every node has all records.
func TestPowerCutWhileShardsMove(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	g := startGroup(t, 3)
	g.createTopic("orders", 3)
	var want []string
	write := func(text string) {
		t.Helper()
		want = append(want, text)
		for p := range int32(3) {
			g.append("orders", p, text)
		}
	}
	write("three members")
	disk := crashfs.New(r.Uint64())
	connect := func(c *Config) {
		p := &plug{Listener: c.RaftListener, t: t}
		c.RaftListener, c.FS, c.BootID = p, disk.FS(), fmt.Sprint(r.Uint64())
		c.Members = nil
		for _, other := range g.configs[:3] {
			c.Members = append(c.Members, membership.Node{
				ID: other.NodeID, URL: other.URL, RaftAddress: p.through(other.RaftListener.Addr().String()), Priority: 1,
			})
		}
		c.Members = append(c.Members, membership.Node{ID: "d", URL: "http://d", RaftAddress: p.Addr().String(), Priority: 1})
	}
	d := g.add("d", connect)
	for cut := range 4 {
		write(fmt.Sprint("cut ", cut))
		<-time.After(time.Duration(r.Int64N(int64(2 * time.Second))))
		c := &g.configs[d]
		c.RaftListener.(*plug).pull() // from now on, nobody relies on what the node stores
		disk = disk.Crash()
		g.stop(d)
		c.RaftListener = listenOn(t, c.RaftListener.Addr().String())
		connect(c)
		g.open(d)
	}
	g.settled("a", "b", "c", "d")
	g.placed(4, "a", "b", "c", "d")
	for i := range g.nodes {
		for p := range int32(3) {
			g.wantValues(i, "orders", p, want)
		}
	}
}
