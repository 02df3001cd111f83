package iolock

import (
	"sync"
	"testing"
	"time"

	"leat/internal/testenv"
)

func TestHoldersSleepOneAtATime(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		var m Mutex
		var holders sync.WaitGroup
		began := time.Now()
		for range 10 {
			holders.Go(func() {
				for range 10 {
					m.Lock()
					if m.TryLock() {
						t.Error("it was locked twice")
					}
					time.Sleep(time.Second)
					m.Unlock()
				}
			})
		}
		holders.Wait()
		if took := time.Since(began); took != 100*time.Second {
			t.Errorf("100 sleeps of a second took %s", took)
		}
	})
}

func TestOnceLetsTimePass(t *testing.T) {
	testenv.VirtualTime(t, func(t *testing.T) {
		var once Once
		var callers sync.WaitGroup
		calls := 0
		for range 3 {
			callers.Go(func() {
				once.Do(func() {
					time.Sleep(time.Second)
					calls++
				})
				if calls != 1 {
					t.Errorf("Do has returned after %d calls", calls)
				}
			})
		}
		callers.Wait()
	})
}
