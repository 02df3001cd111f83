package moments

import (
	"context"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"leat/cluster/peer"
	"leat/cluster/shards"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
)

// A pin asks the jobs of some queries to end a round at a given moment. Pins are leases that exist only in memory. The
// node that created a pin renews it periodically on the nodes that currently run those queries. So the pin stays in
// effect if a query moves to another node, and expires soon after its creator fails. If a job receives the pin too
// late, the job has already passed the moment. The creator can detect this from the job's checkpoint.

const (
	// pinLease is how long a pin that was received from another node stays in effect unless it is renewed.
	pinLease = 15 * time.Second
	// pinRenewal is the interval at which a pin is sent again.
	pinRenewal = 2 * time.Second
	// pinCallTimeout limits how long a node waits for other nodes to acknowledge a pin.
	pinCallTimeout = time.Second
)

// pinTable has the pins that a node knows. It is safe for concurrent use.
type pinTable struct {
	mu   sync.Mutex
	byID map[uint64]leasedPin
}

type leasedPin struct {
	bus.Pin
	until time.Time
}

// set adds or renews the pin with the given ID. If lease is 0, set removes the pin instead.
func (t *pinTable) set(id uint64, pin bus.Pin, lease time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if lease == 0 {
		delete(t.byID, id)
		return
	}
	if t.byID == nil {
		t.byID = map[uint64]leasedPin{}
	}
	t.byID[id] = leasedPin{pin, time.Now().Add(lease)}
}

// moments returns the distinct moments of the pins for which wanted returns true, in ascending order. It also removes
// expired pins.
func (t *pinTable) moments(wanted func(bus.Pin) bool) (list []int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.byID) == 0 {
		return nil
	}
	now := time.Now()
	maps.DeleteFunc(t.byID, func(_ uint64, p leasedPin) bool { return now.After(p.until) })
	for _, p := range t.byID {
		if wanted(p.Pin) {
			list = append(list, p.Ms)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// FirstNeeded returns the offset of the first record of a partition that is newer than the oldest pinned moment. It
// returns MaxInt64 if nothing is pinned.
func (m *Service) FirstNeeded(p *log.Partition) (log.Offset, error) {
	all := m.pins.moments(func(bus.Pin) bool { return true })
	if len(all) == 0 {
		return math.MaxInt64, nil
	}
	return p.OffsetAtTime(all[0])
}

// Pinned returns the moments at which pins ask a query to end a round, in ascending order. id identifies the version of
// the query.
func (m *Service) Pinned(id string) []int64 {
	return m.pins.moments(func(p bus.Pin) bool { return p.Covers(id) })
}

// Pin pins a moment until release is called, and for bus.MaxPinTime at most. It returns when the other nodes have
// acknowledged the pin, or after pinCallTimeout.
func (m *Service) Pin(ctx context.Context, pin bus.Pin) (release func()) {
	return m.hold(ctx, pin, m.send)
}

// PinEverywhere asks the jobs of all queries to end a round at the moment ms, until release is called (see Pin).
// reachedMs is the highest log time that any node had seen when it received the pin. complete is false if some node did
// not report its log time, because it was too slow or its connection broke. A node that cannot be connected to is
// taken to be down.
func (m *Service) PinEverywhere(ctx context.Context, ms int64) (release func(), reachedMs int64, complete bool) {
	var reached shards.HighWater
	var unreported atomic.Bool
	release = m.hold(ctx, bus.Pin{Ms: ms}, func(ctx context.Context, call PinCall, members []uint64) {
		reached.Raise(m.shards.SeenLogMs())
		m.callEach(ctx, members, func(ctx context.Context, node string) {
			var seenMs int64
			err := m.peers.Network.Call(ctx, node, "PinAndReport", &call, &seenMs)
			if err == nil {
				reached.Raise(seenMs)
			} else if ctx.Err() != nil || !errors.Is(err, peer.ErrNotSent) {
				unreported.Store(true)
			}
		})
	})
	if m.peers.IsLone() {
		reached.Raise(m.shards.SeenLogMs())
	}
	return release, reached.Load(), !unreported.Load()
}

// hold registers a pin on this node, and calls announce to send it to the other members that need it. It then renews
// the pin on those members until release is called.
func (m *Service) hold(
	ctx context.Context, pin bus.Pin, announce func(context.Context, PinCall, []uint64),
) (release func()) {
	call := PinCall{ID: rand.Uint64(), Pin: pin, LeaseMs: pinLease.Milliseconds()}
	m.pins.set(call.ID, pin, bus.MaxPinTime)
	if m.peers.IsLone() {
		return func() { m.pins.set(call.ID, pin, 0) }
	}
	told := m.recipients(pin)
	announce(ctx, call, told)
	held, stop := context.WithTimeout(m.shards.Context(), bus.MaxPinTime)
	m.shards.Start(func(ctx context.Context) {
		for tick.Sleep(held, pinRenewal) == nil {
			told = m.recipients(pin)
			m.send(ctx, call, told)
		}
		m.send(ctx, PinCall{ID: call.ID}, told)
	})
	return func() {
		stop()
		m.pins.set(call.ID, pin, 0)
	}
}

// recipients returns the other members that have to receive a pin: those that run one of its queries. Unresponsive
// members are left out.
func (m *Service) recipients(pin bus.Pin) (members []uint64) {
	for _, other := range m.peers.Members().Others {
		runs := pin.Queries == nil
		for _, shard := range pin.Queries {
			runs = runs || m.shards.Get(shard).Leader().ID == other.ReplicaID
		}
		if runs && !m.peers.IsHung(other.ReplicaID) {
			members = append(members, other.ReplicaID)
		}
	}
	return members
}

// send sets or releases a pin on the given members.
func (m *Service) send(ctx context.Context, call PinCall, members []uint64) {
	m.callEach(ctx, members, func(ctx context.Context, node string) {
		// Ignore a failure: a pin is sent again with its next renewal, and expires if it is not renewed.
		_ = m.peers.Network.Call(ctx, node, "Pin", &call, new(bool))
	})
}

// callEach runs call for each of the members in parallel, with a timeout of pinCallTimeout.
func (m *Service) callEach(ctx context.Context, members []uint64, call func(ctx context.Context, node string)) {
	ctx, cancel := context.WithTimeout(ctx, pinCallTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, member := range members {
		calls.Go(func() { call(ctx, m.peers.Name(member)) })
	}
	calls.Wait()
}

// PinCall sets or releases a pin on another node.
type PinCall struct {
	ID      uint64
	Pin     bus.Pin
	LeaseMs int64 // the duration of the pin's lease; 0 releases the pin
}

// Receive handles a PinCall from another node: it adds, renews or removes that node's pin in the local pin table.
func (m *Service) Receive(c *PinCall) {
	m.pins.set(c.ID, c.Pin, min(time.Duration(c.LeaseMs)*time.Millisecond, pinLease))
}
