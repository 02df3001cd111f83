package gate

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/memory"
	"leat/internal/testenv"
)

// scarceBudget returns the budget of a node whose keys leave it 8 MiB. It has to be empty when the test ends.
func scarceBudget(t *testing.T) (*Budget, *memory.Budget) {
	node := memory.NewBudget(768 * mebibyte)
	node.Pool(memory.Keys).Add(node.Total())
	b := NewPoolBudget(node.Pool(memory.Requests), 0)
	t.Cleanup(func() {
		if b.Used() != 0 || b.pool.Used() != 0 || b.queue.overdrafts != [numClasses]overdraft{} {
			t.Errorf("%d bytes are left, %d in the pool; overdrafts: %v", b.Used(), b.pool.Used(), b.queue.overdrafts)
		}
	})
	return b, node
}

// await returns an account of bytes, and how long it has waited for them.
func await(t *testing.T, b *Budget, bytes int64) (*Account, time.Duration) {
	a, began := &Account{Budget: b}, time.Now()
	if err := a.Wait(t.Context(), bytes); err != nil {
		t.Error(err)
	}
	t.Cleanup(func() { a.Set(0) })
	return a, time.Since(began)
}

func TestLargeRequestsQueueAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, node := scarceBudget(t)
		await(t, b, 44*mebibyte)
		var second sync.WaitGroup
		second.Go(func() { await(t, b, 20*mebibyte) })
		time.Sleep(time.Minute)
		if used := b.pool.Used(); used != counted(44*mebibyte) {
			t.Errorf("the pool counts %d bytes", used)
		}
		for range 8 {
			if _, waited := await(t, b, mebibyte); waited > 0 {
				t.Errorf("a modest request has waited %v", waited)
			}
		}
		node.Pool(memory.Keys).Release(node.Total())
		second.Wait()
	})
}

func TestOverdraftIsReclaimed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rate   int64 // bytes that the client reads in a second
		others bool  // another request waits
		want   error
	}{
		"stalled":         {0, true, ErrSlowClient},
		"trickling":       {minRate / 3, true, ErrSlowClient},
		"steady":          {2 * minRate, true, nil},
		"trickling alone": {minRate / 3, false, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := scarceBudget(t)
			server, client := net.Pipe()
			a, _ := await(t, b, 44*mebibyte)
			a.Client = server
			var running sync.WaitGroup
			running.Go(func() {
				for err := error(nil); err == nil && c.rate > 0; time.Sleep(time.Second) {
					_, err = io.CopyN(io.Discard, client, c.rate)
				}
			})
			if c.others {
				running.Go(func() { await(t, b, 20*mebibyte) })
			}
			if _, err := a.Write(server, make([]byte, 4*mebibyte)); !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
			a.Set(0)
			_ = server.Close()
			running.Wait()
		})
	}
}

func TestLongRequestLeavesOverdraft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, _ := scarceBudget(t)
		await(t, b, 10*mebibyte)
		if _, waited := await(t, b, 10*mebibyte); waited < maxLag || waited > 2*maxLag {
			t.Errorf("the second request has waited %v", waited)
		}
	})
}

func TestSpareMemoryLeavesRoom(t *testing.T) {
	t.Parallel()
	b, _ := scarceBudget(t)
	for i := range 100 {
		a := &Account{Budget: b}
		defer a.Set(0)
		if got := a.TakeSpare(2 * mebibyte); (got == 2*mebibyte) != (i < 2) {
			t.Errorf("account %d got %d bytes", i, got)
		}
	}
	a := &Account{Budget: b}
	defer a.Set(0)
	if !a.Take(2*mebibyte) || !b.Take(16*mebibyte) || b.Take(slackBytes) {
		t.Errorf("%d bytes are used", b.Used())
	}
	b.Give(16 * mebibyte)
}

func TestScarceReadsTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, _ := scarceBudget(t)
		began := time.Now()
		for range 2 + scarceReads + 1 {
			defer b.BeginRead().End()
		}
		if waited := time.Since(began); waited != maxReadWait {
			t.Errorf("the reads have waited %v", waited)
		}
	})
}

// TestGrowingRequests has requests of all sizes wait for more while they hold memory.
func TestGrowingRequests(t *testing.T) {
	t.Parallel()
	random := testenv.Rand(t)
	synctest.Test(t, func(t *testing.T) {
		const steps, largest = 4, 32 * mebibyte
		b, _ := scarceBudget(t)
		var running sync.WaitGroup
		for range 200 {
			step := int64(largest/steps) >> random.IntN(10)
			running.Go(func() {
				a := &Account{Budget: b}
				defer a.Set(0)
				for range steps {
					if err := a.Wait(t.Context(), step); err != nil || b.Used() > b.limit()+modestBytes+largest {
						t.Errorf("%d bytes are used: %v", b.Used(), err)
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		running.Wait()
	})
}

func TestReusedAccountDoesNotOvertake(t *testing.T) {
	t.Parallel()
	for name, empty := range map[string]func(*Account){
		"Set":  func(a *Account) { a.Set(0) },
		"Give": func(a *Account) { a.Give(a.Held()) },
	} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := scarceBudget(t)
			reused, _ := await(t, b, mebibyte)
			reused.Set(1)
			empty(reused)
			first, _ := await(t, b, 44*mebibyte)
			var second sync.WaitGroup
			second.Go(func() { await(t, b, 20*mebibyte) })
			synctest.Wait()
			if reused.Take(5 * mebibyte) {
				t.Errorf("%s: a new request has overtaken one that waits", name)
			}
			first.Set(0)
			second.Wait()
		})
	}
}
