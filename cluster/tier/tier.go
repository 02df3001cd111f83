// Package tier moves the old records of topics from the disks to an object store. Package archive reads them there.
//
// The store has the only copy of these records, so nothing may leave the disks too early, and no object may be deleted
// by mistake. Three invariants ensure that:
//
//  1. Records leave the disks only after their object is stored and listed in the state of their partition.
//  2. The replicated state knows every object under the cluster's prefix: a partition lists it, or a document with
//     state.UnlistedPrefix says since when none does.
//  3. Only the sweep deletes objects, and only those that have been unlisted for Config.Keep. In particular a failed
//     command deletes nothing, because it may still be committed.
//
// The leader of a shard moves records in these steps:
//
//  1. It finds the partitions whose records are due (due.go).
//  2. It waits until every node has read the marker of the prefix, and so has the same store (marker.go).
//  3. It records that an upload begins, uploads the object, and checks the marker again (upload.go).
//  4. One command lists the object and deletes that record. Each replica then trims its log, without asking the store.
//
// The list is a part of state.Partition. So snapshots, backups and moves to other shards copy it, and a trim releases
// objects in the same command.
package tier

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"leat/cluster/control"
	"leat/cluster/disk"
	"leat/cluster/members"
	"leat/cluster/retention"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/tier/archive"
	"leat/cluster/tier/object"
	"leat/cluster/tier/place"
	"leat/internal/memory"
	"leat/internal/objectstore"
	"leat/internal/tick"
)

// Config has the dependencies of a Service.
type Config struct {
	Store *objectstore.Store // nil if the node has none
	Keep  time.Duration      // how long the sweep keeps an object that no partition lists

	Shards    *shards.Set
	Peers     *members.Peers
	Router    *routing.Router      // does not forward, so that a former leader stops
	Documents retention.Transactor // forwards
	Policies  *retention.Storage
	Pins      retention.Pins
	Disk      *disk.Space
	Memory    *memory.Pool
	Obstacles *control.Obstacles
	Logger    *slog.Logger
}

// Service moves, reads and sweeps the objects on one node.
type Service struct {
	Archive *archive.Archive

	config   *Config
	place    *place.Place
	marker   *marker
	pressure *pressure
	mover    *mover
	sweeper  *sweeper
}

// New returns a Service. Without a store it moves nothing, and its Archive reports that the store is down.
func New(c Config) *Service {
	s := &Service{config: &c, place: place.New(c.Store)}
	var codec *object.Codec
	if c.Store != nil {
		codec = object.NewCodec()
	}
	s.Archive = archive.New(s.place, codec, c.Memory, c.Shards.Start, c.Logger)
	s.marker = &marker{config: &c, place: s.place}
	s.pressure = &pressure{config: &c}
	s.mover = &mover{
		config: &c, marker: s.marker, finder: finder{config: &c, pressure: s.pressure},
		uploader: uploader{config: &c, place: s.place, codec: codec},
	}
	s.sweeper = &sweeper{config: &c, place: s.place, marker: s.marker}
	return s
}

// checkEvery is the interval at which a node looks for work.
const checkEvery = time.Second

// Run works until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for !s.config.Shards.Meta().CaughtUp.Load() {
		if tick.Sleep(ctx, checkEvery/10) != nil {
			return
		}
	}
	if !s.place.IsSet() {
		if err := s.Status().Failure; err != nil {
			s.config.Logger.Error("old records are in an object store, and cannot be read here", "error", err)
		}
		return
	}
	var running sync.WaitGroup
	running.Go(func() { s.marker.run(ctx) })
	running.Go(func() { s.mover.run(ctx) })
	running.Go(func() { s.sweeper.run(ctx) })
	for range tick.Every(ctx, checkEvery) {
		s.pressure.measure()
		s.Archive.Expire()
	}
	running.Wait()
}

// Report adds what the other nodes need to the status of this one.
func (s *Service) Report(status *members.Status) {
	status.TierPrefix, status.TierPressure = s.marker.found(), s.pressure.own.Load()
	if s.place.IsSet() {
		status.TierKeep = s.config.Keep
	}
}

// Status describes tiering on one node.
type Status struct {
	Place  string // "" if the node has no store
	Prefix string // "" until the cluster has chosen one
	Keep   time.Duration
	// Failure is why the store counts as down on this node, and Blocked why due records do not move.
	Failure, Blocked error
	Pressure         bool  // the topics on some node exceed its free space
	DueBytes         int64 // that wait to be moved, in the shards that this node leads
	LostReads        int64 // see archive.Archive.LostReads
	Sweep            Sweep
	SweepFailure     error // why the last attempt on this node did not finish
	place.Counts
}

// Status returns the present status.
func (s *Service) Status() Status {
	prefix := s.marker.prefix()
	status := Status{
		Prefix: prefix.Name, Keep: s.config.Keep, Counts: s.place.Counts(),
		Failure: s.place.Failure(), Blocked: s.mover.failure.Get(), Pressure: s.pressure.anywhere(),
		DueBytes: s.mover.finder.dueBytes.Load(), LostReads: s.Archive.LostReads(),
		Sweep: lastSweep(s.config.Shards), SweepFailure: s.sweeper.failure.Get(),
	}
	if s.place.IsSet() {
		status.Place = s.config.Store.String()
	} else if s.config.Shards.HasTiered() {
		status.Failure = place.ErrUnset
	}
	return status
}
