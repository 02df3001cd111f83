package tier

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leat/cluster/state"
	"leat/cluster/tier/place"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log/bus"
)

const (
	// A node reads the marker every markerEvery, and every markerRetry while the store is down.
	markerEvery = 5 * time.Minute
	markerRetry = 3 * time.Second
	// prefixLength is the number of base-32 digits in a prefix.
	prefixLength = 16
)

// prefix is the document state.TierPrefixKey.
type prefix struct {
	Name string `json:"name"`
	// Used is set before the first upload. Until then, a wrong place can be corrected by a restart with the right one.
	Used bool `json:"used,omitempty"`

	version uint64
}

// marker chooses the prefix of the cluster, and checks that this node finds its marker.
type marker struct {
	config  *Config
	place   *place.Place
	read    atomic.Pointer[string] // see found
	failure fault.Last             // of the last check
}

// prefix returns the prefix of the cluster, or the zero value if it has none.
func (m *marker) prefix() (p prefix) {
	if doc, ok := m.config.Shards.Meta().Store.Doc(state.TierPrefixKey); ok {
		_ = json.Unmarshal(doc.Value, &p) // only store writes it
		p.version = doc.Version
	}
	return p
}

// found returns the prefix whose marker this node has read, or "". An outage of the store does not change it.
func (m *marker) found() string {
	if name := m.read.Load(); name != nil {
		return *name
	}
	return ""
}

// run checks the marker until ctx ends.
func (m *marker) run(ctx context.Context) {
	var checked time.Time
	var checkedName string
	for ; ctx.Err() == nil; _ = tick.Sleep(ctx, checkEvery/2) {
		p, pause := m.prefix(), markerEvery
		if m.failure.Get() != nil || m.place.Failure() != nil {
			pause = markerRetry
		}
		mayChoose := m.config.Shards.Meta().Leads()
		if p.Name == "" && !mayChoose || p.Name == checkedName && time.Since(checked) < pause {
			continue
		}
		err := m.check(ctx, p, mayChoose)
		if m.failure.Set(err) && ctx.Err() == nil {
			m.config.Logger.Error("the object store of --tier-to cannot be used, so records stay on the disks",
				"place", m.config.Store.String(), "error", err)
		}
		checked, checkedName = time.Now(), p.Name
	}
}

// check reads the marker of a prefix. If there is none and the prefix is unused, a node that may choose makes another
// prefix. It never writes the old marker again: nodes that do not share their folders would then each find one.
func (m *marker) check(ctx context.Context, p prefix, mayChoose bool) error {
	if p.Name != "" {
		err := m.place.CheckMarker(ctx, p.Name)
		if err == nil {
			m.read.Store(&p.Name)
		}
		if !errors.Is(err, place.ErrNoMarker) {
			return err
		}
		m.read.Store(nil)
		if p.Used || !mayChoose {
			return err
		}
	}
	if err := m.checkFormer(ctx, p); err != nil {
		return err
	}
	p.Name = strings.ToLower(rand.Text()[:prefixLength])
	if err := m.place.WriteMarker(ctx, p.Name); err != nil {
		return err
	}
	return m.store(ctx, p)
}

// checkFormer fails if the cluster was restored from a backup whose objects it needs, and the store lacks their marker.
// With a new prefix in that store, the records would be divided between two places, and a node can read only one.
func (m *marker) checkFormer(ctx context.Context, p prefix) error {
	v := newInventory(m.config, p.Name)
	readShards := sync.OnceValue(func() error { return v.readShards(ctx, m.config) })
	for _, former := range v.former {
		missing := m.place.CheckMarker(ctx, former)
		if missing == nil {
			continue
		}
		if !errors.Is(missing, place.ErrNoMarker) {
			return missing
		}
		if err := readShards(); err != nil {
			return err
		}
		if v.needs(former) {
			return missing
		}
	}
	return nil
}

// store writes the document of the prefix if it still has p's version, even if a disk is full.
func (m *marker) store(ctx context.Context, p prefix) error {
	value, _ := json.Marshal(p) // a string and a flag can always be encoded
	txn := bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: state.TierPrefixKey, Version: p.version},
		Puts: []bus.Doc{{Key: state.TierPrefixKey, Value: value}},
	}
	if p.Used {
		txn.Puts = append(txn.Puts, bus.Doc{Key: state.UsedPrefixesPrefix + p.Name})
	}
	return transact(ctx, m.config, txn)
}

// use returns the prefix for an upload, or why nothing may move. Before the first upload, every node must have read the
// marker. Later a node that is down does not count, or its absence would fill the disks of the others.
func (m *marker) use(ctx context.Context) (string, error) {
	p := m.prefix()
	if p.Name == "" || m.found() != p.Name {
		if err := m.place.Failure(); err != nil {
			return "", err
		}
		return "", errors.New("the cluster's marker has not been read yet: check that all nodes have the same --tier-to")
	}
	if err := m.failure.Get(); err != nil { // each attempt during an outage would leave a document for the sweep
		return "", err
	}
	for _, other := range m.config.Peers.Members().OtherList {
		switch status := other.Status(); {
		case status == nil && !p.Used:
			return "", fmt.Errorf("node %q is down, and every node has to read %s before the first records move",
				other.ID, m.place.Address(place.MarkerName(p.Name)))
		case status != nil && status.TierPrefix != p.Name:
			return "", fmt.Errorf("node %q has not read %s: %w",
				other.ID, m.place.Address(place.MarkerName(p.Name)), place.ErrNoMarker)
		}
	}
	if p.Used {
		return p.Name, nil
	}
	p.Used = true
	return p.Name, m.store(ctx, p)
}
