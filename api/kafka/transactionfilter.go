package kafka

import (
	"math"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

const (
	// maxPatternBytes is the length of the longest regular expression for transactional IDs.
	maxPatternBytes = 256
	// patternExpansion bounds how many times its length an expression takes in memory. The worst case is "a{1000}".
	patternExpansion = 64 << 10
)

// transactionFilter has the conditions of a ListTransactions request. An empty list or a nil pattern is no condition.
type transactionFilter struct {
	states        map[bus.TransactionState]bool
	unknownStates []string
	openOnly      bool    // no transaction that has ended can pass
	producers     []int64 // sorted
	beforeMs      int64   // the transaction has begun before this time
	pattern       *regexp.Regexp
}

// newTransactionFilter returns false if the pattern of the request is invalid or too long.
func newTransactionFilter(q *kmsg.ListTransactionsRequest, nowMs int64) (f transactionFilter, valid bool) {
	f.states, f.openOnly = make(map[bus.TransactionState]bool), len(q.StateFilters) > 0
	for _, name := range q.StateFilters {
		state := bus.TransactionState(name)
		f.states[state] = true
		switch state {
		case bus.TransactionEmpty, bus.TransactionCommitted, bus.TransactionAborted:
			f.openOnly = false
		case bus.TransactionOngoing, bus.TransactionCommitting, bus.TransactionAborting:
		case "Dead", "PrepareEpochFence": // only Kafka has these states
		default:
			f.unknownStates = append(f.unknownStates, name)
		}
	}
	f.producers, f.beforeMs = slices.Sorted(slices.Values(q.ProducerIDFilters)), math.MaxInt64
	if q.DurationFilterMillis >= 0 {
		f.beforeMs = nowMs - q.DurationFilterMillis
	}
	pattern := orEmpty(q.TransactionalIDPattern)
	if pattern == "" || len(pattern) > maxPatternBytes {
		return f, pattern == ""
	}
	var err error
	if f.pattern, err = regexp.Compile(pattern); err == nil {
		f.pattern.Longest() // it has to match the whole ID
	}
	return f, err == nil
}

func (f *transactionFilter) passes(t *bus.Transaction) bool {
	_, named := slices.BinarySearch(f.producers, t.Producer)
	return (len(f.states) == 0 || f.states[t.State]) && (len(f.producers) == 0 || named) && t.StartedMs < f.beforeMs &&
		(f.pattern == nil || f.pattern.FindString(t.ID) == t.ID)
}
