package queries

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
)

func errAnotherSpec(name string, differences []string) error {
	return fault.New(fault.Conflict, "query_exists",
		"there is a query %q with another spec: they differ at %s; PUT /queries/%s changes it",
		name, strings.Join(differences, ", "), name).With("differences", differences)
}

// Create adds a query to the catalogue, which starts it. existing is true if a query with the same name and spec was
// there already; white space, comments and the order of members are ignored. body is copied.
//
// Errors are faults: those of the spec, Conflict "query_exists" if the name has another spec,
// with pointers to the "differences", and those of the log.
func (m *Manager) Create(
	ctx context.Context, body []byte,
) (name string, warnings spec.Warnings, existing bool, err error) {
	plan, text, warnings, err := m.compile(ctx, body)
	if err != nil {
		return m.sentAgain(ctx, resendCreate, body, err)
	}
	err = m.catalogue.change(ctx, func(t *bus.Txn, ids *idSequence) (bool, error) {
		there, err := m.catalogue.find(plan.Name)
		if err == nil {
			existing = true
			if differences := spec.Differences(there.Spec, text); differences != nil {
				existing, err = false, errAnotherSpec(plan.Name, differences)
			}
			return true, err
		}
		if fault.KindOf(err) != fault.NotFound {
			return true, err
		}
		pins, err := plan.Pins(ctx)
		if err != nil {
			return true, err
		}
		id := ids.next()
		return false, putEntry(t, entry{
			Name: plan.Name, CreatedMs: m.config.Clock.Now().UnixMilli(),
			queryVersion: queryVersion{ID: id, Spec: text, Text: writtenText(body), Shard: m.config.Docs.NewShard(id),
				Formats: pins, Zones: plan.Zones(), Sessions: currentSessions, Release: currentRelease,
				SchemasOf: schemasOf(ctx)},
		})
	})
	if err != nil {
		return "", nil, false, fmt.Errorf("create query %q: %w", plan.Name, err)
	}
	if !existing {
		m.config.openSinks(ctx, plan)
	}
	return plan.Name, warnings, existing, nil
}

// openSinks creates the topics that a query writes to, so that the next call can create a query that reads them. If
// that fails or takes longer than a second, the sinks create them later.
func (c *ManagerConfig) openSinks(ctx context.Context, p *plan.Plan) {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	var sources []string
	for i := range p.Sources {
		sources = append(sources, p.Sources[i].Topic)
	}
	for i := range p.Sinks {
		if name := p.Sinks[i].Topic; name != "" && c.Sinks != nil {
			_, _ = sink.OpenTopic(ctx, c.Topics, c.Sinks, name, sources)
		}
	}
}

// compile plans a spec, which may have comments. text is the spec without them and without white space.
func (m *Manager) compile(ctx context.Context, body []byte) (p *plan.Plan, text []byte, w spec.Warnings, err error) {
	body = usertext.PlainJSON(body)
	p, w, problems := m.newNames(ctx).Compile(ctx, body)
	if len(problems) > 0 {
		return nil, nil, nil, problems.Fault()
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, body); err != nil {
		return nil, nil, nil, fault.New(fault.Invalid, spec.CodeInvalid, "the spec is not JSON: %w", err)
	}
	return p, compact.Bytes(), w, nil
}

// writtenText returns queryVersion.Text for a spec that was sent as body.
func writtenText(body []byte) string {
	if text := bytes.TrimSpace(body); !bytes.ContainsRune(text, '\n') && bytes.Equal(text, usertext.PlainJSON(text)) {
		return ""
	}
	return string(body)
}

// Delete removes a query from the catalogue. Its job is stopped and its logs are deleted
// afterwards, even if this process ends before.
func (m *Manager) Delete(ctx context.Context, name string) error {
	return m.catalogue.alter(ctx, "delete", name, func(t *bus.Txn, _ *idSequence, q *storedQuery) (bool, error) {
		t.Deletes = []string{entryPrefix + name}
		m.config.putCleanup(t, q.withDiscarded()...)
		return false, nil
	})
}

// Pause stops the job of a query until Resume, also across restarts. Nothing is lost: the query
// continues from its last epoch. When Pause returns without an error, the job on this node has
// ended. Pausing a paused query has no effect.
//
// Errors are faults: NotFound "unknown_query" and those of the log.
func (m *Manager) Pause(ctx context.Context, name string) error {
	paused, err := m.setPaused(ctx, "pause", name, true)
	if err != nil {
		return err
	}
	for _, q := range paused.jobs() {
		if r := m.runner.find(q.ID); r != nil && err == nil {
			err = m.waitPaused(ctx, name, r)
		}
	}
	return err
}

// waitPaused waits until a run of a paused query has ended.
func (m *Manager) waitPaused(ctx context.Context, name string, r *queryRun) error {
	for {
		changed := m.config.Docs.DocsChanged(bus.MetaShard)
		if q, err := m.catalogue.find(name); err != nil || !q.Paused || !q.has(r.query.ID) {
			return nil // somebody else has changed it since
		}
		select {
		case <-r.gone:
			return nil
		case <-changed:
		case <-ctx.Done():
			return fault.New(fault.Timeout, "unknown_outcome", "query %q is paused, and its job has not ended yet",
				name)
		}
	}
}

// Resume continues a paused query. It has no effect on others. To retry a failed query from its
// last epoch, pause and resume it.
func (m *Manager) Resume(ctx context.Context, name string) error {
	_, err := m.setPaused(ctx, "resume", name, false)
	return err
}

// setPaused returns the query as it was before.
func (m *Manager) setPaused(ctx context.Context, verb, name string, paused bool) (before *storedQuery, err error) {
	err = m.catalogue.alter(ctx, verb, name, func(t *bus.Txn, _ *idSequence, q *storedQuery) (bool, error) {
		if before = q; q.Paused == paused {
			return true, nil
		}
		e := q.entry
		t.Frees = paused // a query that fills the disk can be stopped
		if e.Paused = paused; !paused {
			e.Resumes, e.Crashes = e.Resumes+1, e.Crashes.resumed()
		}
		return false, putEntry(t, e)
	})
	return before, err
}

// Restart runs a query again from the start that its spec names, with empty state and results
// that count from 0. Its previous logs are deleted as by Delete, after the sweep of its sink
// if there is one. A rebuild begins again, too.
func (m *Manager) Restart(ctx context.Context, name string) error {
	return m.catalogue.alter(ctx, "restart", name, func(t *bus.Txn, ids *idSequence, q *storedQuery) (_ bool, err error) {
		e := q.entry
		e.Discarded = m.config.keepForSweep(t, q, slices.Concat(q.discarded, q.withEarlier()))
		e.Earlier, e.Before, e.Run, e.Crashes, e.Restarted = nil, nil, "", nil, true
		if e.Formats, e.Zones, err = m.currentPins(ctx, q); err != nil {
			return true, err
		}
		e.Release = q.release()
		e.ID, e.StateNumbers, e.Columns, e.Paused, e.Sessions = ids.next(), nil, nil, false, currentSessions
		if e.Rebuild == nil {
			e.Shard = m.config.Docs.NewShard(e.ID)
			return false, putEntry(t, e)
		}
		// All versions stay in one shard, and the later ones have the larger IDs.
		next := *e.Rebuild
		next.ID, e.Rebuild = ids.next(), &next
		m.config.putCleanup(t, q.rebuild)
		return false, putEntry(t, e)
	})
}

// currentPins returns the current formats and time zones of a query. They are nil if the query no longer compiles; its
// job reports that.
func (m *Manager) currentPins(
	ctx context.Context, q *storedQuery,
) (formats []string, zones codecs.ZoneRules, err error) {
	names := m.config.names(nil, q.SchemasOf)
	names.Existing, names.Dialect = true, q.dialect()
	plan, _, problems := names.Compile(ctx, q.Spec)
	switch err := problems.Fault(); {
	case err == nil:
		formats, err := plan.Pins(ctx)
		return formats, plan.Zones(), err
	case err.Kind == fault.Unavailable || err.Kind == fault.Timeout:
		return nil, nil, err
	}
	return nil, nil, nil
}
