package gate

import (
	"context"
	"slices"
	"time"

	"leat/log/bus"
)

// Health says whether the node can serve a shard.
type Health interface {
	Serving(shard uint64) bus.Serving
	ServingChanged() <-chan struct{}
	Lone() bool
}

// CheckDisk returns an error while the disk of the node hangs. Requests have to be refused then, even reads: they might
// wait for a lock that a write holds, and no deadline ends such a wait.
func (g *Gate) CheckDisk() error { return g.refuseFor(bus.DiskHangs) }

// CheckSession returns an error while the node cannot run any statement and another node may. Drivers with several
// hosts try the next one only if the login fails.
func (g *Gate) CheckSession() error { return g.refuseFor(bus.DiskHangs, bus.CutOff) }

// refuseFor returns an error if the node cannot serve the metadata shard for one of the reasons. A lone node
// refuses nothing, because its clients have no other node to go to.
func (g *Gate) refuseFor(reasons ...bus.Reason) error {
	if g.Health == nil {
		return nil
	}
	if now := g.Health.Serving(bus.MetaShard); slices.Contains(reasons, now.Reason) && !g.Health.Lone() {
		return now.Err(bus.MetaShard)
	}
	return nil
}

// OnDiskHang calls release once for each hang of the disk that outlasts grace, until ctx ends. It is for the clients
// that were admitted before CheckDisk began to fail.
func (g *Gate) OnDiskHang(ctx context.Context, grace time.Duration, release func(cause error)) {
	if g.Health == nil {
		return
	}
	var due <-chan time.Time // nil while the disk works
	for {
		changed, err := g.Health.ServingChanged(), g.CheckDisk()
		if err == nil {
			due = nil
		} else if due == nil {
			due = time.After(grace)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-due:
			release(err)
		}
	}
}
