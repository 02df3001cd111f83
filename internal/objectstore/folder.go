package objectstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"leat/internal/diskfile"
)

// folder keeps files in a directory.
type folder struct {
	dir     string
	private bool
	links   bool // list the symbolic links that are not followed too
}

func (f *folder) path(name string) string { return filepath.Join(f.dir, filepath.FromSlash(name)) }

func (f *folder) dirMode() fs.FileMode {
	if f.private {
		return 0o700
	}
	return 0o777
}

func (f *folder) put(ctx context.Context, name string, write func(io.Writer) error) error {
	if err := diskfile.MakeDirs(filepath.Dir(f.path(name)), f.dirMode()); err != nil {
		return err
	}
	return diskfile.ReplaceAs(f.path(name), f.dirMode()&^0o111, func(to io.Writer) error {
		if err := write(to); err != nil {
			return err
		}
		return context.Cause(ctx)
	})
}

type localFile struct {
	*os.File
	size int64
}

func (f localFile) Size() int64 { return f.size }

func (f *folder) open(_ context.Context, name string) (File, error) {
	file, err := os.Open(f.path(name))
	if err != nil {
		return nil, errors.Unwrap(err) // the caller adds the path
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if !info.Mode().IsRegular() {
		return localFile{file, -1}, nil
	}
	return localFile{file, info.Size()}, nil
}

func (f *folder) openRange(ctx context.Context, name string, _ int64) (File, error) {
	return f.open(ctx, name)
}

func (f *folder) list(_ context.Context, prefix string, deep bool) (all []Entry, err error) {
	err = f.walk(prefix, deep, func(e Entry, unfinished bool) error {
		if !unfinished {
			all = append(all, e)
		}
		return nil
	})
	return all, err
}

// walk visits the regular files whose names begin with a prefix, or will once they are finished.
func (f *folder) walk(prefix string, deep bool, visit func(e Entry, unfinished bool) error) error {
	dir, start := path.Split(prefix)
	entries, err := os.ReadDir(f.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, entry := range entries {
		final, unfinished := diskfile.Unfinished(entry.Name())
		if !strings.HasPrefix(final, start) {
			continue
		}
		name := dir + entry.Name()
		if entry.IsDir() && deep {
			err = f.walk(name+"/", deep, visit)
		} else if info, gone := os.Stat(f.path(name)); gone == nil && info.Mode().IsRegular() {
			err = visit(Entry{Name: name, Size: info.Size(), Modified: info.ModTime()}, unfinished)
		} else if f.links && entry.Type() == fs.ModeSymlink && (gone != nil || deep && info.IsDir()) {
			err = visit(Entry{Name: name, Unfollowed: true}, unfinished)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *folder) delete(_ context.Context, name string) error {
	if err := os.Remove(f.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (f *folder) deleteUnfinished(ctx context.Context, prefix string, before time.Time) error {
	return f.walk(prefix, true, func(e Entry, unfinished bool) error {
		if !unfinished || e.Modified.After(before) {
			return nil
		}
		return f.delete(ctx, e.Name)
	})
}
