package definitions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/queries/manage/change"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
)

// Request asks that a cluster match some files.
type Request struct {
	Scope
	Files  []File
	DryRun bool // only the trial is made
	// Prune drops the views and queries in the scope that have no file.
	Prune bool
	// FromNow applies a changed query to new records only, if its state fits.
	FromNow bool
	// Wait is how long the call waits for rebuilds.
	Wait time.Duration
	// Audit is called after each attempt to change the cluster, but not during a trial. It may be nil.
	Audit func(authz.Change)
}

// Result describes the changes that the files ask for.
type Result struct {
	Changes  []Change `json:"changes"`
	Warnings []string `json:"warnings"`
	// Rebuilding has the queries that have yet to switch to their new definitions. If there are any after a call that is
	// no dry run, some changes may wait for them, and the request has to be sent again.
	Rebuilding []string `json:"rebuilding"`
}

// stepTime limits a statement. It may have to check all records of a table.
const stepTime = time.Hour

// turnTime is how long a trial keeps others waiting. A longer one is usually checking records, and the scheduler of
// statements limits the memory for that.
const turnTime = 2 * time.Second

// run is one call of Apply.
type run struct {
	Request
	config *Config
	result Result

	implied func() (map[string]*sqltable.Definition, error) // site.impliedTables of the cluster
	sources []*usedSource
	// numbers has the number that each version in a file of a subject has in the registry.
	numbers map[registry.Reference]int
	// newSourceTopics counts the tables that sources gain. Each takes one partition.
	newSourceTopics int
	// later has the names of the objects that the trial cannot know: the new tables of sources, and their readers.
	later   []string
	defined []string         // the queries that the files define
	changed map[identity]int // indexes of result.Changes
	renames []renaming       // they precede all other steps
}

// Apply makes the cluster match some files. It changes nothing unless the trial succeeds. It is not atomic, but sending
// the request again continues it. A change that loses or repeats data needs the consent of package loss in ctx, and no
// change may break a dependent. Errors are faults, among them Unprocessable "invalid_definitions" with the "problems",
// and "partly_applied", which also has the "changes" that have been made.
func (s *Service) Apply(ctx context.Context, request Request) (Result, error) {
	if len(request.Files) == 0 {
		return Result{}, refusal([]Problem{{Message: "there are no files with definitions"}})
	}
	cluster, ctx, err := s.cluster(ctx, request.Scope)
	if err != nil {
		return Result{}, err
	}
	t, err := s.planAfterSources(ctx, request, cluster)
	r := t.run
	switch {
	case fault.CodeOf(err) == codeInvalid:
		err = r.withSourceLags(err)
	case err != nil:
	case r.DryRun:
		// The error is ignored, because the changes include a rebuild that has failed.
		r.result.Rebuilding, _ = cluster.queries.Changes.Rebuilding(t.awaited)
	default:
		r.result.Rebuilding, err = r.execute(ctx, cluster, t.needed)
	}
	if err == nil {
		r.warnOfStoppedTables()
		r.warnOfQueries(ctx, cluster)
	}
	r.result.Rebuilding = append([]string{}, r.result.Rebuilding...)
	return r.result, err
}

// planAfterSources is like planWithRenames. After a refusal it waits for sources that are behind, and tries again.
func (s *Service) planAfterSources(ctx context.Context, request Request, cluster *site) (*trial, error) {
	t, err := s.planWithRenames(ctx, request, cluster)
	if fault.CodeOf(err) != codeInvalid || t.sources == nil || cluster.awaitedLateSources {
		return t, err
	}
	cluster.awaitedLateSources = true
	if !t.awaitLateSources(ctx) {
		return t, err
	}
	cluster.awaitedSources = nil
	return s.planWithRenames(ctx, request, cluster)
}

func (s *Service) newRun(ctx context.Context, request Request, cluster *site) *run {
	r := &run{
		Request: request, config: &s.config, result: Result{Changes: []Change{}, Warnings: []string{}},
		numbers: map[registry.Reference]int{}, changed: map[identity]int{},
	}
	r.implied = sync.OnceValues(func() (map[string]*sqltable.Definition, error) { return cluster.impliedTables(ctx) })
	return r
}

// planRepeatedly is like plan, but repeats a refused trial if a concurrent change of the catalogue may be the cause.
func (s *Service) planRepeatedly(ctx context.Context, request Request, cluster *site, list []renaming) (*trial, error) {
	const maxTrials = 4
	for n := 1; ; n++ {
		r := s.newRun(ctx, request, cluster)
		r.renames = list
		t, err := s.plan(ctx, r, cluster)
		if n == maxTrials || fault.CodeOf(err) != codeInvalid || t.site == nil || !t.site.trial.Overtaken() {
			return t, err
		}
	}
}

// plan runs a trial, which finds the steps that have something to do, in an order in which they succeed. After an
// error, it returns the trial as far as it got.
func (s *Service) plan(ctx context.Context, r *run, cluster *site) (*trial, error) {
	t := &trial{run: r}
	select {
	case s.turn <- struct{}{}:
		endTurn := sync.OnceFunc(func() { <-s.turn })
		defer endTurn()
		defer time.AfterFunc(turnTime, endTurn).Stop()
	case <-ctx.Done():
		return t, fault.New(fault.Unavailable, "overloaded", "other definitions are being checked; try again")
	}
	steps, err := r.readFiles()
	if err == nil && r.Prune {
		steps, err = r.withDrops(ctx, cluster, steps)
	}
	if err != nil {
		return t, err
	}
	r.awaitSources(ctx, cluster, steps)
	t.site = s.newTrial(r.Scope)
	if t.unsettled, err = cluster.queries.Changes.Unsettled(); err == nil {
		err = t.rename(ctx, cluster)
	}
	if err == nil {
		err = t.try(ctx, ordered(steps))
	}
	if err == nil {
		err = t.checkOldNames(ctx, cluster)
	}
	if err == nil {
		err = t.checkHandovers(ctx, cluster)
	}
	if err == nil {
		err = t.checkCapacity(ctx)
	}
	if err == nil {
		t.warnOfMisfits(ctx, steps)
	}
	return t, err
}

// execute runs the steps on the cluster, and returns the queries that are still being rebuilt when the wait ends. It
// starts each step as early as it can. A step that needs the new version of a query fails until that has switched.
func (r *run) execute(ctx context.Context, cluster *site, steps []*step) (pending []string, err error) {
	patience, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	made := []Change{}
	for len(steps) > 0 {
		s := steps[0]
		result, failure := r.applyOnCluster(ctx, patience, cluster, s)
		r.audit(s, result, failure)
		if failure == nil {
			steps, pending = steps[1:], append(pending, result.Awaited...)
			if at, changes := r.changed[s.identity()]; changes {
				c := Change{Action: r.result.Changes[at].Action, Kind: s.kind, Name: s.name}
				if !slices.Contains(made, c) { // a renamed query has two steps
					made = append(made, c)
				}
			}
			if s.identity().kind == Query && s.file != nil { // it is rebuilt when a query that it reads has switched
				pending = append(pending, s.name)
			}
			if s.unchecked {
				r.warnOf(s, result.Warnings)
			}
			continue
		}
		if pending == nil || isTemporary(ctx, failure) {
			return nil, errPartial(ctx, s, failure, made)
		}
		before := len(pending)
		if pending, err = cluster.awaitSwitch(patience, pending); err != nil {
			return nil, errPartial(ctx, &step{}, err, made)
		}
		if len(pending) == before {
			return pending, ctx.Err()
		}
	}
	for len(pending) > 0 {
		if pending, err = cluster.awaitSwitch(patience, pending); err != nil {
			return nil, errPartial(ctx, &step{}, err, made)
		}
		if patience.Err() != nil {
			break
		}
	}
	return pending, ctx.Err()
}

// awaitSwitch is change.Service.AwaitSwitch for queries that the run has changed, and fails if one has been refused.
func (at *site) awaitSwitch(ctx context.Context, names []string) (pending []string, err error) {
	if pending, err = at.queries.Changes.AwaitSwitch(ctx, names); err != nil {
		return nil, err
	}
	return pending, at.queries.Changes.Refusal(names)
}

// audit reports a step that has run on the cluster, and the queries that are rebuilt because of it.
func (r *run) audit(s *step, result change.Redefined, err error) {
	if r.Audit == nil {
		return
	}
	c := authz.Change{Action: string(r.actionOn(s.identity())), Kind: string(s.kind), Name: s.name, Err: err}
	if s.identity().kind == Query {
		c.Kind = string(Query)
	}
	if n, renames := s.object.(renaming); renames {
		c.Action, c.FormerName = "rename", n.from.Name
	} else if s.file == nil {
		c.Action = string(Drop)
	} else if c.Action == string(Rebuild) {
		c.Action = result.Method.Action()
	}
	if c.Action != "" { // otherwise the step only waits for an earlier change
		r.Audit(c)
	}
	for _, name := range result.Rebuilt {
		if name != s.name || c.Action == "" {
			r.Audit(authz.Change{Action: string(result.MethodOf(name)), Kind: string(Query), Name: name, Err: err})
		}
	}
}

// isTemporary reports whether an error says nothing about the definitions.
func isTemporary(ctx context.Context, err error) bool {
	f := fault.As(err)
	return ctx.Err() != nil || f != nil && (fault.Retryable(f) || f.Kind == fault.Timeout || f.Kind == fault.DiskFull) &&
		f.Code != "database_error"
}

// errPartial returns the error for a step that has failed on the cluster, after some changes have been made.
func errPartial(ctx context.Context, s *step, err error, made []Change) error {
	if isTemporary(ctx, err) {
		return temporary(ctx, err)
	}
	p := problemOf(s, err)
	return fault.New(fault.Unprocessable, "partly_applied", "%s", p).With("problems", []Problem{p}).With("changes", made)
}

// temporary returns the fault for an error of which isTemporary is true.
func temporary(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fault.New(fault.Timeout, "unknown_outcome", "applying the definitions timed out; send them again to continue")
	}
	if f := fault.As(err); f != nil {
		return f
	}
	return ctx.Err()
}

func (r *run) warn(text string) {
	if !slices.Contains(r.result.Warnings, text) {
		r.result.Warnings = append(r.result.Warnings, text)
	}
}

func (r *run) warnOf(s *step, warnings []string) {
	subject := fmt.Sprintf("%s %q", s.kind, s.name)
	for _, text := range warnings {
		if !strings.HasPrefix(text, subject) {
			text = subject + ": " + text
		}
		r.warn(text)
	}
}
