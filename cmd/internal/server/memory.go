package server

import (
	"cmp"
	"io/fs"
	"os"

	"leat/internal/headroom"
)

// FileRunStateBytes returns the limit for the state of a query that runs over files: what a node would have for all.
func FileRunStateBytes() int64 { return defaultStateBytes(os.DirFS("/")) }

// defaultStateBytes is the default limit for the state of all queries: half the available memory, 1 GiB if that is
// unknown.
func defaultStateBytes(root fs.FS) int64 { return cmp.Or(headroom.Available(root)/2, 1<<30) }
