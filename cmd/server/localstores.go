package server

import (
	"log/slog"
	"path/filepath"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/queries/engine/statecopy"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
)

// localDir is the folder of the local stores in the data directory.
const localDir = "local"

// maxSortBytes is the most memory that is of use for sorting the entries of local copies.
const maxSortBytes = 256 << 20

// wireLocalStores creates the folder of the local stores, and the copies of state in it. Together they get at most a
// quarter of the memory for state, and no more than by default. The manager has to be created before the copies run.
func (e *runningNode) wireLocalStores(c Settings, logger *slog.Logger) {
	own, most := e.node.Forwarding, min(c.StateBytes, e.memory.Total()/2)/4
	sorting := min(most/2, maxSortBytes)
	e.stores = localstore.NewFolder(localstore.Config{
		Dir: filepath.Join(c.DataDir, localDir), MemoryBytes: most - sorting, Memory: e.memory, OpenFiles: e.storeFiles,
		FS: c.Machine.FS, Watchdog: e.node.Watchdog(), Admit: namingNode(c.NodeID, own.Storage.AdmitCopy), Logger: logger,
		OnFull: own.Storage.NoteDiskFull,
	})
	if e.crashes.inLocalStore {
		e.stores.DeleteAll()
	}
	e.copies = statecopy.New(statecopy.Config{
		Node:   supervisor.Node{Leaders: e.node.Leaders, Clock: e.clock, Logger: logger},
		Topics: own.Topics, Docs: own.Documents, Stores: e.stores, Spare: own.Storage.Spare, BufferBytes: sorting,
		Memory: e.memory.Pool(memory.QueryBuffers),
		Jobs:   func() (map[string]uint64, error) { return e.manager.Dependencies.Jobs() },
		Keeps:  func(topic string) bool { return own.Topics.HasReplica(topic, 0) },
	})
}

// namingNode adds the name of a node, if it has one, to the errors of admit. Every node shows them in the status of a
// query.
func namingNode(id string, admit func(bytes int) error) func(bytes int) error {
	return func(bytes int) error {
		err := admit(bytes)
		if f := fault.As(err); f != nil && id != "" {
			return fault.New(f.Kind, f.Code, "on node %q, %v", id, err)
		}
		return err
	}
}
