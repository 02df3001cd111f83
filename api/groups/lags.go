package groups

import (
	"context"
	"slices"
	"sync"
	"time"

	"leat/internal/tick"
	"leat/log/bus"
)

// The history of the lags covers the last hour.
const (
	lagEvery = time.Minute
	keptLags = int(time.Hour / lagEvery)
)

// mostLags is the number of groups whose lag is followed, those with the largest one. It bounds the memory: a group
// takes half a kilobyte.
const mostLags = 1000

type groupName struct{ topic, group string }

// Lags follows how far groups are behind. Every node has its own samples, since it started.
type Lags struct {
	node Behind

	mu      sync.Mutex
	samples map[groupName][]int64 // the newest last
}

// Behind tells which groups are behind, as node.Consumers does.
type Behind interface {
	GroupLags(limit int, wanted func(topic, group string) bool) ([]bus.GroupLag, error)
}

// NewLags returns an empty history of the groups of a node.
func NewLags(node Behind) *Lags {
	return &Lags{node: node, samples: map[groupName][]int64{}}
}

// Run takes a sample every minute until ctx ends.
func (l *Lags) Run(ctx context.Context) {
	for range tick.Every(ctx, lagEvery) {
		l.sample()
	}
}

func (l *Lags) sample() {
	now, err := l.node.GroupLags(mostLags, nil)
	if err != nil {
		return // a minute is missing
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	next := make(map[groupName][]int64, len(now))
	for _, g := range now {
		name := groupName{g.Topic, g.Group}
		kept := l.samples[name]
		next[name] = append(slices.Clone(kept[max(0, len(kept)-keptLags+1):]), g.Records)
	}
	l.samples = next
}

// LastHour returns the lags of a group, one a minute, the newest last.
func (l *Lags) LastHour(topic, group string) []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.samples[groupName{topic, group}])
}
