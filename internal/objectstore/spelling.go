package objectstore

import (
	"context"
	"os"
	"slices"

	"leat/internal/diskfile"
)

// ClaimFolders makes sure that files can be put into folders with exactly these names, and returns the names for which
// that is impossible. The file system takes each of those for another name, because it ignores case or normalizes
// Unicode, as on macOS. The answer for a name is the same on all calls, as long as no folder is removed.
//
// parent is the folder that has them, with a slash at the end. Only a store in a file system has work to do: it creates
// the folders, and then looks at how they are spelled.
func (s *Store) ClaimFolders(ctx context.Context, parent string, names []string) (taken []string, err error) {
	f, ok := s.backend.(*folder)
	if !ok {
		return nil, nil
	}
	for _, name := range names {
		if err := s.do("create", parent+name, validName(parent+name), func() error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return diskfile.MakeDirs(f.path(parent+name), f.dirMode())
		}); err != nil {
			return nil, err
		}
	}
	err = s.do("list", parent, true, func() error {
		dir, err := os.Open(f.path(parent))
		if err != nil {
			return err
		}
		defer func() { _ = dir.Close() }() // only read
		spelled, err := dir.Readdirnames(0)
		slices.Sort(spelled)
		for _, name := range names {
			if _, found := slices.BinarySearch(spelled, name); !found {
				taken = append(taken, name)
			}
		}
		return err
	})
	return taken, err
}
