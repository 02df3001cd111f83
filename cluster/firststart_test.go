package cluster

import (
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/log/crashfs"
)

// TestCrashDuringFirstStart interrupts the first start before each disk operation. The next start has to succeed, and
// has to sync any files of the first start that it reuses.
func TestCrashDuringFirstStart(t *testing.T) { virtual(t, testCrashDuringFirstStart) }
func testCrashDuringFirstStart(t *testing.T) {
	const dir = "/state/leat"
	type interruption struct {
		before      crashfs.Op
		killed, cut *crashfs.Disk
	}
	var (
		mu  sync.Mutex
		all []interruption
	)
	disk := crashfs.New(testenv.Seed(t))
	disk.Before(func(op crashfs.Op) {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, interruption{op, disk.Clone(), disk.Crash()})
	})
	must(t, start(t, Config{Dir: dir, FS: disk}).stop())

	for i := 1; i < len(all); i += testenv.Stride(16) {
		before, left := all[i].before, all[i].killed
		must(t, start(t, Config{Dir: dir, FS: all[i].cut}).stop())

		r := start(t, Config{Dir: dir, FS: left})
		if lost := volatileDirectory(left, dir); lost != "" {
			t.Errorf("after a kill before %v and a restart, a power cut loses %s", before, lost)
		}
		_, err := r.CreateTopic(t.Context(), "orders", 1)
		must(t, err)
		_, err = r.Append(t.Context(), bus.Append{Topic: "orders", Block: block("paid")})
		must(t, err)
		after := left.Crash()
		must(t, r.stop())

		r = start(t, Config{Dir: dir, FS: after})
		if _, ok := r.Topic("orders"); !ok || !slices.Equal(r.values(t, "orders", 0), []string{"paid"}) {
			t.Errorf("after a kill before %v and a restart, a power cut loses a record", before)
		}
		must(t, r.stop())
	}
}

// volatileDirectory returns dir or a directory below it that a power cut can lose, or "".
func volatileDirectory(disk *crashfs.Disk, dir string) string {
	for range 8 {
		after := disk.Crash()
		for queue := []string{dir}; len(queue) > 0; queue = queue[1:] {
			names, err := disk.List(queue[0])
			if _, lost := after.List(queue[0]); err == nil && lost != nil {
				return queue[0]
			}
			for _, name := range names {
				queue = append(queue, filepath.Join(queue[0], name))
			}
		}
	}
	return ""
}
