package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"leat/log"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

const (
	// freeSpaceEvery is the least time between two attempts to free space, each of which syncs
	// files.
	freeSpaceEvery = time.Second
	// minFreedBytes is the least that an attempt must free: only whole segments are deleted.
	minFreedBytes = 1 << 20
)

// writtenLog is a log with rows that its sink has written, so they may be trimmed.
type writtenLog struct {
	query    *catalogue.Query
	of       output.Log
	topic    string
	first    log.Offset
	written  log.Offset // the rows from first to here may be trimmed
	rowBytes float64    // average size of a row on disk
	oldestMs int64      // append time of the first row
	newestMs int64      // append time of the newest row that may be trimmed
}

// freeSpace trims results that sinks have written, the oldest first, to free about need bytes.
func (t *Trimmer) freeSpace(ctx context.Context, list []*catalogue.Query, need int64) error {
	var logs []writtenLog
	for _, q := range list {
		for _, v := range q.Versions() {
			if !t.leadsVersion(v) {
				continue
			}
			for _, of := range boundedLogs() {
				if l, ok := t.trimmable(v, of, of.Topic(v.ID)); ok {
					logs = append(logs, l)
				}
			}
		}
	}
	if len(logs) == 0 {
		return nil
	}
	oldest, newest := logs[0].oldestMs, logs[0].newestMs
	for i := range logs {
		oldest, newest = min(oldest, logs[i].oldestMs), max(newest, logs[i].newestMs)
	}
	// Find the earliest time such that trimming everything before it frees enough.
	for from := oldest; from < newest; {
		middle := from + (newest-from)/2
		if t.bytesBefore(logs, middle) >= need {
			newest = middle
		} else {
			from = middle + 1
		}
	}
	if t.bytesBefore(logs, newest) < minFreedBytes {
		return nil
	}
	defer func() { t.lastFreed = t.Clock.Now() }()
	var failed []error
	shards := map[uint64]bool{}
	for i := range logs {
		l := &logs[i]
		if before := t.before(l, newest); before > l.first {
			shards[l.query.Shard] = true
			if err := t.trim(ctx, l.query, l.of, before, true); err != nil {
				failed = append(failed, fmt.Errorf("make room: trim the %s of query %q: %w", l.of, l.query.Name, err))
			}
		}
	}
	for shard := range shards {
		failed = append(failed, t.Storage.Reclaim(shard))
	}
	return errors.Join(failed...)
}

// trimmable describes a log; ok is false if nothing of it may be trimmed.
func (t *Trimmer) trimmable(q *catalogue.Query, of output.Log, topic string) (l writtenLog, ok bool) {
	taken, sink, err := t.writtenBySink(q, of)
	if err == nil && sink && of == output.Results && q.Role != catalogue.Replaced {
		unread, first := t.unread(q)
		whole, second := t.endOfRounds(q, true)
		taken, err = min(taken, unread, whole), cmp.Or(first, second)
	}
	p, missing := t.Topics.Partition(topic, 0)
	if err != nil || missing != nil || !sink || min(taken, p.Next) <= p.First {
		return l, false
	}
	if of == output.Results && min(taken, p.Next)-p.First < 2*t.futile[q.ID] {
		return l, false
	}
	l = writtenLog{query: q, of: of, topic: topic, first: p.First, written: min(taken, p.Next),
		rowBytes: float64(p.Bytes) / float64(p.Next-p.First)}
	var known bool
	if l.oldestMs, known = output.TimeAt(t.Topics, topic, 0, l.first); !known {
		return l, false
	}
	l.newestMs, known = output.TimeAt(t.Topics, topic, 0, l.written-1)
	l.newestMs++
	return l, known
}

// before returns the offset up to which rows that may be trimmed are older than a time.
func (t *Trimmer) before(l *writtenLog, ms int64) log.Offset {
	at, err := t.Topics.OffsetAtTime(l.topic, 0, ms)
	if err != nil {
		return l.first // the log has changed meanwhile; the next attempt handles that
	}
	return min(at, l.written)
}

func (t *Trimmer) bytesBefore(logs []writtenLog, ms int64) (total int64) {
	for i := range logs {
		total += int64(float64(t.before(&logs[i], ms)-logs[i].first) * logs[i].rowBytes)
	}
	return total
}
