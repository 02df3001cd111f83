package source

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/suggest"
	"leat/log/bus"
)

// pauseTime limits how long Pause waits for the run to end.
const pauseTime = 3 * time.Second

// Pause stops a source until Resume, also across restarts, and returns a warning for the user. It waits a few seconds
// for the run to end. Pausing a paused source has no effect. The error is NotFound "unknown_source" if there is none.
func (m *Manager) Pause(ctx context.Context, name string) (warning string, err error) {
	e, err := m.setPaused(ctx, name, true)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, pauseTime)
	defer cancel()
	// The task of the paused source begins after the run has ended, and then writes a report.
	for shard := m.catalogue.shardOf(e); ; {
		changed := m.config.Docs.DocsChanged(shard)
		if r, err := loadReport(m.config.Docs, shard, e); err != nil || r.Revision >= e.revision || len(e.Tables) == 0 {
			return pausedWarning(name), nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return pausedWarning(name), nil
		}
	}
}

func pausedWarning(name string) string {
	return fmt.Sprintf("while source %q is paused, the database retains its log (WAL), which can fill its disk: resume "+
		"the source soon, or delete it", name)
}

// Resume continues a paused source. It has no effect on others.
func (m *Manager) Resume(ctx context.Context, name string) error {
	_, err := m.setPaused(ctx, name, false)
	return err
}

func (m *Manager) setPaused(ctx context.Context, name string, paused bool) (*entry, error) {
	return m.catalogue.alter(ctx, name, func(e *entry) (changed bool, _ error) {
		changed, e.Paused = e.Paused != paused, paused
		return changed, nil
	})
}

// Copy has tables copied again, or all of them if there are none, and returns their topics. A table is named as in the
// spec or the status, or by its topic. The error is NotFound "unknown_table" if the source has no such table.
func (m *Manager) Copy(ctx context.Context, name string, tables []string) (topics, warnings []string, err error) {
	e, err := m.catalogue.alter(ctx, name, func(e *entry) (bool, error) {
		e.Requests++
		for _, table := range tables {
			i, err := e.findTable(table)
			if err != nil {
				return false, err
			}
			e.Tables[i].Request = e.Requests
		}
		for i := 0; len(tables) == 0 && i < len(e.Tables); i++ {
			e.Tables[i].Request = e.Requests
		}
		return true, nil
	})
	if err != nil {
		return nil, nil, err
	}
	for _, t := range e.Tables {
		if t.Request == e.Requests {
			topics = append(topics, t.Topic)
		}
	}
	if e.Paused {
		warnings = append(warnings, fmt.Sprintf("source %q is paused, so the copy begins when it is resumed", name))
	}
	return topics, warnings, nil
}

// findTable returns the index of a table in e.Tables. The spelling of the spec has precedence over the others.
func (e *entry) findTable(name string) (int, error) {
	var written []string
	for _, t := range e.Spec.Tables {
		written = append(written, t.Table)
	}
	for _, i := range []int{
		slices.Index(written, name),
		slices.IndexFunc(e.Tables, func(t tableEntry) bool { return t.Name == name }),
		slices.Index(e.topics(), name),
		slices.Index(e.topics(), bus.SourceTopic(e.Spec.Name, name)),
	} {
		if i >= 0 {
			return i, nil
		}
	}
	return 0, fault.New(fault.NotFound, "unknown_table", "source %q has no table %q%s", e.Spec.Name,
		fault.Clip(name, 80), suggest.OneOf(name, written))
}

// checkUnread returns an error if queries read one of the topics, which are about to be deleted.
func (m *Manager) checkUnread(topics []string) error {
	if m.config.Readers == nil || len(topics) == 0 {
		return nil
	}
	names, err := m.config.Readers(topics)
	if err != nil || len(names) == 0 {
		return err
	}
	return fault.New(fault.Conflict, "source_has_readers", `this would delete topics that queries read: "%s". Delete `+
		"these queries first, or repeat the call with %s, which makes them fail",
		strings.Join(names, `", "`), howto.Force).With("readers", names)
}
