// Package cdc has what sources with change data capture need: it checks and discovers tables, gives each a topic with
// a cut, and releases the replication slot. What is particular to one database system is behind the interface Database.
//
// All topics of a source are in one shard, so that one transaction can store their records, the position and the cut.
// Package source stores the spec in the metadata shard, and runs the source on the leader of the topics' shard. That
// leader stores a report, from which any node computes the status.
package cdc

import (
	"context"
	"errors"
	"slices"
	"strings"

	"leat/queries/source"
	"leat/queries/source/store"
)

// NewKind returns the kind of source that follows the tables of a database system.
func NewKind(db Database) source.Kind {
	return source.Kind{
		Name: db.Name(), Address: db.Name() + "://USER@HOST/DATABASE",
		Members:      slices.Concat([]string{"tables"}, db.Options(), []string{"schemas", "except"}),
		NewSelection: func() source.Selection { return new(selection) },
		NewDriver:    func(h *source.Host) source.Driver { return &driver{host: h, db: db} },
	}
}

// driver implements source.Driver.
type driver struct {
	host *source.Host
	db   Database
}

var (
	_ source.Dropper    = (*driver)(nil)
	_ source.Recopier   = (*driver)(nil)
	_ source.Discoverer = (*driver)(nil)
)

func (d *driver) Connections() []string { return d.db.Connections() }

func (d *driver) Browse(ctx context.Context, connection string) ([]source.Offer, error) {
	return d.db.Browse(ctx, connection)
}

func (d *driver) Tasks(e *source.Entry, shard uint64) (tasks []source.Task) {
	if len(e.Tables) == 0 {
		run := func(ctx context.Context) { d.runWithoutTables(ctx, e) }
		tasks = append(tasks, source.Task{ID: e.Spec.Name, Shard: shard, Revision: e.Revision, Run: run})
	}
	if e.Spec.Selection.(*selection).Schemas != nil && !e.Paused {
		search := &discoverer{driver: d, name: e.Spec.Name, token: e.Token}
		tasks = append(tasks, source.Task{ID: source.DiscoveryKey(e.Token), Shard: shard, Run: search.run})
	}
	return tasks
}

func (d *driver) Run(ctx context.Context, r source.Run) error {
	e := entryOf(r.Entry)
	if err := d.awaitTopics(ctx, e); err != nil || e.Paused {
		return err
	}
	if err := d.host.CheckConnection(&r.Entry.Spec); err != nil {
		return err
	}
	if err := d.host.CheckCurrent(ctx, r.Entry); err != nil {
		return err
	}
	w, err := store.Open(ctx, store.Config{
		Source: e.Spec.Name, Shard: r.Shard, Tables: e.Topics(), Topics: d.host.Topics, Docs: d.host.Docs,
		Folder: d.host.Stores, Memory: d.host.Memory, Logger: r.Logger,
	})
	if err != nil {
		return err
	}
	defer w.Close()
	// The run of any later revision opens its Writer after this point, and so fences this one.
	if err := d.host.CheckCurrent(ctx, r.Entry); err != nil {
		return err
	}
	s, err := d.source(ctx, e)
	if err != nil {
		return err
	}
	d.host.NoteRun(r.Entry)
	err = d.db.Run(w.Context(), Run{
		Source: s, Writer: w, MaxRecordBytes: d.host.MaxRecordBytes, Logger: r.Logger,
		Report: func(waiting string) { r.Report(source.Condition{Waiting: waiting}) },
	})
	if cause := context.Cause(w.Context()); cause != nil {
		return cause
	}
	if err == nil {
		return errors.New("the database has ended the stream of changes")
	}
	return err
}

func (d *driver) Measure(ctx context.Context, e *source.Entry, shard uint64) (source.Measured, error) {
	position, err := store.LoadPosition(d.host.Docs, shard, e.Spec.Name)
	if err != nil {
		return source.Measured{}, err
	}
	s, err := d.source(ctx, entryOf(e))
	if err != nil {
		return source.Measured{}, err
	}
	var now source.Measurement
	if now.Health, err = d.db.Measure(ctx, s, position); err != nil {
		return source.Measured{}, err
	}
	cut, err := store.LoadCut(d.host.Docs, shard, e.Spec.Name)
	if now.LagBytes > 0 && cut.ClockMs != 0 {
		now.LagMs = max(0, now.ClockMs-cut.ClockMs)
	}
	now.MeasuredMs = d.host.Node.Clock.Now().UnixMilli()
	return source.Measured{Database: &now, Warnings: now.Warnings, ClockOffsetMs: new(now.MeasuredMs - now.ClockMs)}, err
}

// Sweep deletes the local stores of sources that do not run on this node.
func (d *driver) Sweep(context.Context) error {
	names, err := d.host.Stores.Names()
	for _, name := range names {
		// A run that begins right after this check loses its store, and is retried.
		if of, ok := strings.CutPrefix(name, store.IndexPrefix); ok && !d.host.Runs(of) {
			err = errors.Join(err, d.host.Stores.Delete(name))
		}
	}
	return err
}
