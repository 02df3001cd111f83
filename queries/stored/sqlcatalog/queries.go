package sqlcatalog

import (
	"time"

	"leat/internal/memory"
	"leat/log"
	"leat/queries/output"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// query returns the table with the results of a query; nil if that has just been deleted.
func (l *lookup) query(q *catalogue.Query, r sqltable.Request) (*sqltable.Definition, error) {
	if err := authz.CheckQuery(l.ctx, q); err != nil {
		return nil, err
	}
	results, _ := l.config.Topics.Partition(output.Results.Topic(q.ID), 0) // a query that has not started has none
	now := recentQuery{revision: q.Revision, end: results.Next, at: l.config.Clock.Now()}
	if d := l.recent.find(q.Name, now); d != nil && r.Reader == "" && !r.Fresh {
		return d, nil
	}
	w, err := l.names.Others.Writer(q.Name, r.Reader)
	if w == nil || err != nil {
		return nil, err
	}
	d := sqltable.OfResults(sqltable.Query, w)
	d.Origins, d.UserTypes = (&lineage{Catalog: l.Catalog}).ofQuery(q), l.userTypesOf(q)
	d.Rows = int64(results.Next)
	if r.Reader == "" {
		d.RewriteEdit = q.RewriteEdit
	}
	if d.NeedsSample() {
		kept, _ := l.newest(output.View.Topic(w.ID)) // the logs of queries are never in the object store
		rows, _ := l.newest(w.Topic())
		rows = append(kept, rows...)
		if len(rows) == 0 { // it may be new, or wait for its first window
			rows, _ = l.config.Preview(l.ctx, spec.Text(q.Spec)) // without rows, the columns are jsonb
		}
		d.Infer(rows)
	}
	now.table = d
	if r.Reader == "" && l.ctx.Err() == nil { // otherwise the sample may be incomplete
		l.recent.add(q.Name, now)
	}
	return d, nil
}

// recentQueries keeps the tables of queries for statements that run once, because it takes much longer to describe a
// query than to look up one of its rows.
type recentQueries struct {
	byName memory.Cache[string, recentQuery]
}

type recentQuery struct {
	revision uint64
	end      log.Offset // of its results
	at       time.Time
	table    *sqltable.Definition
}

// find returns the table of a query if it still holds, or nil. Further results make a sample and the estimate of the
// rows out of date. That is ignored for a second, unless the sample was small. The origins of its columns may
// change without further results, so the table of a query over a source holds for a second at most.
func (r *recentQueries) find(name string, now recentQuery) *sqltable.Definition {
	then, _ := r.byName.Get(name)
	isRecent := now.at.Sub(then.at) < time.Second
	switch {
	case then.revision != now.revision:
	case then.end == now.end && then.end > 0 && (isRecent || then.table.Writer.Sources == nil),
		isRecent && (then.end >= sqltable.SampleRows || !then.table.NeedsSample()):
		return then.table
	}
	return nil
}

func (r *recentQueries) add(name string, q recentQuery) {
	const tableBytes, columnBytes = 2 << 10, 512
	r.byName.Put(name, q, int64(tableBytes+columnBytes*len(q.table.Columns)))
}
