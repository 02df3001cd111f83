package cdc

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/internal/suggest"
	"leat/log/bus"
	"leat/queries/source"
)

func (d *driver) Copy(ctx context.Context, name string, tables []string) (topics, warnings []string, err error) {
	e, err := d.host.Catalogue.Alter(ctx, name, func(e *source.Entry) (bool, error) {
		if e.Spec.Kind != d.db.Name() {
			return false, source.ChangedError(name)
		}
		e.Requests++
		for _, table := range tables {
			i, err := entryOf(e).findTable(table)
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
		slices.IndexFunc(e.Tables, func(t source.TableEntry) bool { return t.Name == name }),
		slices.Index(e.Topics(), name),
		slices.Index(e.Topics(), bus.SourceTopic(e.Spec.Name, name)),
	} {
		if i >= 0 {
			return i, nil
		}
	}
	return 0, fault.New(fault.NotFound, "unknown_table", "source %q has no table %q%s", e.Spec.Name,
		fault.Clip(name, 80), suggest.OneOf(name, written))
}
