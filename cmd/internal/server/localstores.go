package server

import (
	"log/slog"
	"path/filepath"

	"leat/queries/localstore"
	"leat/queries/statecopy"
	"leat/queries/supervisor"
)

// localDir is the folder of the local stores in the data directory.
const localDir = "local"

// maxSortBytes is the most memory that is of use for sorting the entries of local copies.
const maxSortBytes = 256 << 20

// wireLocalStores creates the folder of the local stores, and the copies of state in it. Together they get a quarter of
// the memory for state. The manager has to be created before the copies run.
func (e *runningNode) wireLocalStores(c Settings, logger *slog.Logger) {
	own, memory := e.node.Forwarding, c.StateBytes/4
	sorting := min(memory/2, maxSortBytes)
	e.stores = localstore.NewFolder(localstore.Config{
		Dir: filepath.Join(c.DataDir, localDir), MemoryBytes: memory - sorting, OpenFiles: e.storeFiles,
		Admit: own.Storage.AdmitCopy, Logger: logger,
	})
	if e.crashes.inLocalStore {
		e.stores.DeleteAll()
	}
	e.copies = statecopy.New(statecopy.Config{
		Node:   supervisor.Node{Leaders: e.node.Leaders, Clock: WallClock{}, Logger: logger},
		Topics: own.Topics, Docs: own.Documents, Stores: e.stores, Spare: own.Storage.Spare, BufferBytes: sorting,
		Jobs: func() (map[string]uint64, error) { return e.manager.Jobs() },
		Keeps: func(topic string) bool {
			_, here := e.node.Workers.Keepers(topic, 0)
			return here
		},
	})
}
