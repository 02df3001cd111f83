package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/plan/statecompat"
	"leat/queries/plan/tablechange"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// prepareEdit is the transaction of ByEdit, which keeps the state, the results and the sinks. The new spec processes
// the rows after the last committed epoch. If the query already has it, only its comments and white space are stored,
// and the job keeps running.
//
// It returns Conflict "state_incompatible" if the query cannot keep its state. The error's detail "differences" then
// lists JSON pointers to the incompatible parts of the spec.
func (r *request) prepareEdit(ctx context.Context, t *bus.Txn, _ *catalogue.IDs, q *catalogue.Query) (bool, error) {
	if r.existing = len(spec.ChangedMembers(q.Spec, r.text)) == 0; r.existing && q.Rebuild == nil {
		return putText(t, q, r.body)
	}
	e := editedEntry{Entry: r.withoutRebuild(t, q)}
	if !r.existing {
		err := r.edit(ctx, q, &e, r.text)
		r.changes = e.changes
		if err == nil {
			_, err = r.readerGuard.editReaders(ctx, t, catalogue.Parse(e.Entry, r.kinds))
		}
		if err == nil && !r.dryRun {
			err = e.pinSinkSchema(ctx, q)
		}
		if err != nil {
			return true, err
		}
	}
	e.Text = originalText(r.body)
	if q.Rebuild != nil {
		r.notes = spec.Warnings{"this edit has cancelled the rebuild of the query"}
	}
	edited := catalogue.Parse(e.Entry, r.kinds)
	r.notes = slices.Concat(r.notes, oldRowsWarning(q, edited), retypedRowsWarning(q, edited), e.warnings)
	r.pending = r.newPendingEdit(q, edited)
	return false, catalogue.Put(t, e.Entry)
}

// oldRowsWarning returns a warning if an edit adds output fields that the existing rows of the view will not have.
func oldRowsWarning(old, edited *catalogue.Query) spec.Warnings {
	added := fieldsMissingInOldRows(old, edited)
	if added == nil {
		return nil
	}
	return spec.Warnings{fmt.Sprintf(`the rows that were written before this edit stay in the view, and have `+
		`no %s: %s computes them again`, spec.QuotedList(added), howto.ReplaceQuery.For(old.Name))}
}

// fieldsMissingInOldRows returns the output fields that an edit adds and that the view's existing rows will lack. It
// returns nil for an aggregation whose groups never expire, because such a query emits all its rows again.
func fieldsMissingInOldRows(old, edited *catalogue.Query) (added []string) {
	if old.Parsed == nil || edited.Parsed == nil || old.Parsed.Rows.Members == nil || !edited.Parsed.Rows.HasView() ||
		hasEndlessGroups(edited.Parsed.Rows) {
		return nil
	}
	for _, name := range edited.Parsed.Rows.Members {
		if !slices.Contains(old.Parsed.Rows.Members, name) {
			added = append(added, name)
		}
	}
	return added
}

// putText stores body as the user's original text, with its comments and white space, in the newest version of q. The
// spec itself stays the same. It reports whether the text is unchanged, in which case it stores nothing. It also
// removes a refusal.
func putText(t *bus.Txn, q *catalogue.Query, body []byte) (unchanged bool, err error) {
	e := q.Entry
	of := &e.Version
	if e.Rebuild != nil {
		next := *e.Rebuild
		e.Rebuild, of = &next, &next
	}
	text := originalText(body)
	if text == of.Text && e.Refusal == nil {
		return true, nil
	}
	of.Text, e.Refusal = text, nil
	return false, catalogue.Put(t, e)
}

// editedEntry is the catalogue entry of a query during an edit.
type editedEntry struct {
	catalogue.Entry
	// withNewSchema is the plan in which the sink has chosen its schema again; nil if the sink keeps its schema.
	withNewSchema *plan.Plan
	changes       statecompat.Changes // nil until the plans have been compared
	warnings      spec.Warnings

	narrowsReaders bool // the result of readerGuard.editReaders
}

// isExact is like statecompat.Changes.IsExact, and knows whether the readers get all new fields.
func (e *editedEntry) isExact(hasReaders bool) bool {
	return e.changes.IsExact(hasReaders) && (!e.narrowsReaders || !e.changes.Reshapes())
}

// edit updates e, the catalogue entry of q, with the new spec in text. It returns an error if q cannot keep its state.
// If edit sets a field that the state depends on, catalogue.Version.WithSpecOf must copy that field too.
func (s *Service) edit(ctx context.Context, q *catalogue.Query, e *editedEntry, text []byte) error {
	saved, _, err := checkpoint.Load(s.docs, q.Shard, q.ID)
	if err != nil {
		return err
	}
	if saved.Completed {
		return fault.New(fault.Conflict, codeIncompatible,
			"the query has completed and reads no more records: %s computes its view again, and %s also its results",
			howto.ReplaceWithSpec.For(q.Name), howto.RebuildWithSpec.For(q.Name))
	}
	old, err := s.catalogue.Compile(ctx, q)
	if isRefusal(err) && q.Stop != nil { // the error would point into the new spec
		return fault.New(fault.Conflict, codeIncompatible, "the state cannot be kept, because the stored spec is no "+
			"longer valid: use %s", howto.ChangeWithSpec.For(q.Name))
	} else if err != nil {
		return err
	}
	names := s.compiler.editNames(ctx, q, old, text)
	if slices.Contains(spec.ChangedMembers(q.Spec, text), "sink") {
		names.Pins = q.SourceFormats() // the other pins may be those of another sink
	}
	names.WriterPlans = plan.Writers{}
	if err := addWriters(ctx, s.catalogue, names.WriterPlans, q.Reads); err != nil {
		return err
	}
	compile := func(names plan.Names) (*plan.Plan, error) {
		p, problems := names.WithLaterPins(e.LaterFormats).CompileEdit(ctx, text, old, s.clock.Now().UnixMilli())
		if len(problems) > 0 {
			return nil, problems.Fault()
		}
		return p, nil
	}
	next, err := e.compileWithNeededFields(ctx, q, names, compile)
	if err != nil {
		return err
	}
	// The state may hold buffered changes that have not been emitted yet. If the query has an emit interval, assume
	// that it does, because the job may buffer more changes before it stops.
	mayHoldChanges := saved.HoldsChanges() || old.ChangesEveryMs > 0
	compare := func(p *plan.Plan) statecompat.Changes { return plan.Compare(old, p, mayHoldChanges) }
	if next, err = s.withNamedSymbols(ctx, q, e, names, old, next, compile, compare); err != nil {
		return err
	}
	if err := s.compiler.requireLiveFrom(ctx, next.HasLiveFrom()); err != nil {
		return err
	}
	if err := s.compiler.requireMeanings(ctx, next); err != nil {
		return err
	}
	changes := compare(next)
	if saved.Rows.DeadLettered > 0 {
		changes.NoteDeadLetters()
	}
	e.changes = changes
	if err := checkChanges(q, changes); err != nil {
		return err
	}
	if changes.ChooseSchema() {
		names.Pins, names.AsksBrokers = q.SourceFormats(), true
		if e.withNewSchema, err = compile(names); err != nil {
			return err
		}
	}
	if err := s.compiler.checkRebuildsOfWriters(ctx, next, text); err != nil {
		return err
	}
	return s.recordEdit(ctx, q, e, text, old, next)
}

// recordEdit gives e the spec text, whose plan next continues the state of old with e.changes.
func (s *Service) recordEdit(
	ctx context.Context, q *catalogue.Query, e *editedEntry, text []byte, old, next *plan.Plan,
) (err error) {
	if e.changes.RewriteGroups() {
		e.Rewrites++
	}
	if to := e.changes.NewResultSink(); to != nil && to.Resends {
		e.Resends++
	}
	if e.LabelsSeen, err = s.compiler.editedLabelsSeen(ctx, q, old, next); err != nil {
		return err
	}
	e.Spec, e.Resumes, e.Zones, e.Columns, e.SQL = text, e.Resumes+1, next.Zones(), next.Order(), q.KeptSQLPins(next)
	e.Edited = true
	if !q.NeedsUpgrade() { // the new spec has no old state, even if a fix would affect it
		e.Stamp = catalogue.NewStamp(q.Semantics())
		e.Inherited = q.Inherited
	}
	e.Reads, e.Tables, e.Places = next.Reads(), next.SourceTables(), next.Places()
	if e.FirstDelays == nil && !slices.Equal(old.Delays(), next.Delays()) {
		e.FirstDelays = old.Delays()
	}
	return cmp.Or(s.noteRewrite(ctx, q, e), s.editSinks(ctx, q, e))
}

// noteRewrite sets RewriteEdit in e if the edit changes the rows that the view of q has. It does not during an upgrade,
// because the job of an older node would never report that it has written them.
func (s *Service) noteRewrite(ctx context.Context, q *catalogue.Query, e *editedEntry) error {
	rows := q.Parsed.Rows
	if !e.changes.Reshapes() && !e.changes.RewriteGroups() || !rows.IsTable() || !hasEndlessGroups(rows) {
		return nil
	}
	has, err := s.compiler.clusterHas(ctx, feature.Changes)
	if has {
		e.RewriteEdit = e.Resumes
	}
	return err
}

// editNames returns the environment for planning text, the edited spec of q, whose plan is old. The query continues to
// use the schemas that it was created with.
func (c *compiler) editNames(ctx context.Context, q *catalogue.Query, old *plan.Plan, text []byte) plan.Names {
	names := c.names(ctx, q.Formats, q.SchemasOf)
	names.Zones, names.Columns, names.Semantics = q.Zones, old.Columns(), q.Semantics()
	names.Others = pinnedResolver{q.Reads, c.resolver(ctx)}
	names.Tables = tablechange.Edited{Pinned: q.Tables, Present: names.Tables}
	names.SQLTables = c.editedTables(ctx, names, q, text)
	return names
}

// checkChanges returns an error unless q keeps its state with the changes.
func checkChanges(q *catalogue.Query, changes statecompat.Changes) error {
	if bad := changes.Obstacles(); bad != nil {
		return fault.New(fault.Conflict, codeIncompatible,
			"the state of the query is incompatible with the new spec because of %s (the edit %s): %s recomputes it",
			strings.Join(bad, ", "), changes.Reason(), howto.ReplaceWithSpec.For(q.Name)).With("differences", bad)
	}
	return nil
}

const codeIncompatible = "state_incompatible"
