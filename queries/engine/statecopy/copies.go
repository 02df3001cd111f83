// Package statecopy keeps copies of the keyed logs of queries in local stores, so that a job can continue when its
// state does not fit in memory, and can start without reading the whole log.
//
// A copy has the entries that result from the committed epochs up to some offset. A job advances it when it needs to.
// In addition, every node that has a replica of a large state keeps its copy nearly up to date, so that it can take
// over the query at once. The log is the truth: a copy that is damaged or does not match the log is built again.
package statecopy

import (
	"sync"

	"golang.org/x/sync/semaphore"

	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
)

// Config has what Copies need. Only Keeps, Spare and Memory may be nil. Its functions ask the catalogue and
// the node, which this package does not import.
type Config struct {
	supervisor.Node
	Topics bus.Topics
	Docs   bus.DocReader
	Stores localstore.Folder
	// Jobs returns the shard of each version of a query that has a job or may get one, by ID. With an error, some may be
	// missing.
	Jobs func() (map[string]uint64, error)
	// Keeps reports whether this node has a replica of a topic; nil = it has all.
	Keeps func(topic string) bool
	// Spare returns how many bytes can be added to the disk before the node begins to free space; nil = any number.
	Spare func() int64
	// BufferBytes is the memory in which entries are sorted, for all copies together.
	BufferBytes int64
	// Memory counts these buffers, and makes them smaller when it is short.
	Memory *memory.Pool
}

const (
	// Copies are written by up to maxWriters goroutines at a time, if each can have a buffer of maxRunBytes.
	maxWriters  = 4
	minRunBytes = 1 << 20
	maxRunBytes = 64 << 20
	// A run takes at most 1/poolShare of the limit of Config.Memory.
	poolShare = 8
)

// Copies are the copies of a node. They are safe for concurrent use.
type Copies struct {
	config   Config
	runBytes int                 // limit of a run
	writers  *semaphore.Weighted // held while a run is in use
	runs     sync.Pool           // of *run

	mu     sync.Mutex
	copies map[string]*stateCopy // by ID
}

// New returns the copies of a node. They follow their logs while Run runs.
func New(config Config) *Copies {
	writers := min(max(config.BufferBytes/maxRunBytes, 1), maxWriters)
	return &Copies{
		config: config, runBytes: int(min(max(config.BufferBytes, minRunBytes), maxRunBytes)),
		writers: semaphore.NewWeighted(writers), runs: sync.Pool{New: func() any { return &run{} }},
		copies: map[string]*stateCopy{},
	}
}

// runLimit returns the size at which a run that begins now is written.
func (cs *Copies) runLimit() int {
	return min(cs.runBytes, int(max(cs.config.Memory.Limit()/poolShare, minRunBytes)))
}

// Hold returns the copy of a version of a query for its job. It has no files until it is advanced.
func (cs *Copies) Hold(id string) engine.Copy {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.copyOf(id)
	c.holds++
	return &hold{copy: c}
}

// copyOf returns a copy, and adds it if necessary. The caller holds mu.
func (cs *Copies) copyOf(id string) *stateCopy {
	if cs.copies[id] == nil {
		cs.copies[id] = newCopy(cs, id)
	}
	return cs.copies[id]
}

// Figures describe the copy of a query on this node. All are 0 if it has never had one.
type Figures struct {
	// DiskBytes is the size of its files. It may be a few seconds old.
	DiskBytes int64
	// Lag is the number of records of the log that it lacks, which a job would have to read at its start. It may be a few
	// seconds old, and is 0 if the node keeps no copy.
	Lag int64
	// Rebuilds counts how often it was discarded since the node started, because it was damaged or did not match the log.
	Rebuilds int64
}

// Figures returns the figures of a version of a query. It does not wait for the disk.
func (cs *Copies) Figures(id string) Figures {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.copies[id]
	if c == nil {
		return Figures{}
	}
	return Figures{DiskBytes: c.diskBytes.Load(), Lag: c.lag.Load(), Rebuilds: c.rebuilds.Load()}
}
