package log_test

import (
	"path/filepath"
	"testing"

	"leat/log"
	"leat/log/crashfs"
)

// interruptingFS calls a function once, before the next read of a segment that it has opened.
type interruptingFS struct {
	log.FS
	once *func()
}

type interruptedFile struct {
	log.File
	once *func()
}

func (i interruptingFS) Open(name string) (log.File, error) {
	f, err := i.FS.Open(name)
	if err != nil || filepath.Ext(name) != ".seg" {
		return f, err
	}
	return interruptedFile{f, i.once}, nil
}

func (i interruptedFile) ReadAt(b []byte, at int64) (int, error) {
	if do := *i.once; do != nil {
		*i.once = nil
		do()
	}
	return i.File.ReadAt(b, at)
}

// TestAppendDuringASearchByTime appends a young record while a search reads a segment whose records have all been
// trimmed. Retention deletes everything before the result, so the result must not be beyond that record.
func TestAppendDuringASearchByTime(t *testing.T) {
	t.Parallel()
	for _, rolls := range []bool{false, true} {
		var once func()
		files := interruptingFS{crashfs.New(1).FS(), &once}
		p := mustOpen(t, files, log.Options{})
		mustAppend(t, p, stamped(1, 1000, -1))
		mustClose(t, p)
		p = mustOpen(t, files, log.Options{})
		p.Trim(1)
		once = func() {
			mustAppend(t, p, stamped(2, 2000, -1))
			if rolls {
				if err := p.Seal(); err != nil {
					t.Error(err)
				}
				mustAppend(t, p, stamped(3, 3000, -1))
			}
		}
		for _, search := range []string{"the interrupted search", "the next search"} {
			if got, err := p.OffsetAtTime(500); err != nil || got != 1 || once != nil {
				t.Errorf("new segment: %t; %s finds offset %d, want 1: %v", rolls, search, got, err)
			}
		}
		mustClose(t, p)
	}
}
