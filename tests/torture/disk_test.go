package torture

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/cluster/disk"
	"leat/internal/testenv"
	"leat/log"
	"leat/tests/history"
)

const smallDisk = 64 << 20

// mountSmall makes a small disk of its own and returns where it is.
func mountSmall(t *testing.T) string {
	t.Helper()
	return mountDisk(t, smallDisk)
}

// mountDisk makes a disk of a size and returns where it is.
func mountDisk(t *testing.T, size int64) string {
	t.Helper()
	testenv.NeedsLinux(t, "loop devices")
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: only root may mount a small disk to fill: sudo go test ./tests/torture")
	}
	mkfs := testenv.Tool(t, "mkfs.ext4")
	testenv.Tool(t, "mount")
	dir := t.TempDir()
	image, at := filepath.Join(dir, "image"), filepath.Join(dir, "disk")
	f, err := os.Create(image)
	if err == nil {
		err = errors.Join(f.Truncate(size), f.Close(), os.Mkdir(at, 0o755))
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(mkfs, "-q", "-F", "-m", "0", image).CombinedOutput(); err != nil {
		t.Fatalf("mkfs.ext4: %v\n%s", err, out)
	}
	if out, err := exec.Command("mount", "-o", "loop", image, at).CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: this machine does not mount loop devices (a container without the right?): %v: %s", err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", at).CombinedOutput(); err != nil {
			t.Errorf("umount: %v\n%s", err, out)
		}
	})
	return at
}

// free is the room that is left on a disk.
func free(t *testing.T, at string) int64 {
	t.Helper()
	free, _, err := log.OS().(disk.StatFS).Space(at)
	if err != nil {
		t.Fatal(err)
	}
	return free
}

// fill leaves only so much room on a disk; the function it returns gives it back.
func fill(t *testing.T, at, name string, leave int64) func() {
	t.Helper()
	name = filepath.Join(at, name)
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if n := free(t, at) - leave; n > 0 {
		if err := allocate(f, n); err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
}

// diskFull tells whether a write is refused for want of room.
func (w *world) diskFull(t *testing.T, c *client) bool {
	t.Helper()
	a := c.call(t.Context(), http.MethodPost, "/kv/torture/probe", nil, "probe")
	if a.status == http.StatusInsufficientStorage {
		if !strings.Contains(string(a.body), `"error":"disk_full"`) {
			t.Errorf("507 comes with %s", a.body)
		}
		return true
	}
	if a.status != http.StatusOK && !a.isLate() {
		t.Fatalf("a write on a disk that fills: %v, status %d: %s", a.err, a.status, a.body)
	}
	return false
}

// TestDiskFull: somebody else fills the disk. Writes are refused with 507, reads
// go on, a process that is killed comes back on the full disk, and with the room
// the writes come back.
func TestDiskFull(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	disk := mountDisk(t, 2*smallDisk) // with room for the load and the reserve
	w, dir := newWorld(), filepath.Join(disk, "data")
	n := start(t, dir)
	c := dial(t, n.url)
	w.prepare(t, c)
	stop := w.load(t, n.url, rand.New(rand.NewPCG(5, 6)))
	defer stop()
	w.going(t, 300)
	empty := fill(t, disk, "most", 12<<20)
	c = dial(t, n.url)
	testenv.Succeeds(t, "writes are refused", func() error { return not(w.diskFull(t, c), "they are taken") })
	stop()
	w.settle(t, c) // reads go on
	rest := fill(t, disk, "rest", 512<<10)
	n.Kill()
	n = start(t, dir)
	c = dial(t, n.url)
	testenv.Succeeds(t, "writes are refused after a start", func() error { return not(w.diskFull(t, c), "they are taken") })
	w.settle(t, c)
	rest()
	empty()
	testenv.Succeeds(t, "writes are taken again", func() error { return not(!w.diskFull(t, c), "507") })
	w.mustAppend(t, c, w.plain)
	w.settle(t, c)
	if exit, _ := n.Terminate(t); exit != 0 {
		t.Errorf("exit %d, the log:\n%s", exit, n.Logs)
	}
}

// TestDiskWithoutRoom: another program takes every byte of the disk. The node ends and says
// why, a start is refused while there is no room, and with room everything acknowledged is
// there.
func TestDiskWithoutRoom(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	disk := mountSmall(t)
	w, dir := newWorld(), filepath.Join(disk, "data")
	w.damaged = true
	n := start(t, dir)
	w.prepare(t, dial(t, n.url))
	stop := w.load(t, n.url, rand.New(rand.NewPCG(9, 10)))
	defer stop()
	w.going(t, 300)
	rest, err := os.Create(filepath.Join(disk, "rest"))
	if err != nil {
		t.Fatal(err)
	}
	defer rest.Close()
	testenv.Eventually(t, "the node ends", func() bool {
		for err = nil; err == nil; { // also what the node frees meanwhile
			_, err = rest.Write(make([]byte, 4096))
		}
		return n.hasExited()
	})
	stop()
	if exit := n.Await(t, "the disk is full"); exit <= 0 {
		t.Errorf("exit %d", exit)
	}
	n.saysWhy(t, "no space left on device", dir+" has ", "free some space")
	n = launch(t, dir)
	if exit := n.Await(t, "the disk is full"); exit <= 0 || !strings.Contains(n.Logs.String(), "free some space") {
		t.Errorf("a start on the full disk: exit %d, the log:\n%s", exit, n.Logs)
	}
	if err := os.Remove(rest.Name()); err != nil {
		t.Fatal(err)
	}
	_ = rest.Close() // its bytes are free only then
	n = start(t, dir)
	w.settle(t, dial(t, n.url))
	if exit, _ := n.Terminate(t); exit != 0 {
		t.Errorf("exit %d, the log:\n%s", exit, n.Logs)
	}
}

// saysWhy checks that a node that has ended by itself says why in its last line, and leaves
// no stack trace.
func (n *node) saysWhy(t *testing.T, words ...string) {
	t.Helper()
	text := strings.TrimSpace(n.Logs.String())
	last := text[strings.LastIndexByte(text, '\n')+1:]
	said := strings.HasPrefix(last, "leat: the node stopped: ") && !strings.Contains(text, "goroutine ")
	for _, word := range words {
		said = said && strings.Contains(last, word)
	}
	if !said {
		t.Errorf("the last line of the log does not say why the node ended, %q; the log:\n%s", words, text)
	}
}

func not(ok bool, otherwise string) error {
	if ok {
		return nil
	}
	return errors.New(otherwise)
}

// TestDiskFilledByRecords: the records themselves fill the disk. Nothing that was
// acknowledged is lost, what is deleted on the full disk stays deleted, and it gives
// room for new records.
func TestDiskFilledByRecords(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	disk := mountSmall(t)
	w, dir := newWorld(), filepath.Join(disk, "data")
	n := start(t, dir)
	w.prepare(t, dial(t, n.url))
	w.pour(t, n)
	c := dial(t, n.url)
	if !w.diskFull(t, c) {
		t.Error("a small write is taken where large ones are not")
	}
	w.settle(t, c)
	n.Kill()
	n = start(t, dir)
	c = dial(t, n.url)
	w.settle(t, c)
	if err := w.bulk.Trim(w.recorder(t, c), w.bulk.End()); err != nil {
		t.Fatalf("on a full disk nothing can be deleted: %v, the log:\n%s", err, n.Logs)
	}
	w.settle(t, c)
	testenv.Succeeds(t, "writes are taken again", func() error { return not(!w.diskFull(t, c), "507") })
	w.mustAppend(t, c, w.bulk)
	n.Kill()
	n = start(t, dir)
	w.settle(t, dial(t, n.url))
	if exit, _ := n.Terminate(t); exit != 0 {
		t.Errorf("exit %d, the log:\n%s", exit, n.Logs)
	}
}

// pour appends large batches until there is no more room.
func (w *world) pour(t *testing.T, n *node) {
	t.Helper()
	deadline := time.Now().Add(testenv.Patience)
	var wg sync.WaitGroup
	for worker := range 3 {
		c := dial(t, n.url)
		r := rand.New(rand.NewPCG(7, uint64(worker)))
		wg.Go(func() {
			for time.Now().Before(deadline) {
				batch := w.bulk.NewBatch(1+r.IntN(40), 1000+r.IntN(history.MaxRecordBytes-1000), false)
				switch outcome, _ := w.bulk.Append(w.recorder(t, c), batch); outcome {
				case history.Rejected:
					return
				case history.Unknown:
					if !c.last.isLate() {
						t.Errorf("a write on a disk that fills is not answered; the log:\n%s", n.Logs)
						return
					}
				}
			}
			t.Error("the disk does not fill")
		})
	}
	wg.Wait()
}
