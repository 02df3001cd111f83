package status

import (
	"fmt"
	"time"

	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/stored/catalogue"
)

// blockingTxn is the oldest open producer transaction that holds back records from a query. Hold is nil if there is
// none.
type blockingTxn struct {
	topic string
	query string // the upstream query that reads the topic; "" if this query reads it directly
	*bus.Hold
}

// add records h, a transaction in topic, if it is older than the one recorded so far. h may be nil.
func (in *blockingTxn) add(topic string, h *bus.Hold) {
	if h != nil && (in.Hold == nil || h.StartedMs < in.StartedMs) {
		*in = blockingTxn{topic: topic, Hold: h}
	}
}

// isOld reports whether the transaction has been open long enough for a warning. A recently opened transaction is
// normal: a healthy producer nearly always has one.
func (in blockingTxn) isOld(now time.Time) bool {
	return in.Hold != nil && now.Sub(time.UnixMilli(in.StartedMs)) >= monitor.StaleAfter
}

// wait describes the open transaction as a reason why the query is not advancing. It returns nil if there is no
// transaction.
func (in blockingTxn) wait() *monitor.Wait {
	if in.Hold == nil {
		return nil
	}
	w := monitor.TransactionWait(in.topic, in.Hold)
	if in.query != "" {
		w.Message = fmt.Sprintf("its input comes from query %q, which waits: %s", in.query, w.Message)
	}
	return &w
}

// awaitedTransaction returns the oldest open producer transaction that holds back q. The transaction may be in an input
// of q, or in an input of an upstream query. Here, a query also counts as upstream if its sink writes to a topic that q
// reads.
func (sr *Reader) awaitedTransaction(q *catalogue.Query, s *Status) (oldest blockingTxn) {
	if s.State != runner.StateRunning {
		return oldest
	}
	for _, p := range s.Partitions {
		oldest.add(p.Topic, p.HeldBy)
	}
	seen := map[string]bool{q.Name: true}
	for todo := sr.writersOf(q); len(todo) > 0; todo = todo[1:] {
		writer := todo[0]
		if seen[writer.Name] || writer.Paused {
			continue
		}
		seen[writer.Name], todo = true, append(todo, sr.writersOf(writer)...)
		upstream := blockingTxnOf(sr.topics, writer)
		oldest.add(upstream.topic, upstream.Hold)
		if oldest.Hold == upstream.Hold {
			oldest.query = writer.Name
		}
	}
	return oldest
}

// writersOf returns q's upstream queries, and the queries whose sink writes to an unbounded input topic of q. It omits
// a query whose catalogue entry cannot be read; that query's own status reports the error.
func (sr *Reader) writersOf(q *catalogue.Query) (list []*catalogue.Query) {
	if q.Parsed == nil {
		return nil
	}
	for _, source := range q.Parsed.Topics() {
		if source.Writer != nil {
			if writer, err := sr.catalogue.Find(source.Writer.Name); err == nil {
				list = append(list, writer)
			}
		} else if !source.UntilEnd {
			sinks, _ := sr.config.Writers.SinksTo(source.Topic)
			for _, s := range sinks {
				list = append(list, s.Version)
			}
		}
	}
	return list
}

// blockingTxnOf returns the oldest open transaction in the topics that q reads continuously.
func blockingTxnOf(topics bus.Topics, q *catalogue.Query) (oldest blockingTxn) {
	if q.Parsed == nil {
		return oldest
	}
	for _, source := range q.Parsed.Topics() {
		if !source.UntilEnd {
			oldest.add(source.Topic, monitor.OldestHold(topics, source.Topic))
		}
	}
	return oldest
}
