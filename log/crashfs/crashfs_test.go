package crashfs_test

import (
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"leat/log"
	"leat/log/crashfs"
)

func write(t *testing.T, d *crashfs.Disk, name, data string) log.File {
	t.Helper()
	f, err := d.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte(data), 0); err != nil {
		t.Fatal(err)
	}
	return f
}

// read returns what a file holds, false if there is none.
func read(t *testing.T, d *crashfs.Disk, name string) (string, bool) {
	t.Helper()
	f, err := d.Open(name)
	if err != nil {
		return "", false
	}
	b := make([]byte, 100)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return string(b[:n]), true
}

// outcomes collects what power cuts leave of a file.
func outcomes(t *testing.T, d *crashfs.Disk, name string) map[string]bool {
	t.Helper()
	seen := map[string]bool{}
	for range 1000 {
		s, ok := read(t, d.Crash(), name)
		if !ok {
			s = "no file"
		}
		seen[s] = true
	}
	return seen
}

func TestCrash(t *testing.T) {
	t.Parallel()
	d := crashfs.New(1)
	f := write(t, d, "/f", "one")
	if seen := outcomes(t, d, "/f"); !seen["no file"] || !seen["one"] || !seen[""] || !seen["o"] {
		t.Errorf("with nothing synced a power cut leaves %v", seen)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	if seen := outcomes(t, d, "/f"); !seen["no file"] || !seen["one"] || len(seen) != 2 {
		t.Errorf("with the name not synced a power cut leaves %v", seen)
	}
	if err := d.SyncDir("/"); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("two"), 3); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("six"), 6); err != nil {
		t.Fatal(err)
	}
	seen := outcomes(t, d, "/f")
	if seen["no file"] || !seen["one"] || !seen["onetwo"] || !seen["onetwosix"] || !seen["one\x00\x00\x00six"] {
		t.Errorf("with half of it synced a power cut leaves %v", seen)
	}
	if err := f.Truncate(1); err != nil {
		t.Fatal(err)
	}
	if err := d.Rename("/f", "/g"); err != nil {
		t.Fatal(err)
	}
	if seen := outcomes(t, d, "/g"); !seen["o"] || !seen["no file"] || !seen["one"] {
		t.Errorf("with a rename not synced a power cut leaves %v", seen)
	}
	if s, _ := read(t, d, "/g"); s != "o" {
		t.Errorf("the running disk holds %q", s)
	}
}

func TestFailures(t *testing.T) {
	t.Parallel()
	d := crashfs.New(1)
	f := write(t, d, "/f", "lost")
	if err := d.SyncDir("/"); err != nil {
		t.Fatal(err)
	}
	d.FailSync(1)
	if err := f.Sync(); !errors.Is(err, crashfs.ErrInjected) {
		t.Errorf("sync: %v", err)
	}
	if err := f.Sync(); err != nil {
		t.Errorf("the next sync: %v", err)
	}
	if seen := outcomes(t, d, "/f"); len(seen) != 1 || !seen[""] {
		t.Errorf("after a failed sync a power cut leaves %v", seen)
	}
	d.FailWrite(2)
	for i, want := range []error{nil, crashfs.ErrInjected, nil} {
		if _, err := f.WriteAt([]byte("ab"), 0); !errors.Is(err, want) {
			t.Errorf("write %d: %v", i, err)
		}
	}
	d.Limit(3)
	if n, err := f.WriteAt([]byte("abcd"), 0); n != 3 || err == nil {
		t.Errorf("wrote %d bytes where 3 fit: %v", n, err)
	}
	d.Limit(-1)
	d.IgnoreSyncs()
	write(t, d, "/g", "x")
	if err := d.SyncDir("/"); err != nil {
		t.Error(err)
	}
	if seen := outcomes(t, d, "/g"); !seen["no file"] {
		t.Errorf("with syncs ignored a power cut leaves %v", seen)
	}
}

// TestSeed has two disks of one seed leave the same.
func TestSeed(t *testing.T) {
	t.Parallel()
	a, b := crashfs.New(7), crashfs.New(7)
	for _, d := range []*crashfs.Disk{a, b} {
		write(t, d, "/f", "some bytes that may be torn")
		write(t, d, "/g", "and some more")
	}
	for range 50 {
		a2, b2 := a.Crash(), b.Crash()
		for _, name := range []string{"/f", "/g"} {
			x, okX := read(t, a2, name)
			y, okY := read(t, b2, name)
			if x != y || okX != okY {
				t.Fatalf("one seed left %q and %q", x, y)
			}
		}
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// paths returns the files below a directory.
func paths(d *crashfs.Disk, dir string) (all []string) {
	names, err := d.List(dir)
	if err != nil {
		return []string{dir}
	}
	for _, name := range names {
		all = append(all, paths(d, dir+"/"+name)...)
	}
	return all
}

// checkPaths compares the sets of files that power cuts leave with want, which is sorted.
func checkPaths(t *testing.T, d *crashfs.Disk, want ...string) {
	t.Helper()
	seen := map[string]bool{}
	for range 300 {
		seen[strings.Join(paths(d.Crash(), ""), " ")] = true
	}
	if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, want) {
		t.Errorf("power cuts leave %q, want %q", got, want)
	}
}

func TestRenameDirectory(t *testing.T) {
	t.Parallel()
	d := crashfs.New(1)
	must(t, d.MkdirAll("/a"), d.SyncDir("/"))
	write(t, d, "/a/f", "")
	must(t, d.Rename("/a", "/b"), d.SyncDir("/"))
	checkPaths(t, d, "", "/b/f")
	must(t, d.Rename("/b", "/c"), d.Rename("/c", "/d"), d.SyncDir("/d"))
	checkPaths(t, d, "/b/f", "/c/f", "/d/f")
	must(t, d.Remove("/d/f"), d.Remove("/d"), d.MkdirAll("/d"), d.SyncDir("/"))
	checkPaths(t, d, "")
}

func TestRenameBetweenDirectories(t *testing.T) {
	t.Parallel()
	for _, synced := range []string{"/a", "/b"} {
		d := crashfs.New(1)
		must(t, d.MkdirAll("/a"), d.MkdirAll("/b"), d.SyncDir("/"))
		write(t, d, "/a/f", "")
		must(t, d.Rename("/a/f", "/b/g"))
		checkPaths(t, d, "", "/a/f", "/b/g")
		must(t, d.SyncDir(synced))
		checkPaths(t, d, "/b/g")
	}
}

func TestClone(t *testing.T) {
	t.Parallel()
	d := crashfs.New(1)
	f := write(t, d, "/f", "a")
	_, err := d.Lock("/f")
	must(t, err, f.Sync(), d.SyncDir("/"), d.Link("/f", "/g"))
	_, err = f.WriteAt([]byte("b"), 1)
	must(t, err)

	clone := d.Clone()
	must(t, f.Truncate(0), f.Sync(), d.Remove("/f"), d.SyncDir("/"))
	if got, _ := read(t, clone, "/g"); got != "ab" {
		t.Errorf("the clone has %q", got)
	}
	if seen := outcomes(t, clone, "/g"); len(seen) != 3 || !seen["no file"] || !seen["a"] || !seen["ab"] {
		t.Errorf("a power cut of the clone leaves %v", seen)
	}
	_, err = clone.Lock("/f")
	must(t, err, write(t, clone, "/f", "c").Sync(), clone.SyncDir("/"))
	if seen := outcomes(t, clone, "/g"); len(seen) != 1 || !seen["c"] {
		t.Errorf("after a write through the other name a power cut leaves %v", seen)
	}
}

func TestUsedBytes(t *testing.T) {
	t.Parallel()
	d := crashfs.New(1)
	check := func(want int64, errs ...error) {
		t.Helper()
		must(t, append(errs, d.SyncDir("/"))...)
		if a, b, c := d.UsedBytes(), d.Clone().UsedBytes(), d.Crash().UsedBytes(); a != want || b != want || c != want {
			t.Errorf("%d bytes, %d in a clone, %d after a power cut; want %d", a, b, c, want)
		}
	}
	f, g := write(t, d, "/f", "1234"), write(t, d, "/g", "12")
	check(6, f.Sync(), g.Sync(), d.Link("/f", "/h"))
	check(5, f.Truncate(3), f.Sync(), d.Remove("/f"))
	check(3, d.Rename("/h", "/g"), g.Truncate(100))
	check(0, d.Remove("/g"))
}
