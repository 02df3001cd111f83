package crashfs

import (
	"slices"
	"testing"
)

// TestSyncCoversOnlyEarlierChanges writes bytes and names while a sync is in progress.
func TestSyncCoversOnlyEarlierChanges(t *testing.T) {
	t.Parallel()
	d := New(1)
	file, _ := d.Create("/early")
	_, _ = file.WriteAt([]byte("early"), 0)
	d.Before(func(op Op) {
		switch op.Kind {
		case "sync":
			_, _ = file.WriteAt([]byte("late"), 5)
		case "syncdir":
			_, _ = d.Create("/late")
		}
	})
	for _, want := range []struct {
		size     int64
		names    []string
		unsynced int
	}{{5, []string{"early"}, 4}, {9, []string{"early", "late"}, 0}} {
		_, _ = file.Sync(), d.SyncDir("/")
		d.Before(nil)
		synced := d.Synced()
		names, _ := synced.List("/")
		info, err := synced.Lstat("/early")
		if err != nil {
			t.Fatal(err)
		}
		if info.Size() != want.size || !slices.Equal(names, want.names) || d.LargestUnsynced("/") != want.unsynced {
			t.Errorf("%d bytes and %s are synced, and %d bytes are not, want %v", info.Size(), names, d.LargestUnsynced("/"), want)
		}
	}
}
