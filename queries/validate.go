package queries

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/sql/sqltable"
)

// newNames returns the names for checking a new spec. The names include the last records of the sources, which may show
// that the spec does not mean what its author intends.
func (m *Manager) newNames(ctx context.Context) plan.Names {
	names := m.presentNames(ctx)
	names.Records, names.Sinks, names.Writers = m.config.Topics, sinkCheck{m}, m.runner.writers
	if m.releases.beside04(ctx) {
		names.Keys = plan.Keys04
	}
	if m.releases.beside05(ctx) {
		names.SQLTables = sqltable.ForPlanner(names.SQLTables, planner05)
	}
	return names
}

// sinkCheck implements plan.SinkCheck.
type sinkCheck struct{ *Manager }

func (m sinkCheck) Check(query string, to sink.Target) error {
	var before []sink.Target
	if q, err := m.catalogue.Find(query); err == nil {
		for i := range q.Sinks {
			before = append(before, q.Sinks[i].Target)
		}
	}
	return m.config.driver(&to).Check(&to, before)
}

// Validate checks a spec like Create, and fails with an error of the same kind. The code is
// always "invalid_query".
func (m *Manager) Validate(ctx context.Context, body []byte) (spec.Warnings, error) {
	p, warnings, problems := m.newNames(ctx).Compile(ctx, body)
	if len(problems) > 0 {
		f := *problems.Fault()
		f.Code = spec.CodeInvalid
		_, warnings, _, err := m.sentAgain(ctx, resendCreate, body, &f)
		return warnings, err
	}
	return append(warnings, notice04(ctx, m.catalogue, p)...), nil
}

// compileLatest is like compile, with all topics, schemas and records that any node has acknowledged before the call. A
// stored query keeps what its plan takes from them, such as the newest version of a schema.
func (m *Manager) compileLatest(ctx context.Context, body []byte) (*plan.Plan, []byte, spec.Warnings, error) {
	if err := m.config.Topics.Barrier(ctx, bus.MetaShard); err != nil {
		return nil, nil, nil, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	return m.compile(ctx, body)
}

// compile plans a spec, which may have comments. text is the spec without them and without white space.
func (m *Manager) compile(ctx context.Context, body []byte) (p *plan.Plan, text []byte, w spec.Warnings, err error) {
	body = usertext.PlainJSON(body)
	p, w, problems := m.newNames(ctx).Compile(ctx, body)
	if len(problems) > 0 {
		return nil, nil, nil, problems.Fault()
	}
	if p.Needs04() && m.releases.beside03(ctx) {
		return nil, nil, nil, fault.New(fault.Unavailable, "not_ready", "release 0.3 cannot run this query, and not all "+
			"nodes are known to have a later one: finish the upgrade of the cluster first")
	}
	if err := m.releases.checkBeside04(ctx, p); err != nil {
		return nil, nil, nil, err
	}
	if p.DropsLatest() && m.releases.beside05(ctx) {
		return nil, nil, nil, fault.New(fault.Unavailable, "not_ready", `release 0.5 has no "keep_latest", and not all `+
			"nodes are known to have a later one: finish the upgrade of the cluster first")
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, body); err != nil {
		return nil, nil, nil, fault.New(fault.Invalid, spec.CodeInvalid, "the spec is not JSON: %w", err)
	}
	if p.KeepsKeys04() && m.releases.beside04(ctx) {
		w = append(w, "a rebuild cannot correct the keys of release 0.4 yet"+afterUpgrade)
	}
	return p, compact.Bytes(), append(w, notice04(ctx, m.catalogue, p)...), nil
}

// statefulNodes returns the list that a new version stores. With beside03 it has none, because the version then gets
// other columns and filters than its first plan has.
func statefulNodes(p *plan.Plan, beside03 bool) []plan.StatefulNode {
	if beside03 {
		return nil
	}
	return p.StatefulNodes()
}
