package api

import (
	"context"

	"leat/log"
	"leat/log/bus"
)

type fakeLease struct {
	attempt    int
	held, done bool
}

// unfinished returns the first offset that the group has not committed. The caller holds mu.
func (f *fakeTopics) unfinished(g bus.GroupOffset, l *log.Partition) log.Offset {
	if committed, ok := f.groups[g]; ok {
		return max(committed+1, l.First())
	}
	return l.First()
}

// Lease hands out records once, and again after they have failed. Its leases and delays never end.
func (f *fakeTopics) Lease(_ context.Context, g bus.GroupOffset, limit int, _ int64) (records []bus.Leased, err error) {
	l, err := f.log(g.Topic, g.Partition)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.queues[g] == nil {
		f.queues[g] = map[log.Offset]*fakeLease{}
	}
	for offset := f.unfinished(g, l); offset < l.Next() && len(records) < limit; offset++ {
		lease := f.queues[g][offset]
		if lease == nil {
			lease = &fakeLease{}
			f.queues[g][offset] = lease
		}
		if !lease.held {
			lease.held = true
			lease.attempt++
			records = append(records, bus.Leased{Offset: offset, Attempt: lease.attempt})
		}
	}
	return records, nil
}

func (f *fakeTopics) Leasable(g bus.GroupOffset, limit int) (records int, dueMs int64, err error) {
	l, err := f.log(g.Topic, g.Partition)
	if err != nil {
		return 0, 0, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for offset := f.unfinished(g, l); offset < l.Next() && records < limit; offset++ {
		if lease := f.queues[g][offset]; lease == nil || !lease.held {
			records++
		}
	}
	return records, 0, nil
}

func (f *fakeTopics) EndLeases(_ context.Context, g bus.GroupOffset, s bus.Settlement) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range s.Records {
		lease := f.queues[g][r.Offset]
		if lease != nil && lease.done && s.Outcome == bus.Processed {
			n++
		}
		if lease == nil || lease.done || r.Attempt != 0 && r.Attempt != lease.attempt {
			continue
		}
		n++
		lease.done, lease.held = s.Outcome == bus.Processed, s.Outcome == bus.Processed || s.DelayMs > 0
		if s.Outcome == bus.Returned {
			lease.attempt--
		}
	}
	return n, nil
}

func (f *fakeTopics) Leased(g bus.GroupOffset) (records, attempts int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, lease := range f.queues[g] {
		if !lease.done {
			records, attempts = records+1, max(attempts, lease.attempt)
		}
	}
	return records, attempts, nil
}
