package cdc

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/node/supervisor"
	"leat/queries/source"
	"leat/queries/source/store"
)

const (
	// settleTime is how long a new table has to exist before it gets a topic.
	settleTime = time.Second
	// maxAdded limits the tables that are added at once, because the run stands still while their topics are created.
	maxAdded = 100
	// refusedTime is how long no table is added after the log has refused a topic.
	refusedTime = 5 * time.Minute
	// The topic of a dropped table stays for as long as the table had been followed, so that a restore finds it and the
	// topics of scratch tables do not pile up. maxGrace limits that. mergedGrace does so for a table that has taken the
	// name of another table of the source, whose topic has its rows now.
	maxGrace    = 24 * time.Hour
	mergedGrace = time.Minute
	// maxWarnings limits the warnings about schemas in a status.
	maxWarnings = 20
)

// discoveryReport is the document in which the discoverer of a source tells the other nodes what it has found. It is in
// the metadata shard, because a source without topics has no documents in any other.
type discoveryReport struct {
	Error    string   `json:"error,omitempty"` // of the last round
	Warnings []string `json:"warnings,omitempty"`
	// DeleteMs has the topics of the discovered tables that are gone, each with the time from which it may be deleted.
	DeleteMs map[string]int64 `json:"delete_ms,omitempty"`
	Read     []string         `json:"read,omitempty"` // those of these topics that queries read
	Withheld []Withheld       `json:"withheld,omitempty"`
}

func (d *driver) loadDiscoveryReport(token string) (discoveryReport, error) {
	report, _, err := bus.LoadDoc[discoveryReport](d.host.Docs, bus.MetaShard, source.DiscoveryKey(token))
	return report, err
}

// withLastDiscovery returns a copy of an entry that also withholds the tables in the last report, and that report. A
// report that cannot be decoded counts as empty, so that the next round replaces it.
func (d *driver) withLastDiscovery(e *entry) (*entry, discoveryReport, error) {
	last, err := d.loadDiscoveryReport(e.Token)
	if err != nil && fault.KindOf(err) != fault.Corrupt {
		return nil, last, err
	}
	known := *e
	known.Withheld = slices.Concat(last.Withheld, e.Withheld)
	return &known, last, nil
}

// discoverer adds the new tables of the schemas to a source, and removes those that have been dropped. It runs on the
// leader of the source's shard. It is a task of its own, because each of its changes restarts the runner.
type discoverer struct {
	*driver
	name, token string

	waiting   map[string]bool   // the names of the tables that the last round would have added
	ids       map[string]string // Place.ID in the last round, by topic
	refusal   error             // why a topic could not be created
	refusedAt time.Time
}

// run returns when ctx has ended.
func (s *discoverer) run(ctx context.Context) {
	for failing := false; ctx.Err() == nil; {
		soon, err := s.round(ctx)
		if bus.IsFenced(err) { // the source has been changed during the round
			soon, err = true, nil
		}
		if err != nil && !failing && ctx.Err() == nil {
			s.host.Node.Logger.Warn("sources: the search for new tables has failed", "source", s.name, "err", err)
		}
		failing = err != nil
		if soon {
			s.host.Node.Sleep(ctx, min(settleTime, s.host.MeasureEvery))
		} else {
			s.host.Node.Sleep(ctx, s.host.MeasureEvery)
		}
	}
}

// round looks for tables once and acts on the result. soon means that new tables wait for the next round.
func (s *discoverer) round(ctx context.Context) (soon bool, err error) {
	defer s.host.Node.Recover(fmt.Sprintf("discovery of source %q", s.name), &err)
	ctx, cancel := context.WithTimeout(ctx, 3*source.StepTime)
	defer cancel()
	stored, err := s.host.Catalogue.Latest(ctx, s.name)
	if err != nil || !stored.Live() || stored.Token != s.token {
		return false, err
	}
	e := entryOf(stored)
	if e.Spec.Schemas == nil {
		return false, nil
	}
	known, last, err := s.withLastDiscovery(e)
	if err != nil {
		return false, err
	}
	asking, stop := context.WithTimeout(ctx, source.StepTime)
	found, err := s.askDatabase(asking, known, len(e.Tables))
	stop()
	if err != nil {
		now := last
		now.Error = source.OneLine(err)
		_ = s.publish(ctx, e, last, now) // the next round tries again
		return false, err
	}
	now, next := discoveryReport{DeleteMs: map[string]int64{}, Withheld: found.Withheld}, *e
	next.Shard = s.host.Catalogue.ShardOf(&e.Entry)
	if next.Tables, err = s.remaining(e, found.Places, last, &now); err != nil {
		return false, err
	}
	added, soon := s.addNew(&next, e, found, &now)
	if err := s.publish(ctx, e, last, now); err != nil {
		return false, err
	}
	if len(added) > 0 || len(next.Tables) != len(e.Tables) {
		stored, err = s.host.Catalogue.Alter(ctx, s.name, func(latest *source.Entry) (bool, error) {
			if latest.Revision != next.Revision {
				return false, source.ChangedError(s.name)
			}
			*latest = *next.stored()
			return true, nil
		})
		if err != nil {
			return false, err
		}
		e = entryOf(stored)
		s.host.Node.Logger.Info("sources: the tables of the schemas have changed", "source", s.name, "tables", len(e.Tables))
	}
	return soon, s.complete(ctx, e, added)
}

// remaining returns the tables of an entry without those whose topics are to be deleted, and reports the other ones
// that are gone.
func (s *discoverer) remaining(
	e *entry, places []Place, last discoveryReport, now *discoveryReport,
) ([]source.TableEntry, error) {
	var tables []source.TableEntry
	ids, clock := map[string]string{}, s.host.Node.Clock.Now()
	for i, t := range e.Tables {
		ids[t.Topic] = places[i].ID
		if !e.discovered(i) || places[i].Name != "" && !places[i].Partition {
			tables = append(tables, t)
			continue
		}
		due, known := last.DeleteMs[t.Topic]
		if !known {
			grace := min(maxGrace, clock.Sub(time.UnixMilli(t.FoundMs)))
			if id := s.ids[t.Topic]; id != "" && slices.ContainsFunc(places, func(p Place) bool { return p.ID == id }) {
				grace = min(grace, mergedGrace)
			}
			due = clock.Add(grace).UnixMilli()
		}
		switch err := s.host.CheckUnread([]string{t.Topic}); {
		case err == nil && known && clock.UnixMilli() >= due:
			continue
		case err == nil:
			now.Warnings = append(now.Warnings, fmt.Sprintf("table %s is gone from its schema. Unless it comes back, topic "+
				"%q is deleted after %s", t.Name, t.Topic, time.UnixMilli(due).UTC().Format(time.RFC3339)))
		case fault.KindOf(err) == fault.Conflict:
			now.Read = append(now.Read, t.Topic)
		default:
			return nil, err
		}
		tables, now.DeleteMs[t.Topic] = append(tables, t), due
	}
	s.ids = ids
	return tables, nil
}

// addNew appends the tables that the last round has found too, and reports those that cannot be followed. It returns
// the descriptions of the added tables.
func (s *discoverer) addNew(next, old *entry, found Discovery, now *discoveryReport) (added descriptions, soon bool) {
	admitted, problems := s.admit(next, old, found)
	var warnings []string
	for _, schema := range found.Absent {
		warnings = append(warnings, absentSchema(schema))
	}
	if len(admitted) > 0 && s.refusal != nil && s.host.Node.Clock.Now().Sub(s.refusedAt) < refusedTime {
		warnings = append(warnings, fmt.Sprintf("table %s and %d more are not followed, because a topic could not be "+
			"created; the source tries again every %v: %v", admitted[0].Name, len(admitted)-1, refusedTime, s.refusal))
		admitted = nil
	}
	for _, p := range problems {
		warnings = append(warnings, strings.TrimSuffix(p.Message+": "+p.SQL, ": "))
		if !p.Warning {
			admitted = nil
		}
	}
	now.Warnings = append(warnings, now.Warnings...)
	if more := len(now.Warnings) - maxWarnings; more > 0 {
		now.Warnings = append(now.Warnings[:maxWarnings], fmt.Sprintf("there are %d more warnings about the tables of "+
			"the schemas: %s lists all tables that cannot be followed", more, howto.ValidateSource))
	}
	added, waiting := descriptions{}, map[string]bool{}
	for _, f := range admitted {
		waiting[f.Name] = true
		if s.waiting[f.Name] && len(added) < maxAdded {
			t := next.newTable(TableSpec{}, f, old)
			t.FoundMs = s.host.Node.Clock.Now().UnixMilli()
			next.Tables, added[t.Topic] = append(next.Tables, t), f.Table
		}
	}
	s.waiting = waiting
	return added, len(added) == 0 && len(admitted) > 0
}

// publish stores a report if it differs from the last one. The fence keeps it from outliving the entry.
func (s *discoverer) publish(ctx context.Context, e *entry, last, now discoveryReport) error {
	text := bus.EncodeDoc(now)
	if bytes.Equal(text, bus.EncodeDoc(last)) {
		return nil
	}
	_, err := s.host.Docs.Transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: source.EntryKey(s.name), Version: e.Revision},
		Puts: []bus.Doc{{Key: source.DiscoveryKey(s.token), Value: text}}, Frees: true,
	})
	return err
}

// complete creates the topics that the discovered tables lack. If the log refuses that, it removes these tables again,
// because the run would wait for them.
func (s *discoverer) complete(ctx context.Context, e *entry, added descriptions) error {
	lacks := func(t source.TableEntry) bool { return !s.described(t.Topic) }
	if !slices.ContainsFunc(e.Tables[len(e.Spec.Tables):], lacks) {
		return nil
	}
	if len(added) == 0 { // the call that has stored the entry may still be at work, and only it knows the columns
		if err := s.awaitTopics(ctx, e); !source.IsLasting(err) || bus.IsFenced(err) {
			return err
		}
	}
	cause := s.provide(ctx, e, added)
	if !source.IsLasting(cause) {
		return cause
	}
	s.refusal, s.refusedAt = cause, s.host.Node.Clock.Now()
	_, err := s.host.Catalogue.Alter(ctx, s.name, func(now *source.Entry) (bool, error) {
		if now.Revision != e.Revision {
			return false, nil
		}
		listed := len(e.Spec.Tables)
		now.Tables = now.Tables[:listed+len(slices.DeleteFunc(now.Tables[listed:], lacks))]
		return true, nil
	})
	return err
}

// describeGone changes the status of a discovered table that has stopped because it is gone. Dropping such a table is
// an ordinary migration, and needs attention only if queries read it.
func (r *discoveryReport) describeGone(t *source.TableStatus) {
	switch _, gone := r.DeleteMs[t.Topic]; {
	case !gone || !t.Discovered || t.State != store.Stopped:
	case slices.Contains(r.Read, t.Topic):
		t.Reason = "it is gone from its schema, but queries read its topic: create it again, or edit or delete these queries"
	default:
		t.State, t.Reason = source.Gone, ""
	}
}

// addTo adds the error and the warnings of a report to the status of its source.
func (r *discoveryReport) addTo(s *source.Status, e *entry) {
	switch {
	case r.Error != "" && len(e.Tables) == 0:
		s.State, s.Error = source.Retrying, r.Error
	case r.Error != "" && s.Error == "":
		s.Warn("the database cannot be asked for new tables: %s", r.Error)
	}
	s.Warnings = append(s.Warnings, r.Warnings...)
}

// runWithoutTables is the task of a source whose schemas have no table that it can follow. It releases the slot, which
// nothing reads. The first table gets a new one.
func (d *driver) runWithoutTables(ctx context.Context, e *source.Entry) {
	_ = d.host.Node.Retry(ctx, supervisor.Attempts{ // it fails only when ctx ends
		Name: fmt.Sprintf("source %q", e.Spec.Name),
		Try: func() (bool, error) {
			if err := d.host.CheckCurrent(ctx, e); err != nil {
				return false, err
			}
			ctx, cancel := context.WithTimeout(ctx, source.StepTime)
			defer cancel()
			return false, d.Drop(ctx, e)
		},
		Failed: func(_ error, backoff time.Duration) time.Duration { return backoff }, // discovery reports it
	})
}
