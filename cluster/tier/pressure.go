package tier

import (
	"slices"
	"sync/atomic"

	"leat/cluster/members"
	"leat/cluster/state"
)

// pressure says whether records have to move before their time, because the topics on a node exceed its free space.
type pressure struct {
	config *Config
	own    atomic.Bool
}

// measure compares the topics on this node with the space that writes may still use.
func (p *pressure) measure() {
	var bytes int64
	for _, t := range p.config.Shards.Meta().Store.Topics() {
		if t.Internal {
			continue
		}
		for number, shard := range t.Shards {
			in := p.config.Shards.FindLocal(shard)
			if in == nil {
				continue
			}
			if log, _ := in.Store.Partition(state.PartitionID{Topic: t.ID, Partition: int32(number)}); log != nil {
				bytes += log.LiveBytes()
			}
		}
	}
	disk := p.config.Disk.State()
	// With a lack of space the node would soon refuse writes, whatever has filled its disk.
	p.own.Store(disk.Total > 0 && bytes > disk.Free-disk.Reserve || p.config.Disk.Lack() > 0)
}

// anywhere reports whether some reachable node is under pressure.
func (p *pressure) anywhere() bool {
	return p.own.Load() || slices.ContainsFunc(p.config.Peers.Members().OtherList, func(other *members.Remote) bool {
		status := other.Status()
		return status != nil && status.TierPressure
	})
}
