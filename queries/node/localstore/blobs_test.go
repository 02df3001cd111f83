package localstore

import (
	"bytes"
	"encoding/binary"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"leat/internal/fault"
	"leat/internal/testenv"
)

const (
	wideBytes = 1000
	wideKeys  = 50
)

// wideStore is a store of large values. It counts the bytes that it writes.
type wideStore struct {
	*pebbleStore
	t       *testing.T
	written atomic.Int64
	values  map[string]byte // by key: the byte that its value repeats
}

func newWideStore(t *testing.T, c Config) *wideStore {
	w := &wideStore{t: t, values: map[string]byte{}}
	c.Admit = func(n int) error {
		w.written.Add(int64(n))
		return nil
	}
	w.pebbleStore = open(t, newFolder(c), Options{Format: "test", FewBatches: true})
	return w
}

// load writes keys from all over the range. The first ones have a suffix, and so are not replaced by other loads.
func (w *wideStore) load(number byte, lasting int) {
	must(w.t, w.tryLoad(number, lasting))
	synctest.Wait()
}

func (w *wideStore) tryLoad(number byte, lasting int) error {
	return w.Load(w.t.Context(), []byte{number}, func(l Writer) {
		for k := range wideKeys {
			key := []byte{byte(k)}
			if k < lasting {
				key = append(key, number)
			}
			l.Put(key, bytes.Repeat([]byte{number}, wideBytes))
			w.values[string(key)] = number
		}
	})
}

// check reads all entries, and returns the size of their values.
func (w *wideStore) check() (size int64) {
	c, err := w.NewCursor(nil, nil)
	must(w.t, err)
	for ok := c.First(); ok; ok = c.Next() {
		size += wideBytes
		if !bytes.Equal(c.Value(), bytes.Repeat([]byte{w.values[string(c.Key())]}, wideBytes)) {
			w.t.Fatalf("the key %x has another value", c.Key())
		}
	}
	must(w.t, c.Close())
	if size != int64(len(w.values)*wideBytes) {
		w.t.Fatalf("the store has %d of %d entries", size/wideBytes, len(w.values))
	}
	return size
}

// TestLargeValuesAreWrittenOnce: although their keys are compacted. They are only written again if a scan would need
// too many open files or too much of the cache.
func TestLargeValuesAreWrittenOnce(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		Config
		again bool
	}{
		"ample":          {Config{OpenFiles: 1000, MemoryBytes: 8 << 20}, false},
		"few open files": {Config{OpenFiles: 100, MemoryBytes: 8 << 20}, true},
		"small cache":    {Config{OpenFiles: 1000}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWideStore(t, c.Config)
				for number := range byte(3*postponedOverlap + 4) {
					w.load(number, wideKeys)
				}
				if n := w.db.Metrics().Compact.Count; n < 3 {
					t.Fatalf("there have been %d compactions", n)
				}
				if times := float64(w.written.Load()) / float64(w.check()); times > 1.4 != c.again {
					t.Errorf("%.2f bytes were written for each", times)
				}
			})
		})
	}
}

// TestReplacedValuesAreFreed: also if each blob file keeps some values that are still in use.
func TestReplacedValuesAreFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWideStore(t, Config{OpenFiles: 1000, MemoryBytes: 8 << 20})
		for number := range byte(100) {
			w.load(number, wideKeys/5)
		}
		if size, disk := w.check(), w.DiskBytes(); disk > 3*size {
			t.Errorf("values of %d bytes take %d", size, disk)
		}
	})
}

// TestAnUnreadableBlobOnlyCostsTheStore: the error occurs while a compaction moves values.
func TestAnUnreadableBlobOnlyCostsTheStore(t *testing.T) {
	testenv.Slow(t)
	for at := range int32(8) {
		synctest.Test(t, func(t *testing.T) {
			var reads atomic.Int32
			files := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".blob") &&
					bytes.Contains(debug.Stack(), []byte("(*DB).compact(")) && reads.Add(1) > at {
					return syscall.EIO
				}
				return nil
			}))
			w := newWideStore(t, Config{Dir: "d", files: files, OpenFiles: 1000})
			for number := range byte(100) {
				synctest.Wait()
				if w.tryLoad(number, wideKeys/5) != nil {
					break
				}
			}
			synctest.Wait() // the compaction sets the error first, and then deletes the files
			if !fault.Retryable(w.Err()) || w.folder.Has("s") {
				t.Errorf("the store has the error %v; its files exist: %v", w.Err(), w.folder.Has("s"))
			}
		})
	}
}

// TestErrorsOfWritingABlob: a write waits for a full disk, and any other error makes the store fail. Pebble would panic
// at either, because the file is so small that it is written when it is finished.
func TestErrorsOfWritingABlob(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			var healed atomic.Bool
			files := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, ".blob") && !healed.Load() {
					return cause
				}
				return nil
			}))
			s := open(t, newFolder(Config{Dir: "d", files: files}), byLetter)
			err, full := writeRound(t.Context(), s, 1), cause == syscall.ENOSPC
			if !fault.Retryable(err) || (fault.KindOf(err) == fault.DiskFull) != full || (s.Err() == nil) != full {
				t.Fatalf("after %v a write returns %v, and the store has the error %v", cause, err, s.Err())
			}
			healed.Store(true)
			if full {
				for s.Flush(t.Context()) != nil && s.Err() == nil { // it may still report the last attempt
				}
				expect(t, s, "1: a=1 b=1"+padding)
			}
		})
	}
}

// TestAnInterruptedLoadKeepsThePosition: the disk becomes full after the first batch.
func TestAnInterruptedLoadKeepsThePosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		f := newFolder(Config{Admit: func(int) error {
			if full.Load() {
				return fault.New(fault.DiskFull, "disk_full", "no space")
			}
			return nil
		}})
		s := open(t, f, Options{Format: "test", FewBatches: true})
		commit(t, s, "old")
		const entries, valueBytes = 100, loadBatchBytes / 40
		for _, c := range []struct {
			fullAt, stored int
			position       string
		}{{50, 40, "old"}, {entries, entries, "new"}} {
			err := s.Load(t.Context(), []byte("new"), func(l Writer) {
				for k := range entries {
					synctest.Wait()
					if k == c.fullAt {
						full.Store(true)
					}
					l.Put(binary.BigEndian.AppendUint32(nil, uint32(k)), make([]byte, valueBytes))
				}
			})
			if full.Swap(false) != (fault.KindOf(err) == fault.DiskFull) || string(s.Position()) != c.position {
				t.Fatalf("the position is %q after the error %v", s.Position(), err)
			}
			s.Close()
			s = open(t, f, Options{Format: "test", FewBatches: true})
			text, err := contents(s)
			must(t, err)
			if len(text)/valueBytes != c.stored || string(s.Position()) != c.position {
				t.Fatalf("%d entries are stored at %q, want %+v", len(text)/valueBytes, s.Position(), c)
			}
		}
	})
}

func TestWhichChangesPreferLoad(t *testing.T) {
	for name, c := range map[string]struct {
		entries [][2]int // the sizes of keys and values
		want    bool
	}{
		"mostly large": {[][2]int{{8, 400}, {8, 200}}, true},
		"mostly small": {[][2]int{{8, 400}, {8, 200}, {8, 200}}, false},
		"a long key":   {[][2]int{{300, 0}, {8, 4000}}, false},
	} {
		var z Sizes
		for _, e := range c.entries {
			z.Add(make([]byte, e[0]), make([]byte, e[1]))
		}
		if z.PreferLoad() != c.want {
			t.Errorf("%s: PreferLoad is not %v", name, c.want)
		}
	}
}
