package source

import (
	"context"
	"time"

	"leat/internal/fault"
)

// pauseTime limits how long Pause waits for the run to end.
const pauseTime = 3 * time.Second

// Pause stops a source until Resume, also across restarts, and returns a warning for the user. It waits a few seconds
// for the run to end. Pausing a paused source has no effect. The error is NotFound "unknown_source" if there is none.
func (m *Manager) Pause(ctx context.Context, name string) (warning string, err error) {
	e, err := m.Catalogue.Alter(ctx, name, func(e *Entry) (changed bool, _ error) {
		changed, e.Paused = !e.Paused, true
		return changed, nil
	})
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, pauseTime)
	defer cancel()
	if driver := m.drivers[e.Spec.Kind]; driver != nil {
		warning = driver.Paused(ctx, e)
	}
	// The task of the paused source begins after the run has ended, and then writes a report.
	for shard := m.Catalogue.ShardOf(e); ; {
		changed := m.Docs.DocsChanged(shard)
		if r, err := loadReport(m.Docs, shard, e); err != nil || r.Revision >= e.Revision || len(e.Tables) == 0 {
			return warning, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return warning, nil
		}
	}
}

// Resume continues a paused source, and the stopped tables of a Resumer. allowLoss lets these skip records.
func (m *Manager) Resume(ctx context.Context, name string, allowLoss bool) (warnings []string, err error) {
	_, err = m.Catalogue.Alter(ctx, name, func(e *Entry) (changed bool, err error) {
		if driver, ok := m.drivers[e.Spec.Kind].(Resumer); ok {
			changed, warnings, err = driver.Resume(ctx, e, allowLoss)
		}
		changed, e.Paused = changed || e.Paused, false
		return changed, err
	})
	return warnings, err
}

// Copy has tables copied again, or all of them if there are none, and returns their topics. A table is named as in the
// spec or the status, or by its topic. The error is NotFound "unknown_table" if the source has no such table.
func (m *Manager) Copy(ctx context.Context, name string, tables []string) (topics, warnings []string, err error) {
	e, err := m.Catalogue.Latest(ctx, name)
	if err != nil {
		return nil, nil, err
	} else if e == nil {
		return nil, nil, errUnknown(name)
	}
	if driver, ok := m.drivers[e.Spec.Kind].(Recopier); ok {
		return driver.Copy(ctx, name, tables)
	}
	return nil, nil, fault.New(fault.Unprocessable, "unsupported", "a source of the kind %q stores each record once, so "+
		"it cannot copy a topic again: remove the topic from source %q, and then add it", e.Spec.Kind, name)
}
