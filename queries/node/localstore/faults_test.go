package localstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"leat/internal/fault"
	"leat/internal/testenv"
)

// rounds is enough for a compaction.
const rounds = 6

// padding makes a value go to a blob file.
var padding = strings.Repeat(".", largeValueBytes)

// writeRound gives some keys the number of a round as their value, and makes that durable. One value is large.
func writeRound(ctx context.Context, s *pebbleStore, round int) error {
	value := fmt.Append(nil, round)
	large := fmt.Append(nil, round, padding)
	if round%2 == 0 {
		return s.Ingest(ctx, value, func(t Writer) {
			t.Put([]byte("a"), value)
			t.Put([]byte("b"), large)
		})
	}
	b := s.NewBatch()
	b.Put([]byte("a"), value)
	b.Put([]byte("b"), large)
	if err := b.Commit(ctx, value); err != nil {
		return err
	}
	return s.Flush(ctx)
}

// writeRounds opens a store, writes all rounds and reads them. It fails the test if it reads anything else.
func writeRounds(t *testing.T, f *pebbleFolder) error {
	s, err := f.openStore("s", byLetter)
	if err != nil {
		return err
	}
	defer s.Close()
	for round := range rounds {
		if err := writeRound(t.Context(), s, round); err != nil {
			return err
		}
		for s.Err() == nil && s.refused.Load() == nil && compacts(s) {
			runtime.Gosched()
		}
		if err := checkRound(t, s); err != nil {
			return err
		}
	}
	return nil
}

// compacts reports whether a compaction is running or about to begin, in a store that postpones none.
func compacts(s *pebbleStore) bool {
	waiting, _ := s.db.GetWaitingCompaction()
	return waiting || s.db.Metrics().Compact.NumInProgress > 0
}

// checkRound fails the test if the entries of a store can be read and are not those of its position.
func checkRound(t *testing.T, s *pebbleStore) error {
	t.Helper()
	got, err := contents(s)
	if want := fmt.Sprintf("%s: a=%[1]s b=%[1]s%s", s.Position(), padding); err == nil && got != want && got != ":" {
		t.Fatalf("the store has %q, want %q", got, want)
	}
	return err
}

func TestAnErrorOfAnyOperationOnlyCostsTheStore(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		cause   error
		lasting bool
	}{{syscall.EIO, false}, {syscall.EIO, true}, {syscall.ENOSPC, true}} {
		// Most kinds of operations occur early. The later rounds repeat them.
		for at, reached := int64(1), true; reached; at += 1 + at/12 {
			t.Run(fmt.Sprint(c, at), func(t *testing.T) {
				var count atomic.Int64
				var healed atomic.Bool
				files := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(errorfs.Op) error {
					if n := count.Add(1); !healed.Load() && (n == at || c.lasting && n > at) {
						return c.cause
					}
					return nil
				}))
				f := newFolder(Config{Dir: "d", files: files, pause: time.Millisecond})
				if err := writeRounds(t, f); err != nil && !fault.Retryable(err) {
					t.Fatalf("%v from operation %d: %v cannot be retried", c, at, err)
				}
				reached = count.Load() >= at
				healed.Store(true)
				if err := writeRounds(t, f); err != nil {
					t.Fatalf("after %v from operation %d: %v", c, at, err)
				}
			})
		}
	}
}

func TestDamagedFilesAreNeverRead(t *testing.T) {
	damages := map[string]func(path string, text []byte) error{
		"deleted":   func(path string, _ []byte) error { return os.Remove(path) },
		"emptied":   func(path string, _ []byte) error { return os.Truncate(path, 0) },
		"truncated": func(path string, text []byte) error { return os.Truncate(path, int64(len(text)/2)) },
		"changed": func(path string, text []byte) error {
			for i := 3; i < len(text); i += len(text)/2 + 1 {
				text[i] ^= 0x10
			}
			return os.WriteFile(path, text, 0o600)
		},
	}
	whole := t.TempDir()
	s := open(t, newFolder(Config{Dir: whole}), byLetter)
	must(t, errors.Join(writeRound(t.Context(), s, 0), writeRound(t.Context(), s, 1)))
	s.Close()
	files, err := os.ReadDir(filepath.Join(whole, "s"))
	must(t, err)
	for name, damage := range damages {
		for _, file := range files {
			t.Run(name+" "+file.Name(), func(t *testing.T) {
				dir := t.TempDir()
				must(t, os.CopyFS(dir, os.DirFS(whole)))
				path := filepath.Join(dir, "s", file.Name())
				text, err := os.ReadFile(path)
				must(t, errors.Join(err, damage(path, text)))
				f := newFolder(Config{Dir: dir})
				s := open(t, f, byLetter)
				if checkRound(t, s) != nil {
					s.Close()
					s = open(t, f, byLetter)
					expect(t, s, ":")
				}
			})
		}
	}
}

func TestAFullDiskKeepsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var space atomic.Int64
		space.Store(1 << 20)
		s := open(t, newFolder(Config{Admit: func(bytes int) error {
			if int64(bytes) > space.Load() {
				return fault.New(fault.DiskFull, "disk_full", "no space")
			}
			return nil
		}}), byLetter)
		must(t, writeRound(t.Context(), s, 0))
		for round, left := range []int64{-1, -1, 0, 0} {
			space.Store(left)
			if err := writeRound(t.Context(), s, round); fault.KindOf(err) != fault.DiskFull {
				t.Fatalf("round %d on a full disk: %v", round, err)
			}
			must(t, checkRound(t, s))
		}
		space.Store(1 << 20)
		if writeRound(t.Context(), s, 4) != nil { // it may still report the last attempt of a flush
			must(t, writeRound(t.Context(), s, 4))
		}
		expect(t, s, "4: a=4 b=4"+padding)
		synctest.Wait()
		names, err := s.files.List(s.folder.path("s"))
		must(t, err)
		blobs := slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".blob") })
		if used := s.db.Metrics().BlobFiles.LiveCount; len(blobs) != int(used) {
			t.Errorf("%d of the files %q are in use", used, blobs)
		}
	})
}

// TestWritesContinueAfterAFailedCompaction: the disk has space for new tables but not for their compaction, until
// writes wait for it. A cursor may be open meanwhile. It runs in real time, because Pebble measures the expiry of a
// failure from the start of the process.
func TestWritesContinueAfterAFailedCompaction(t *testing.T) {
	const keys, space = 100, 16 << 10
	writes := map[string]func(Store, context.Context, []byte, func(Writer)) error{
		"Ingest": Store.Ingest,
		"Load":   Store.Load,
		"Commit": func(s Store, ctx context.Context, position []byte, fill func(Writer)) error {
			b := s.NewBatch()
			fill(b)
			if err := b.Commit(ctx, position); err != nil {
				return err
			}
			return s.Flush(ctx)
		},
	}
	for name, write := range writes {
		t.Run(name, func(t *testing.T) {
			files := &smallFiles{FS: vfs.NewMem()}
			s := open(t, newFolder(Config{Dir: "d", files: files, pause: time.Millisecond}), Options{Format: "test"})
			ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
			defer cancel()
			round := 0
			next := func() error {
				round++
				return write(s, ctx, fmt.Append(nil, round), func(w Writer) {
					for k := range keys {
						w.Put(fmt.Appendf(nil, "%03d-%d", k, round), make([]byte, 50))
					}
				})
			}
			shrink := func() error { return cmp.Or(next(), s.Shrink(ctx)) }
			for range rounds {
				must(t, next())
			}
			must(t, shrink()) // Pebble excludes only tables below level 0 after a failure
			cursor, err := s.NewCursor(nil, nil)
			must(t, err)
			for _, call := range []func() error{next, shrink} {
				files.most.Store(space)
				for refusals := 0; refusals < 3; {
					if err := call(); fault.KindOf(err) == fault.DiskFull {
						refusals++
					} else {
						must(t, cmp.Or(err, ctx.Err()))
					}
				}
				files.most.Store(0)
				for successes := 0; successes < stallOverlap; {
					if err := call(); fault.KindOf(err) != fault.DiskFull { // it may still report the last attempt
						must(t, cmp.Or(err, ctx.Err()))
						successes++
					}
				}
			}
			must(t, cursor.Close())
		})
	}
}

// smallFiles is a file system that has no space for a table of more than most bytes, unless that is 0.
type smallFiles struct {
	vfs.FS
	most atomic.Int64
}

func (f *smallFiles) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	created, err := f.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return created, err
	}
	return &smallFile{File: created, most: &f.most}, nil
}

type smallFile struct {
	vfs.File
	most *atomic.Int64
	size int64
}

func (f *smallFile) Write(p []byte) (int, error) {
	f.size += int64(len(p))
	if most := f.most.Load(); most > 0 && f.size > most {
		return 0, syscall.ENOSPC
	}
	return f.File.Write(p)
}

func TestAPanicMakesTheStoreFail(t *testing.T) {
	f := newFolder(Config{})
	s := open(t, f, Options{PrefixLen: func(key []byte) int {
		if string(key) == "bad" {
			panic("test")
		}
		return len(key)
	}})
	commit(t, s, "1", "a", "x")
	c, err := s.NewCursor(nil, nil)
	must(t, err)
	if c.SeekPrefixGE([]byte("bad")) || !fault.Retryable(c.Close()) || f.Has("s") {
		t.Errorf("after a panic the store has the error %v; its files exist: %v", s.Err(), f.Has("s"))
	}
}

func TestHasPanicked(t *testing.T) {
	const ours, pebbles = "goroutine 1 [running]:\nleat/log.f()\n\n", "goroutine 2 [running]:\n" +
		"github.com/cockroachdb/pebble/v2.(*DB).flush()\n\n"
	for output, want := range map[string]bool{
		"":                                   false,
		"panic: x\n\n" + pebbles + ours:      true,
		"panic: x\n\n" + ours + pebbles:      false,
		"SIGQUIT: quit\n\n" + pebbles + ours: false,
	} {
		if HasPanicked(strings.TrimSpace(output)) != want {
			t.Errorf("HasPanicked(%q) is not %v", output, want)
		}
	}
}

func TestMemtablesShareHalfOfTheMemory(t *testing.T) {
	const memory, stores = 64 << 20, 12
	f := newFolder(Config{MemoryBytes: memory})
	for i := range stores {
		s, err := f.openStore(fmt.Sprint(i), byLetter)
		must(t, err)
		defer s.Close()
	}
	if most := int64(memory/2 + stores*memtableCopies*minMemtable); f.memtables > most {
		t.Errorf("the memtables may take %d bytes, want at most %d", f.memtables, most)
	}
}

// TestADamagedTableKeepsNoProcessorBusy: the owner of a failed store may close it much later. If a goroutine of Pebble
// spins meanwhile, the clock of the bubble stands still, and the test times out.
func TestADamagedTableKeepsNoProcessorBusy(t *testing.T) {
	whole := t.TempDir()
	s := open(t, newFolder(Config{Dir: whole}), byLetter)
	must(t, writeRound(t.Context(), s, 0))
	s.Close()
	tables, err := filepath.Glob(filepath.Join(whole, "s", "*.sst"))
	must(t, err)
	text, err := os.ReadFile(tables[0])
	must(t, err)
	const step = 40 // bytes; it reaches both the footer and the properties, which Pebble reads by itself
	failed := 0
	for at := len(text) - 1; at >= 0; at -= step {
		synctest.Test(t, func(t *testing.T) {
			dir, damaged := t.TempDir(), slices.Clone(text)
			damaged[at] ^= 0x10
			must(t, os.CopyFS(dir, os.DirFS(whole)))
			must(t, os.WriteFile(filepath.Join(dir, "s", filepath.Base(tables[0])), damaged, 0o600))
			s := open(t, newFolder(Config{Dir: dir}), byLetter)
			time.Sleep(time.Second)
			if s.Err() != nil {
				failed++
			}
		})
	}
	if failed == 0 {
		t.Error("Pebble has not met any damage in the background")
	}
}
