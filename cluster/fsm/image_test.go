package fsm

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"leat/cluster/internal/durable"
	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/crashfs"
)

// renew makes an image and a checkpoint that names it.
func renew(m *Machine) error {
	if err := m.SaveImage(nil); err != nil {
		return err
	}
	return m.Sync()
}

// imaged is a machine that has an image, a checkpoint, and entries after both. more applies the entries after an
// index; calm is what a machine holds that has applied all.
func imaged(t *testing.T, seed uint64, disk *crashfs.Disk) (m *Machine, more func(*Machine, uint64) error, calm string) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 5))
	entries := (&script{rng: rng}).entries(60)
	still, _ := openMachine(t, crashfs.New(seed))
	m, _ = openMachine(t, disk)
	if _, err := still.Update(entries); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Update(entries[:20]); err != nil {
		t.Fatal(err)
	}
	if err := renew(m); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Update(entries[20:40]); err != nil {
		t.Fatal(err)
	}
	more = func(m *Machine, index uint64) error {
		for i := range entries {
			if entries[i].Index > index {
				_, err := m.Update(entries[i:])
				return err
			}
		}
		return nil
	}
	return m, more, still.contents(t)
}

// TestPowerCutWhileAnImageIsMade: the machine recovers from a power cut at any step of making an image and the
// checkpoint that names it.
func TestPowerCutWhileAnImageIsMade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 20) {
		disk := crashfs.New(seed)
		m, more, calm := imaged(t, seed, disk)
		var cuts []*crashfs.Disk
		var steps []string
		var mu sync.Mutex // partitions are synced side by side
		step := func(o crashfs.Op) {
			mu.Lock()
			defer mu.Unlock()
			for range 2 {
				cuts, steps = append(cuts, disk.Crash()), append(steps, o.Kind+" "+o.Name)
			}
		}
		disk.Before(step)
		if err := renew(m); err != nil {
			t.Fatal(err)
		}
		disk.Before(nil)
		step(crashfs.Op{Kind: "the end"})
		for i, cut := range cuts {
			again, index := openMachine(t, cut)
			if err := more(again, index); err != nil {
				t.Fatalf("seed %d: a cut before %s: %v", seed, steps[i], err)
			}
			if got := again.contents(t); got != calm {
				t.Fatalf("seed %d: a cut before %s\n%s\nwant\n%s", seed, steps[i], got, calm)
			}
			// Whatever was left of other images is gone.
			if left := imagesOn(t, cut, again.dir.path); len(left) != 1 || left[0] != filepath.Base(again.dir.image(again.images.current().index)) {
				t.Fatalf("seed %d: a cut before %s leaves %v", seed, steps[i], left)
			}
		}
		for _, kind := range []string{"write", "sync", "rename", "syncdir", "remove"} {
			if !strings.Contains(strings.Join(steps, "\n"), kind+" ") {
				t.Fatalf("no %s among the steps", kind)
			}
		}
	}
}

func imagesOn(t *testing.T, disk *crashfs.Disk, dir string) (images []string) {
	t.Helper()
	names, err := disk.FS().List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasPrefix(name, imagePrefix) {
			images = append(images, name)
		}
	}
	return images
}

// TestKillWhileAnImageIsMade: the same for a process that is killed at any write.
func TestKillWhileAnImageIsMade(t *testing.T) {
	t.Parallel()
	for n := 1; ; n++ {
		disk := crashfs.New(uint64(n))
		m, more, calm := imaged(t, 1, disk)
		disk.FailWrite(n)
		failure := renew(m)
		disk.FailWrite(0)
		again, index := openMachine(t, disk)
		if err := more(again, index); err != nil {
			t.Fatalf("write %d fails: %v", n, err)
		}
		if got := again.contents(t); got != calm {
			t.Fatalf("write %d fails: %s\nwant\n%s", n, got, calm)
		}
		if err := renew(again); err != nil {
			t.Fatalf("after write %d has failed: %v", n, err)
		}
		if failure == nil {
			if n < 3 {
				t.Fatal("no write of an image failed")
			}
			return
		}
	}
}

// TestImageDoesNotBlock: while an image is written, entries are applied, the state is read and checkpoints are taken.
// The image does not have the new entries.
func TestImageDoesNotBlock(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, more, calm := imaged(t, 1, disk)
	at, steps := m.store.Applied(), 0
	disk.Before(func(o crashfs.Op) {
		if !strings.Contains(o.Name, imagePrefix) {
			return
		}
		if steps++; steps > 1 {
			return
		}
		if err := more(m, m.store.Applied()); err != nil {
			t.Error(err)
		}
		if err := m.Sync(); err != nil {
			t.Error(err)
		}
		if got := m.contents(t); got != calm {
			t.Error("the entries that came meanwhile cannot be read")
		}
	})
	if err := m.SaveImage(nil); err != nil {
		t.Fatal(err)
	}
	disk.Before(nil)
	if steps == 0 || m.images.current().index != at {
		t.Errorf("the image is of %d, it was begun at %d", m.images.current().index, at)
	}
	if err := m.Sync(); err != nil {
		t.Fatal(err)
	}
	again, _ := openMachine(t, disk.Crash())
	if got := again.contents(t); got != calm || again.images.current().index != at {
		t.Errorf("after a power cut, with the image of %d:\n%s\nwant\n%s", again.images.current().index, got, calm)
	}
}

// TestImagesCostLessThanTheLog: however large the state is, images take no more bytes than the applied entries, or
// twice as many while the state grows. Checkpoints stay small, and a start reads no more of the state log than an
// image has, or imageLeastBytes.
func TestImagesCostLessThanTheLog(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	c := &comparedMachine{Machine: m, t: t}
	rng := rand.New(rand.NewPCG(1, 1))
	for phase, most := range []int64{2, 1, 1} {
		entries, images := int64(0), int64(0)
		for i := range 1500 {
			var txn proposal.Txn
			for k := range 20 {
				if phase > 0 {
					i, k = rng.IntN(1500), rng.IntN(20)
				}
				txn.Puts = append(txn.Puts, proposal.Put{Key: fmt.Sprintf("key-%d", 20*i+k), Value: make([]byte, 100)})
			}
			entry := entryOf(txn.Encode(nil))
			entries += int64(len(entry))
			c.feed(1, entry)
			if m.ImageDue() {
				if err := renew(m); err != nil {
					t.Fatal(err)
				}
				images += m.images.current().bytes
			}
		}
		t.Logf("phase %d: %d bytes of images for %d bytes of entries", phase, images, entries)
		// The first of them may be due to what came before.
		if images-m.images.current().bytes > most*entries || images == 0 {
			t.Errorf("phase %d: %d bytes of images for %d bytes of entries", phase, images, entries)
		}
	}
	if err := m.Sync(); err != nil {
		t.Fatal(err)
	}
	if data, err := durable.ReadFile(m.dir.fs, m.dir.checkpoint()); err != nil || len(data) > 200 {
		t.Errorf("a checkpoint of %d bytes: %v", len(data), err)
	}
	again, _ := openMachine(t, disk)
	if again.images.logged.Load() > max(imageLeastBytes, m.images.current().bytes) || again.images.logged.Load() == 0 {
		t.Errorf("a start applies %d bytes of the state log to an image of %d",
			again.images.logged.Load(), m.images.current().bytes)
	}
	if !bytes.Equal(again.image(), m.image()) {
		t.Error("the state differs after a start")
	}
}

// TestDamagedImageIsRefused: a start fails if the image is damaged, cut short or missing.
func TestDamagedImageIsRefused(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, _, _ := imaged(t, 1, disk)
	name := m.dir.image(m.images.current().index)
	whole, err := durable.ReadFile(m.dir.fs, name)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(what string) {
		t.Helper()
		if _, err := testMachine(m.dir.path, disk.FS()).Open(nil); fault.KindOf(err) != fault.Corrupt || !strings.Contains(err.Error(), name) {
			t.Fatalf("%s: %v", what, err)
		}
	}
	for i := range whole {
		damaged := bytes.Clone(whole)
		damaged[i] ^= 1 << (i % 8)
		if err := durable.WriteFile(m.dir.fs, name, damaged); err != nil {
			t.Fatal(err)
		}
		refused(fmt.Sprint("byte ", i))
		if err := durable.WriteFile(m.dir.fs, name, whole[:i]); err != nil {
			t.Fatal(err)
		}
		refused(fmt.Sprint("cut at ", i))
	}
	if err := m.dir.fs.Remove(name); err != nil {
		t.Fatal(err)
	}
	refused("gone")
}

// TestFormatsOfCheckpoints holds the bytes of checkpointfile.go and image.go.
func TestFormatsOfCheckpoints(t *testing.T) {
	t.Parallel()
	const (
		wantImage = "4c454154494d4731" + // magic
			"03000000" + "31bb0da7" + "02" + "07" + "01" + // shard, raft index, what follows in the state log
			"0d000000" + "eebc92d2" + // one piece:
			"00" + "01" + // last topic, last version
			"01" + "01" + // log time
			"09" + "016b" + "0176" + "01" + "01" + "01" + "00" + // the document k
			"00000000" + "00000000" // the end
		wantCheckpoint = "4c454154434b5032" + "d395dc7d" + // magic, checksum
			"07" + "00" + "07" + "01" + // raft index, the unused string, the image and what follows it
			"00" + "6d" + "01" + "07" + // how far the state log is synced
			"00" // partitions
	)
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	c := &comparedMachine{Machine: m, t: t, index: 6}
	c.feed(1, entryOf((&proposal.Txn{Puts: []proposal.Put{{Key: "k", Value: []byte("v")}}}).Encode(nil)))
	if err := renew(m); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{m.dir.image(7): wantImage, m.dir.checkpoint(): wantCheckpoint} {
		data, err := durable.ReadFile(m.dir.fs, name)
		if err != nil || hex.EncodeToString(data) != want {
			t.Errorf("%s: %x, want %s, %v", name, data, want, err)
		}
	}
	withBootID, _ := hex.DecodeString("4c454154434b5032" + "02f09b8d" + "07" + "026230" + "0701006d010700")
	must(t, durable.WriteFile(m.dir.fs, m.dir.checkpoint(), withBootID))
	if _, index := openMachine(t, disk); index != 7 {
		t.Errorf("a checkpoint with a boot ID starts at entry %d", index)
	}
	if err := durable.WriteFile(m.dir.fs, m.dir.checkpoint(), append([]byte(oldCheckpointMagic), 0, 0, 0, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := testMachine(m.dir.path, disk.FS()).Open(nil); fault.KindOf(err) != fault.Unsupported || !strings.Contains(err.Error(), "format 1") {
		t.Errorf("a checkpoint of format 1: %v", err)
	}
}

// TestImagesBesideUpdates is for the race detector.
func TestImagesBesideUpdates(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	rng := rand.New(rand.NewPCG(8, 8))
	entries := (&script{rng: rng}).entries(400)
	ended := make(chan error, 1)
	stop := make(chan struct{})
	go func() {
		for {
			select {
			case <-stop:
				ended <- nil
				return
			default:
			}
			if err := renew(m); err != nil {
				ended <- err
				return
			}
			_ = m.ImageDue()
			_, _ = m.store.Doc("doc0")
		}
	}()
	if err := apply(rng, m, entries, 0); err != nil {
		t.Fatal(err)
	}
	close(stop)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if err := renew(m); err != nil {
		t.Fatal(err)
	}
	again, index := openMachine(t, disk.Crash())
	if got, want := again.contents(t), m.contents(t); got != want || index != m.store.Applied() {
		t.Errorf("after a power cut at %d\n%s\nwant\n%s", index, got, want)
	}
}
