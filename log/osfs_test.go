package log_test

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"testing"

	"leat/log"
	"leat/log/crashfs"
)

// TestFileSystems holds the two file systems to one behaviour.
func TestFileSystems(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files log.FS
		root  string
	}{
		"os":      {log.OS(), t.TempDir()},
		"crashfs": {crashfs.New(1).FS(), "/tmp"},
	} {
		t.Run(name, func(t *testing.T) {
			checkFileSystem(t, c.files, c.root+"/a/b")
			checkRenames(t, c.files, c.root+"/renames")
			checkLock(t, c.files, c.root+"/lock")
		})
	}
}

func checkFileSystem(t *testing.T, files log.FS, dir string) {
	if _, err := files.List(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("list of a missing directory: %v", err)
	}
	if _, err := files.Create(dir + "/x"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("create in a missing directory: %v", err)
	}
	must(t, files.MkdirAll(dir))
	must(t, files.MkdirAll(dir))
	for _, err := range []error{files.Remove(dir + "/x"), files.Rename(dir+"/x", dir+"/y"), files.SyncDir(dir + "/x")} {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("missing file: %v", err)
		}
	}
	if _, err := files.Open(dir + "/x"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("open of a missing file: %v", err)
	}
	overwrite(t, files, dir+"/x", []byte("0123456789"))
	f, err := files.Open(dir + "/x")
	must(t, err)
	must(t, f.Truncate(4))
	must(t, f.Truncate(6))
	if _, err := f.WriteAt([]byte("z"), 8); err != nil {
		t.Error(err)
	}
	must(t, f.Sync())
	must(t, files.Rename(dir+"/x", dir+"/y"))
	if got := string(content(t, files, dir+"/y")); got != "0123\x00\x00\x00\x00z" {
		t.Errorf("the file holds %q", got)
	}
	overwrite(t, files, dir+"/w", nil)
	must(t, files.SyncDir(dir))
	if names, err := files.List(dir); err != nil || !slices.Equal(names, []string{"w", "y"}) {
		t.Errorf("the directory holds %v, %v", names, err)
	}
	if files.Remove(dir) == nil {
		t.Error("a directory was removed with what it holds")
	}
	must(t, files.Remove(dir+"/y"))
	if size, err := f.Size(); err != nil || size != 9 {
		t.Errorf("the open file without a name has %d bytes, %v", size, err)
	}
	must(t, f.Close())
}

func checkRenames(t *testing.T, files log.FS, dir string) {
	must(t, files.MkdirAll(dir+"/a/sub"))
	must(t, files.MkdirAll(dir+"/b"))
	overwrite(t, files, dir+"/x", []byte("123"))
	must(t, files.Rename(dir+"/x", dir+"/x"))
	for _, names := range [][2]string{{"/a", "/a/sub/a"}, {"/a", "/b"}, {"/a", "/x"}, {"/x", "/b"}, {"/x", "/c/x"}} {
		if files.Rename(dir+names[0], dir+names[1]) == nil {
			t.Errorf("%s was renamed to %s", names[0], names[1])
		}
	}
	must(t, files.Rename(dir+"/x", dir+"/a/sub/y"))
	must(t, files.Rename(dir+"/a", dir+"/b/c"))
	if info, err := files.Lstat(dir + "/b/c/sub/y"); err != nil || info.Name() != "y" || info.Size() != 3 || info.IsDir() {
		t.Errorf("the file is %v, %v", info, err)
	}
	if info, err := files.Lstat(dir + "/b/c"); err != nil || !info.IsDir() || !info.Mode().IsDir() {
		t.Errorf("the directory is %v, %v", info, err)
	}
	for _, name := range []string{"/x", "/a", "/a/sub/y"} {
		if _, err := files.Lstat(dir + name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the old name %s: %v", name, err)
		}
	}
}

func checkLock(t *testing.T, files log.FS, name string) {
	for range 2 {
		lock, err := files.Lock(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := files.Lock(name); !errors.Is(err, syscall.EWOULDBLOCK) {
			t.Errorf("a second lock: %v", err)
		}
		must(t, lock.Close())
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}
