package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

// checkTime bounds the search for an order of one history. It has no effect in virtual time, which stands still
// during the search.
const checkTime = 30 * time.Second

// clock gives the times of a history, in nanoseconds.
type clock struct {
	began time.Time
	last  *atomic.Int64
}

func newClock() clock { return clock{time.Now(), new(atomic.Int64)} }

// now is above 0, which stands for no time, and above all earlier results. In virtual time, a client's next operation
// begins at the instant at which its last one has returned, and the two would otherwise count as concurrent.
func (c clock) now() int64 {
	for {
		last := c.last.Load()
		if next := max(int64(time.Since(c.began)), last) + 1; c.last.CompareAndSwap(last, next) {
			return next
		}
	}
}

// Linearizable returns an error unless the model could have executed the operations in some order.
func Linearizable(m porcupine.Model, history []porcupine.Operation) error {
	switch porcupine.CheckOperationsTimeout(m, history, checkTime) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("no order of %d operations found in %s%s", len(history), checkTime, listing(m, history))
	}
	return fmt.Errorf("no order of the %d operations explains the answers%s", len(history), listing(m, history))
}

// listing formats the beginning of a history.
func listing(m porcupine.Model, history []porcupine.Operation) string {
	var b strings.Builder
	sorted := slices.SortedFunc(slices.Values(history), func(a, b porcupine.Operation) int {
		return cmp.Compare(a.Call, b.Call)
	})
	for _, o := range sorted[:min(len(sorted), 400)] {
		fmt.Fprintf(&b, "\n%12d %20d %s", o.Call, o.Return, m.DescribeOperation(o.Input, o.Output))
	}
	return b.String()
}
