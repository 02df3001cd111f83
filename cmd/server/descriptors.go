package server

import (
	"leat/api/node"
	"leat/cluster"
)

// descriptors says how many of the process's file descriptors clients and partitions may use. The rest is reserved for
// the raft log, checkpoints, snapshots, other nodes and sinks.
type descriptors struct {
	Connections int // concurrent client connections
	files       int // open files of partitions
}

const (
	maxConnections = 16384 // even if the limit allows more
	reservedFiles  = 256   // or a quarter, if that is less
	minFiles       = 2048  // or half of what is not reserved: partitions get this many before connections get more
)

// DivideFiles divides the process's limit of open files.
func DivideFiles(limit uint64) descriptors {
	all := int(min(limit, 1<<20))
	all -= min(reservedFiles, all/4)
	connections := min(maxConnections, all-min(all/2, minFiles))
	return descriptors{Connections: connections, files: all - connections}
}

// limitFiles sets the limits of a node according to the process's limit of open files. If that is unknown, the defaults
// apply. It returns the number of files for the local stores, which get an eighth of those of the partitions.
func limitFiles(process Process, limits *node.Limits, config *cluster.Config) (storeFiles int) {
	limit, err := process.OpenFileLimit()
	if err != nil {
		return minFiles / 8
	}
	d := DivideFiles(limit)
	limits.Connections, config.OpenFiles = d.Connections, d.files-d.files/8
	if config.CatchUpBytes > 0 { // the raft log may be long, so it gets a quarter of the files beyond minFiles too
		more := max(0, d.files-minFiles) / 4
		config.RaftLogFiles, config.OpenFiles = int(min(reservedFiles, limit/4))/4+more, config.OpenFiles-more
	}
	return d.files / 8
}
