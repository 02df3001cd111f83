package testenv

import (
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestFindStall reads real stacks, so it fails if Go changes their format.
func TestFindStall(t *testing.T) {
	var mu sync.Mutex
	mu.Lock()
	bubble, found := make(chan string, 1), make(chan string, 1)
	go func() {
		defer mu.Unlock()
		id, waiters := <-bubble, ""
		for began := time.Now(); waiters == "" && time.Since(began) < Patience; runtime.Gosched() {
			_, waiters = findStall(allStacks(), id)
		}
		found <- waiters
	}()
	VirtualTime(t, func(t *testing.T) {
		bubble <- string(bubbleHeader.FindSubmatch(debug.Stack())[2])
		mu.Lock()
	})
	if waiters := <-found; !strings.Contains(waiters, "TestFindStall") {
		t.Errorf("the waiters are %q", waiters)
	}
}
