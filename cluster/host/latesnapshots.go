package host

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"leat/log"
	"leat/log/streamfs"
)

// Files of dragonboat in the directory of a snapshot.
const (
	// unsavedName exists until the raft log refers to the snapshot.
	unsavedName = "dragonboat.snapshot.message"
	// madeHereName exists if this node made the snapshot.
	madeHereName = "snapshot.metadata"
)

// RemoveLateSnapshots removes the received snapshots of a replica that were outdated on arrival, because it had already
// applied later entries: those that end at or before the raft index applied and to which the raft log does not refer.
// Raft ignores such snapshots, but dragonboat would keep their files until the next start.
//
// Invariant: applied was read before the call. The raft log refers to a snapshot before the state machine applies it,
// so a snapshot without a reference by then never gets one.
func RemoveLateSnapshots(files log.FS, dataDir string, shard, replica, applied uint64) error {
	dir := fmt.Sprintf("snapshot-%d-%d", shard, replica)
	unsaved := glob(files, dataDir, "nodehost", "*", "*", "snapshot-part-*", dir, "snapshot-*", unsavedName)
	for _, name := range unsaved {
		snapshot := filepath.Dir(name)
		var index uint64
		_, err := fmt.Sscanf(filepath.Base(snapshot), "snapshot-%016X", &index)
		if err != nil || index > applied || filepath.Ext(snapshot) != "" {
			continue
		}
		if _, err := files.Lstat(filepath.Join(snapshot, madeHereName)); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := (streamfs.FS{FS: files}).RemoveAll(snapshot); err != nil {
			return err
		}
	}
	return nil
}

// glob returns the paths below dir whose elements match the patterns. Like filepath.Glob, it ignores I/O errors.
func glob(files log.FS, dir string, patterns ...string) (paths []string) {
	if len(patterns) == 0 {
		return []string{dir}
	}
	names, _ := files.List(dir)
	for _, name := range names {
		if matches, _ := filepath.Match(patterns[0], name); matches {
			paths = append(paths, glob(files, filepath.Join(dir, name), patterns[1:]...)...)
		}
	}
	return paths
}
