package change

import (
	"context"
	"fmt"
	"math"

	"leat/internal/feature"
	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// Retried describes the dead letters of a query at a retry.
type Retried struct {
	Rows        int64 // that the sink has refused since the last retry, and gets again
	Unprocessed int64 // the other dead letters, which no retry handles
	Warnings    spec.Warnings
}

// Retry makes the sink of a query write the rows that its target has refused once more. The request is durable when
// Retry returns, and the sink follows it as soon as it runs. Package sink describes how.
func (s *Service) Retry(ctx context.Context, name string) (Retried, error) {
	q, err := s.catalogue.Find(name)
	if err == nil {
		err = authz.CheckStart(ctx, q)
	}
	if err == nil {
		err = s.compiler.require(ctx, feature.SinkRetries)
	}
	if err == nil {
		err = s.topics.Barrier(ctx, q.Shard)
	}
	var done Retried
	var end log.Offset
	if err == nil { // this reads all dead letters, so it precedes the change of the catalogue
		done, end, err = s.countLetters(ctx, q)
	}
	if err != nil {
		return done, fmt.Errorf("retry query %q: %w", name, err)
	}
	if done.Unprocessed > 0 {
		done.Warnings = append(done.Warnings, "records that the query could not process are not fed back, because its "+
			"results follow from its input alone; once the cause is corrected, "+howto.ReplaceQuery.For(name)+
			" reads them again")
	}
	if done.Rows == 0 {
		return done, nil
	}
	if q.Paused {
		done.Warnings = append(done.Warnings, "the query is paused, and sends the rows after "+howto.ResumeQuery.For(name))
	}
	request := func(t *bus.Txn, _ *catalogue.IDs, now *catalogue.Query) (bool, error) {
		if !now.Has(q.ID) || now.RetryBefore >= end { // a restart writes all rows anyway
			return true, nil
		}
		e := now.Entry
		e.RetryBefore = end
		return false, catalogue.Put(t, e)
	}
	return done, s.catalogue.Alter(ctx, "retry", name, request)
}

// countLetters counts the dead letters of q, and returns the offset after the last refused row.
func (s *Service) countLetters(ctx context.Context, q *catalogue.Query) (done Retried, end log.Offset, _ error) {
	parts, err := results.PartsOf(s.docs, q, output.Dead)
	if err != nil {
		return done, 0, err
	}
	kind, from := "", max(q.RetryBefore, parts.RetriableFrom(q))
	if to := q.SinkOf(output.Results); to != nil {
		kind = to.Kind
	}
	done, err = output.RetryTrimmed(func() (done Retried, _ error) {
		letters, err := results.Letters(s.topics, parts, 0, math.MaxInt64)
		if err != nil {
			return done, err
		}
		err = sink.EachLetter(ctx, s.topics, letters, kind, func(next log.Offset, row *log.Record) (bool, error) {
			if row == nil {
				done.Unprocessed++
			} else if next > from {
				done.Rows, end = done.Rows+1, next
			}
			return true, nil
		})
		return done, err
	})
	return done, end, err
}
