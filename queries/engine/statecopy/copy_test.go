package statecopy

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
)

func TestACopyHasTheCommittedEntries(t *testing.T) {
	r, random := newRig(t, ""), rand.New(rand.NewPCG(1, 2))
	changes := func() map[string]string {
		all := map[string]string{}
		for range random.IntN(1 << random.IntN(11)) {
			all[key(random.IntN(1000))] = strings.Repeat(fmt.Sprint(r.saved.Epoch, " "), random.IntN(3)*random.IntN(100))
		}
		return all
	}
	for round := range 150 {
		r.copies.runBytes = 4 << 10 << random.IntN(8) // some epochs take several runs
		end := r.commit(changes())
		switch random.IntN(8) {
		case 0:
			r.restart()
		case 1:
			end = r.compact()
		case 2: // a job has stopped before its commit
			must(t, r.bus.AppendBlock(topic, 0, encode(map[string]string{key(round): "lost", key(2000): "lost"}).Block))
		}
		if random.IntN(3) == 0 {
			h := r.copies.Hold(id)
			must(t, h.Advance(t.Context(), end))
			r.expect(h)
			h.Release()
			r.opensAt(end)
		}
	}
}

func TestACopyIsCheckedAgainstTheLog(t *testing.T) {
	one, other := map[string]string{key(1): "a"}, map[string]string{key(2): "b"}
	// restore replaces the log with one whose epochs are written at a later time.
	restore := func(r *rig, epochs ...map[string]string) {
		must(r.t, r.bus.DeleteTopic(r.t.Context(), topic))
		_, err := r.bus.CreateInternal(r.t.Context(), topic, fakebus.DataShard)
		must(r.t, err)
		r.bus.SetTime(1000)
		r.saved.Epoch, r.model = 0, map[string]string{}
		for _, changes := range epochs {
			r.commit(changes)
		}
	}
	for name, c := range map[string]struct {
		change func(*rig)
		kept   bool
	}{
		"a longer log":          {func(r *rig) { r.commit(other) }, true},
		"a trimmed deletion":    {func(r *rig) { r.commit(map[string]string{key(1): ""}); r.compact() }, false},
		"a shorter backup":      {func(r *rig) { restore(r, other) }, false},
		"a backup that went on": {func(r *rig) { restore(r, other, other, other) }, false},
		"other epochs":          {func(r *rig) { restore(r, nil, other, other) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, "")
			r.commit(one)
			end := r.commit(one)
			must(t, r.copies.Hold(id).Advance(t.Context(), end))
			r.restart()
			c.change(r)
			if !c.kept {
				end = 0
			}
			r.opensAt(end)
			h := r.copies.Hold(id)
			must(t, h.Advance(t.Context(), r.next()))
			r.expect(h)
			if f := r.copies.Figures(id); (f.Rebuilds == 0) != c.kept || f.DiskBytes == 0 || f.Lag != 0 {
				t.Errorf("the figures are %+v", f)
			}
		})
	}
}

// lateReplica is a replica that lacks the last record until Barrier is called.
type lateReplica struct {
	*fakebus.Bus
	current bool
}

func (l *lateReplica) Barrier(context.Context, uint64, ...string) error {
	l.current = true
	return nil
}

func (l *lateReplica) Partition(topic string, partition int32) (bus.Partition, error) {
	p, err := l.Bus.Partition(topic, partition)
	if !l.current {
		p.Next--
	}
	return p, err
}

func TestACopyWaitsForItsReplica(t *testing.T) {
	r := newRig(t, "")
	end := r.commit(map[string]string{key(1): "a"})
	r.copies.config.Topics = &lateReplica{Bus: r.bus}
	must(t, r.copies.Hold(id).Advance(t.Context(), end))
	r.restart()
	r.copies.config.Topics = &lateReplica{Bus: r.bus}
	r.opensAt(end)
}

func TestACopyThatIsDamagedInUseIsRebuilt(t *testing.T) {
	eachTable := func(change func(path string) error) func(string) {
		return func(dir string) {
			tables, err := filepath.Glob(filepath.Join(dir, "*", "*.sst"))
			must(t, err)
			for _, path := range tables {
				must(t, change(path))
			}
		}
	}
	for name, damage := range map[string]func(dir string){
		"deleted":        func(dir string) { must(t, os.RemoveAll(dir)) },
		"deleted tables": eachTable(os.Remove),
		"truncated":      eachTable(func(path string) error { return os.Truncate(path, 100) }),
		"overwritten":    eachTable(func(path string) error { return os.WriteFile(path, make([]byte, 1<<20), 0o600) }),
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "local")
			r, changes := newRig(t, dir), map[string]string{}
			for n := range 2000 {
				changes[key(n)] = strings.Repeat("x", 50)
			}
			h := r.copies.Hold(id)
			must(t, h.Advance(t.Context(), r.commit(changes)))
			damage(dir)
			if _, err := read(h); err == nil { // its files are still open
				r.expect(h)
			} else if !fault.Retryable(err) {
				t.Fatalf("%v cannot be retried", err)
			}
			must(t, h.Advance(t.Context(), r.commit(map[string]string{key(1): ""})))
			r.expect(h)
		})
	}
}

func TestAJobNeverReadsACopyThatIsBeingRebuilt(t *testing.T) {
	r := newRig(t, "")
	first, last := r.commit(map[string]string{key(1): "a"}), r.commit(map[string]string{key(1): "b"})
	job := r.copies.Hold(id)
	must(t, job.Advance(t.Context(), last))
	must(t, r.stores.Delete(storePrefix+id))
	must(t, r.copies.Hold(id).Advance(t.Context(), first))
	if got, err := read(job); !fault.Retryable(err) {
		t.Fatalf("the job has read %q, %v", got, err)
	}
	must(t, job.Advance(t.Context(), last))
	r.expect(job)
}
