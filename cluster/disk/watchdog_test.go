package disk

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/log"
	"leat/log/crashfs"
)

// watched runs a Watchdog until the test ends, on a disk that has the file "/f".
func watched(t *testing.T) (*Watchdog, *crashfs.Disk, log.File) {
	dog, files := new(Watchdog), crashfs.New(1)
	file, err := dog.Watch(files).Create("/f")
	if err != nil {
		t.Fatal(err)
	}
	go dog.Run(t.Context(), slog.New(slog.DiscardHandler))
	return dog, files, file
}

func TestWatchdogNoticesEachOperation(t *testing.T) {
	for name, op := range map[string]func(log.FS, log.File){
		"create":   func(fs log.FS, _ log.File) { _, _ = fs.Create("/g") },
		"rename":   func(fs log.FS, _ log.File) { _ = fs.Rename("/f", "/g") },
		"link":     func(fs log.FS, _ log.File) { _ = fs.Link("/f", "/g") },
		"remove":   func(fs log.FS, _ log.File) { _ = fs.Remove("/f") },
		"mkdir":    func(fs log.FS, _ log.File) { _ = fs.MkdirAll("/d") },
		"syncdir":  func(fs log.FS, _ log.File) { _ = fs.SyncDir("/") },
		"write":    func(_ log.FS, f log.File) { _, _ = f.WriteAt([]byte("x"), 0) },
		"truncate": func(_ log.FS, f log.File) { _ = f.Truncate(1) },
		"sync":     func(_ log.FS, f log.File) { _ = f.Sync() },
	} {
		synctest.Test(t, func(t *testing.T) {
			dog, files, file := watched(t)
			files.Before(func(crashfs.Op) { time.Sleep(HangsAfter + 2*time.Second) })
			go op(dog.Watch(files), file)
			time.Sleep(HangsAfter - 3*time.Second)
			for step, want := range []bool{false, true, false} {
				time.Sleep(2 * time.Second)
				if got := dog.Hang(); (got != nil) != want {
					t.Errorf("%s, step %d: the hang is %v", name, step, got)
				}
			}
		})
	}
}

func TestWatchdogGivesLargeSyncsMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dog, files, file := watched(t)
		_, _ = file.WriteAt(make([]byte, 2*slowestRate), 0)
		var hang *Hang
		files.Before(func(crashfs.Op) {
			time.Sleep(HangsAfter + time.Second)
			hang = dog.Hang()
		})
		for _, hasData := range []bool{true, false} {
			if err := file.Sync(); err != nil || (hang == nil) != hasData {
				t.Errorf("with data: %v; the hang is %v, the error %v", hasData, hang, err)
			}
		}
	})
}

func TestProbeOnlyWritesToAnIdleDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dog, files, file := watched(t)
		ctx, stop := context.WithCancel(t.Context())
		var probing sync.WaitGroup
		defer probing.Wait()
		defer stop()
		files.Before(func(op crashfs.Op) {
			if op.Kind == "write" {
				<-ctx.Done()
			}
		})
		probing.Go(func() { dog.Probe(ctx, files, "/f", slog.New(slog.DiscardHandler)) })
		for range 60 {
			time.Sleep(time.Second)
			_ = file.Sync()
		}
		if hang := dog.Hang(); hang != nil {
			t.Fatalf("a busy disk was probed: %v", hang)
		}
		time.Sleep(2*probeEvery + HangsAfter + time.Second)
		if dog.Hang() == nil {
			t.Error("the hang of an idle disk was not noticed")
		}
	})
}
