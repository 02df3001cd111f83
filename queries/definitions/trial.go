package definitions

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"leat/queries/adhoc/statements"
	"leat/queries/manage/change"
	"leat/queries/spec/sqltable"
)

// Action is what happens to an object.
type Action string

// The actions.
const (
	Create  Action = "create"
	Alter   Action = "alter"   // nothing is computed again
	Rebuild Action = "rebuild" // a query is computed again, because of its own definition or of another
	Drop    Action = "drop"
)

// Change is what happens to one object.
type Change struct {
	Action Action `json:"action"`
	Kind   Kind   `json:"kind"`
	Name   string `json:"name"`
	// Diff has the hunks of a unified diff of its definition. It is absent if that stays the same.
	Diff string `json:"diff,omitempty"`
	// Unchecked means that the definition can be checked only when a source has been created or changed.
	Unchecked bool `json:"unchecked,omitempty"`
	// RenamedFrom is the former name of a query that continues under Name.
	RenamedFrom string `json:"renamed_from,omitempty"`
	// Assessment says what a query with a changed definition keeps, loses and repeats.
	Assessment *change.Assessment `json:"assessment,omitempty"`
}

// trial runs steps on overlays, and notes their changes.
type trial struct {
	*run
	site    *site
	needed  []*step
	awaited []string
	// unsettled is change.Service.Unsettled of the cluster.
	unsettled map[string]bool
}

// withDrops adds a step for each view and query in the scope that no other step defines.
func (r *run) withDrops(ctx context.Context, cluster *site, steps []*step) ([]*step, error) {
	kept := map[identity]Kind{}
	for _, s := range steps {
		kept[s.identity()] = s.kind
	}
	for _, n := range r.renames {
		kept[identity{Query, n.from.Name}] = Query
	}
	declared, err := cluster.queries.Tables.Declarations(ctx)
	all, other := cluster.queries.SQL.Queries(ctx)
	for _, d := range declared {
		if d.Kind == sqltable.View && r.has(View, d.Name) && kept[identity{Table, d.Name}] != View {
			steps = append(steps, r.dropStep(View, d.Name))
		}
	}
	for _, q := range all {
		if r.has(Query, q.Name) && kept[identity{Query, q.Name}] == "" {
			kind, _ := cluster.queryText(ctx, q)
			steps = append(steps, r.dropStep(kind, q.Name))
		}
	}
	return steps, cmp.Or(err, other)
}

// ordered sorts steps by their kinds, and puts each after those that it seems to need. That is only a guess from their
// words, which spares the trial most of its further rounds.
func ordered(steps []*step) (list []*step) {
	rank := func(s *step) int {
		if s.file == nil {
			return -1
		}
		return min(slices.Index([]Kind{Subject, Topic, Source, Schema, Table, View, MaterializedView, Query}, s.kind), 5)
	}
	slices.SortStableFunc(steps, func(a, b *step) int { return rank(a) - rank(b) })
	byWord, seen := map[string][]*step{}, map[*step]bool{}
	for _, s := range steps {
		byWord[s.word] = append(byWord[s.word], s)
	}
	var visit func(s *step)
	visit = func(s *step) {
		seen[s] = true
		for _, word := range s.mentions {
			for _, other := range byWord[word] {
				if !seen[other] && rank(other) == rank(s) {
					visit(other)
				}
			}
		}
		list = append(list, s)
	}
	for _, s := range steps {
		if !seen[s] {
			visit(s)
		}
	}
	return list
}

// try runs the steps, and then those again that have failed, for as long as that helps. So a view gives up a column
// before its table does, and a view is dropped after those that read it.
func (t *trial) try(ctx context.Context, steps []*step) error {
	for {
		var failed []*step
		var errs []error
		for _, s := range steps {
			switch err := t.tryOne(ctx, s); {
			case err == nil:
			case isTemporary(ctx, err):
				return temporary(ctx, err)
			default:
				failed, errs = append(failed, s), append(errs, err)
			}
		}
		if len(failed) == len(steps) || failed == nil {
			return t.postpone(ctx, failed, errs)
		}
		steps = failed
	}
}

func (t *trial) tryOne(ctx context.Context, s *step) error {
	before, err := s.show(ctx, t.site)
	if err != nil || before == s.text && !t.awaits(s) {
		return err
	}
	result, err := s.apply(ctx, t.site)
	if err == nil {
		err = t.site.trial.DryRun.Switch(ctx, result.Awaited)
	}
	if err != nil {
		return err
	}
	after, err := s.show(ctx, t.site)
	if before != after || result.Awaited != nil || result.DropsRefusal {
		t.needed, t.awaited = append(t.needed, s), append(t.awaited, result.Awaited...)
	}
	t.warnOf(s, result.Warnings)
	if before != after {
		t.note(s, before, after)
	}
	if a := result.Assessment; a != nil && before != after {
		audience := statements.AudienceOf(t.Guard, t.site.queries)
		t.change(s, Alter).Assessment = new(a.Redacted(audience.Text))
	}
	t.noteRebuilds(ctx, result)
	return err
}

// awaits reports whether a step has to run even if its definition is stored, because rebuilds that follow from it may
// be missing, failed or under way.
func (t *trial) awaits(s *step) bool {
	return t.unsettled[s.name] && slices.Contains([]Kind{Table, View, MaterializedView, Query}, s.kind)
}

// needsLater reports whether a step needs an object that the trial cannot know.
func (t *trial) needsLater(s *step) bool { return slices.ContainsFunc(t.later, s.needs) }

// postpone keeps the failed steps that may need a source for the cluster, and returns the problems of the others.
func (t *trial) postpone(ctx context.Context, failed []*step, errs []error) error {
	for found := true; found; {
		found = false
		for _, s := range failed {
			if s.unchecked || !t.needsLater(s) {
				continue
			}
			before, _ := s.show(ctx, t.site) // an error would have been that of the step
			s.unchecked, found = true, true
			t.later, t.needed = append(t.later, s.name), append(t.needed, s)
			t.note(s, before, s.text)
		}
	}
	var problems []Problem
	for i, s := range failed {
		if !s.unchecked {
			problems = append(problems, problemOf(s, errs[i]))
		}
	}
	return refusal(problems)
}

// change returns the entry of an object in the result, which it adds if necessary.
func (t *trial) change(s *step, action Action) *Change {
	at, known := t.changed[s.identity()]
	if !known || t.result.Changes[at].Action == Drop {
		at = len(t.result.Changes)
		t.changed[s.identity()] = at
		t.result.Changes = append(t.result.Changes, Change{Action: action, Kind: s.kind, Name: s.name})
	}
	return &t.result.Changes[at]
}

// note adds the change of a definition to the result.
func (t *trial) note(s *step, before, after string) {
	c := t.change(s, Alter)
	switch {
	case before == "":
		c.Action = Create
	case after == "":
		c.Action = Drop
	case s.unchecked && s.kind != View:
		c.Action = Rebuild
	}
	if s.kind == Query || s.kind == MaterializedView {
		before, after = statements.Masked(before), statements.Masked(after)
	}
	_, hunks, _ := strings.Cut(string(diff.Diff("old", []byte(before), "new", []byte(after))), "+++ new\n")
	c.Diff, c.Unchecked = hunks, s.unchecked
}

func (t *trial) noteRebuilds(ctx context.Context, result change.Redefined) {
	for _, name := range result.Rebuilt {
		s := &step{kind: Query, name: name}
		if q, err := t.site.queries.SQL.Query(ctx, name); err == nil {
			s.kind, _ = t.site.queryText(ctx, q)
		}
		if c := t.change(s, Rebuild); c.Action == Alter {
			c.Action = Rebuild
		}
	}
}
