//go:build linux

package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestSegmentWatchCountsRemovedSegments(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, "shards/2/p", name) }
	write := func(name string, size int) {
		t.Helper()
		err := errors.Join(os.MkdirAll(filepath.Dir(path(name)), 0o700), os.WriteFile(path(name), make([]byte, size), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	write("1-0/0.seg", 10_000)
	w := newSegmentWatch(dir)
	defer w.close()
	write("1-0/5.seg", 10_000) // of an old partition
	write("2-0/0.idx", 10_000)
	write("2-0/0.seg", 1)
	w.look()
	write("2-0/0.seg", 100)
	write("2-0/7.seg", 20)
	if err := os.Remove(path("2-0/0.seg")); err != nil {
		t.Fatal(err)
	}
	w.look()
	w.look()
	if got := w.appended(); got != 120 || len(w.open) != 1 || w.err != nil {
		t.Errorf("%d bytes, want 120; %d open files, want 1; %v", got, len(w.open), w.err)
	}
}
