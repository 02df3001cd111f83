package localstore

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/internal/testenv"
)

// TestADamagedBlobOnlyCostsTheStore: the first to open the file is a compaction or a cursor.
func TestADamagedBlobOnlyCostsTheStore(t *testing.T) {
	testenv.Slow(t)
	damages := map[string]func(path string, text []byte) error{
		"deleted":   func(path string, _ []byte) error { return os.Remove(path) },
		"emptied":   func(path string, _ []byte) error { return os.Truncate(path, 0) },
		"truncated": func(path string, text []byte) error { return os.Truncate(path, int64(len(text)-1)) },
		"changed": func(path string, text []byte) error {
			text[len(text)/2] ^= 0x10
			return os.WriteFile(path, text, 0o600)
		},
	}
	finders := map[string]func(w *wideStore){
		"a compaction": func(w *wideStore) {
			for number := byte(1); number < 100 && w.tryLoad(number, wideKeys/5) == nil; number++ {
				synctest.Wait()
			}
		},
		"a cursor": func(w *wideStore) {
			if c, err := w.NewCursor(nil, nil); err == nil {
				for ok := c.First(); ok; ok = c.Next() {
				}
				_ = c.Close()
			}
		},
	}
	for name, damage := range damages {
		for finder, find := range finders {
			for _, closed := range []bool{false, true} {
				t.Run(fmt.Sprint(name, ", ", finder, ", closed ", closed), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { damageBlob(t, damage, closed, find) })
				})
			}
		}
	}
}

func damageBlob(t *testing.T, damage func(path string, text []byte) error, closed bool, find func(*wideStore)) {
	var logged bytes.Buffer
	c := Config{Dir: t.TempDir(), OpenFiles: 1000, Logger: slog.New(slog.NewTextHandler(&logged, nil))}
	w := newWideStore(t, c)
	w.load(0, wideKeys)
	if closed {
		w.Close()
	}
	paths, err := filepath.Glob(filepath.Join(c.Dir, "s", "*.blob"))
	must(t, err)
	text, err := os.ReadFile(paths[0])
	must(t, err)
	must(t, damage(paths[0], text))
	if closed {
		w = newWideStore(t, c)
	}
	if w.Position() != nil { // otherwise Open has found the damage, and has begun a new store
		find(w)
		synctest.Wait()
		if !fault.Retryable(w.Err()) || w.folder.Has("s") {
			t.Errorf("the store has the error %v; its files exist: %v", w.Err(), w.folder.Has("s"))
		}
	}
	if lines := logged.String(); !strings.Contains(lines, "will be rebuilt") || strings.Contains(lines, "panic") {
		t.Errorf("the log has %.600s", lines)
	}
}
