package testenv

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// stallCheck is the real time between two searches for a stalled bubble.
const stallCheck = 5 * time.Second

// bubbleHeader matches the first line of a goroutine's stack. Its groups are the goroutine's state and bubble.
var bubbleHeader = regexp.MustCompile(`^goroutine \d+ \[(.*), synctest bubble (\d+)`)

// VirtualTime runs f in a bubble of testing/synctest.
//
// The clock of a bubble stands still while one of its goroutines waits for a mutex. If its holder waits for
// the clock, the test hangs. VirtualTime then ends the process within seconds, and prints the waiting goroutines last.
func VirtualTime(t *testing.T, f func(*testing.T)) {
	t.Helper()
	bubble, ended := make(chan string, 1), make(chan struct{})
	defer close(ended)
	go watchBubble(t.Name(), bubble, ended) // it ends when the test does
	skipped := false
	synctest.Test(t, func(t *testing.T) {
		defer func() { skipped = t.Skipped() }()
		bubble <- currentBubble()
		f(t)
	})
	if skipped { // synctest reports a skipped test as passed
		t.SkipNow()
	}
}

// InVirtualTime reports whether the calling goroutine is in a bubble.
func InVirtualTime() bool { return currentBubble() != "" }

// currentBubble returns the number of the calling goroutine's bubble, or "".
func currentBubble() string {
	if header := bubbleHeader.FindSubmatch(debug.Stack()); header != nil {
		return string(header[2])
	}
	return ""
}

// watchBubble ends the process if three searches in a row find the same stall.
func watchBubble(test string, bubble <-chan string, ended <-chan struct{}) {
	id := <-bubble
	var earlier [2]string
	for {
		select {
		case <-ended:
			return
		case <-time.After(stallCheck):
		}
		others, waiters := findStall(allStacks(), id)
		if waiters != "" && earlier == [2]string{others + waiters, others + waiters} {
			fmt.Fprintf(os.Stderr, "%svirtual time stands still, because these goroutines wait for a mutex:\n\n%s--- FAIL: %s\n",
				others, waiters, test)
			os.Exit(2)
		}
		earlier = [2]string{earlier[1], others + waiters}
	}
}

func allStacks() string {
	for size := 1 << 20; ; size *= 8 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, true); n < size {
			return string(buffer[:n])
		}
	}
}

// findStall returns the stacks of a bubble if none of its goroutines can run. waiters are blocked on a mutex.
func findStall(stacks, bubble string) (others, waiters string) {
	var durable, locked strings.Builder
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		header := bubbleHeader.FindStringSubmatch(stack)
		switch {
		case header == nil || header[2] != bubble:
		case strings.Contains(header[1], "(durable)"):
			durable.WriteString(stack + "\n\n")
		case strings.Contains(header[1], "Mutex."):
			locked.WriteString(stack + "\n\n")
		default:
			return "", ""
		}
	}
	return durable.String(), locked.String()
}
