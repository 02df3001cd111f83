package localstore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

type recordingWatchdog struct{ strings.Builder }

func (w *recordingWatchdog) Begin(op, file string, bytes int64) int {
	fmt.Fprintf(w, "(%s %s %d", op, file, bytes)
	return 0
}

func (w *recordingWatchdog) End(int) { w.WriteByte(')') }

func TestWritesAreWatched(t *testing.T) {
	var dog recordingWatchdog
	file, err := newFolder(Config{Watchdog: &dog}).config.files.Create("f", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	_, _ = file.Write([]byte("abc"))
	_, _ = file.SyncTo(2)
	_, _ = file.SyncData(), file.Sync()
	if want := "(create f 0)(write f 3)(sync f 2)(sync f 3)(sync f 3)"; dog.String() != want {
		t.Errorf("got %s, want %s", &dog, want)
	}
}
