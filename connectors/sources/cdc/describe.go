package cdc

import (
	"strings"

	"leat/log/bus"
	"leat/queries/source"
	"leat/queries/source/store"
)

func (d *driver) Describe(stored *source.Entry, seen source.Observed, s *source.Status) {
	e, reported := entryOf(stored), s.Warnings
	s.Warnings = nil
	var discovery discoveryReport
	if e.Spec.Schemas != nil {
		var err error
		if discovery, err = d.loadDiscoveryReport(e.Token); err != nil {
			s.Warn("%v", err)
		}
	}
	for i, t := range e.Tables {
		table := d.tableStatus(seen.Docs, t)
		table.Discovered = e.discovered(i)
		if table.Renamed != "" && table.State != store.Stopped {
			s.Warn("%s", e.renamedWarning(i, table.Renamed))
		}
		discovery.describeGone(&table)
		s.Tables = append(s.Tables, table)
		switch {
		case table.State == store.Stopped:
			s.Warn("table %s has stopped: %s", table.Name, table.Reason)
		case s.State == source.Following && (table.State == store.Waiting || table.State == store.Copying):
			s.State = source.Copying
		}
	}
	s.Warnings = append(s.Warnings, reported...)
	if !strings.Contains(s.Error, seen.MeasureError) {
		s.Warn("the database cannot be asked for lag and retained log: %s", seen.MeasureError)
	}
	discovery.addTo(s, e)
	if e.Paused {
		s.Warn("%s", pausedWarning(s.Name))
	}
}

// tableStatus describes a table. If docs is nil, the result has only what the entry says.
func (d *driver) tableStatus(docs bus.DocReader, t source.TableEntry) source.TableStatus {
	s := source.TableStatus{Name: t.Name, Topic: t.Topic, State: store.Waiting, Key: []string{}, Columns: []store.Column{}}
	topic, exists := d.host.Topics.Topic(t.Topic)
	if !exists || docs == nil {
		return s
	}
	if p, err := d.host.Topics.Partition(t.Topic, 0); err == nil {
		s.Records = int64(p.Next)
	}
	stored, found, err := store.LoadTable(docs, 0, topic)
	if err != nil {
		s.Reason = err.Error()
	}
	if !found {
		return s
	}
	s.Key, s.Columns = append(s.Key, stored.Key...), append(s.Columns, stored.Columns...)
	s.Renamed = TraceOf(t.Name, stored).Renamed
	s.Estimated = stored.Estimated
	if stored.Request < t.Request {
		s.Reason = "a copy was requested"
		return s
	}
	s.State, s.Reason, s.Copied = stored.State, stored.Reason, stored.Copied
	if stored.State == store.Following && len(stored.PendingColumns) > 0 {
		s.Reason = "its rows are being written again, because these columns have changed: " +
			strings.Join(stored.PendingColumns, ", ")
	}
	return s
}
