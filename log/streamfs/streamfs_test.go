package streamfs_test

import (
	"errors"
	"os"
	"slices"
	"testing"
	"testing/iotest"

	"leat/log"
	"leat/log/crashfs"
	"leat/log/streamfs"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestSyncedFileSurvivesPowerCut(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	files := streamfs.FS{FS: disk}
	f, err := files.Create("/old")
	must(t, err)
	for _, part := range []string{"one ", "two"} {
		_, err := f.Write([]byte(part))
		must(t, err)
	}
	dir, err := files.Open("/")
	must(t, err, files.Rename("/old", "/new"), f.Sync(), dir.Sync())
	if info, err := f.Stat(); err != nil || info.Size() != 7 || info.IsDir() {
		t.Errorf("the renamed file is %v, %v", info, err)
	}
	for range 20 {
		f, err := streamfs.FS{FS: disk.Crash()}.Open("/new")
		must(t, err)
		must(t, iotest.TestReader(f, []byte("one two")))
	}
}

func TestRemoveAllDoesNotFollowLinks(t *testing.T) {
	t.Parallel()
	files, dir := streamfs.FS{FS: log.OS()}, t.TempDir()
	must(t, files.MkdirAll(dir+"/a/b", 0), files.WriteFile(dir+"/a/b/f", nil))
	must(t, files.MkdirAll(dir+"/kept", 0), files.WriteFile(dir+"/kept/f", []byte("123")))
	must(t, os.Symlink(dir+"/kept", dir+"/a/link"), files.RemoveAll(dir+"/a"), files.RemoveAll(dir+"/missing"))
	if names, err := files.List(dir); err != nil || !slices.Equal(names, []string{"kept"}) {
		t.Errorf("%v are left, %v", names, err)
	}
	if head, err := files.ReadFile(dir+"/kept/f", 2); err != nil || string(head) != "12" {
		t.Errorf("the file behind the link begins with %q, %v", head, err)
	}
}
