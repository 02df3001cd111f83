package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// checkTime bounds the search for an order of one history. It has no effect in virtual time, which stands still
// during the search.
const checkTime = 30 * time.Second

// clock gives the times of a history, in nanoseconds.
type clock struct{ began time.Time }

func newClock() clock { return clock{time.Now()} }

func (c clock) now() int64 { return int64(time.Since(c.began)) + 1 } // 0 stands for no time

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
