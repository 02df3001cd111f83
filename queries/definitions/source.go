package definitions

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/internal/tick"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/adhoc/statements"
	"leat/queries/manage/change"
	"leat/queries/source"
	"leat/queries/source/store"
)

// sourceSpec is the object of a file with the spec of a source. A trial knows only the tables that the source has
// already. Views over its new tables are checked when the cluster has them.
type sourceSpec struct {
	*run
	spec      source.Spec
	validated bool
	tables    map[string]store.Table // see source.Accepted.Tables
}

func (in *reader) readSource(f *File) error {
	spec, err := in.config.Sources.Parse(usertext.PlainJSON([]byte(f.Text)), "")
	if err == nil {
		in.add(&step{
			kind: Source, name: spec.Name, file: f, text: indented(spec.Written()), object: &sourceSpec{run: in.run, spec: spec},
		})
	}
	return err
}

func (s *sourceSpec) show(_ context.Context, at *site) (text string, _ error) {
	if s.validated {
		return indented(s.spec.Written()), nil
	}
	status, err := at.sources.Get(s.spec.Name)
	if fault.KindOf(err) == fault.NotFound {
		return "", nil
	}
	return indented(status.Spec), err
}

func (s *sourceSpec) apply(ctx context.Context, at *site) (result change.Redefined, err error) {
	if at.Guard != nil {
		if err := at.Guard.Check(statements.Administer, s.spec.Connection+"."); err != nil {
			return result, err
		}
	}
	if at.trial == nil {
		if _, err = at.sources.Put(ctx, s.spec, false); err == nil {
			s.awaitColumns(ctx, at)
		}
		return result, err
	}
	accepted, err := at.sources.Validate(ctx, s.spec)
	if err == nil {
		result.Warnings, err = s.changeTables(ctx, at, accepted)
	}
	if err != nil {
		return result, err
	}
	for _, w := range accepted.Warnings {
		result.Warnings = append(result.Warnings, w.Message)
	}
	for _, topic := range accepted.Topics {
		if _, exists := at.topics.Topic(topic); !exists {
			s.later = append(s.later, topic)
			s.newSourceTopics++
		}
	}
	s.validated, s.tables = true, accepted.Tables
	return result, nil
}

// changeTables gives a trial the tables that the source has now, as they will be. The warnings are the accepted losses.
func (s *sourceSpec) changeTables(ctx context.Context, at *site, accepted source.Accepted) ([]string, error) {
	damage := loss.Damage{Action: fmt.Sprintf("changing source %q", s.spec.Name)}
	for _, change := range accepted.Retention {
		damage.Losses = append(damage.Losses, lossesBy(change.Topic, change.From, change.To, bus.Retention{})...)
	}
	status, _ := at.sources.Get(s.spec.Name) // a new source has no tables
	next := map[string]*store.Table{}
	for _, table := range status.Tables {
		if found, described := accepted.Tables[table.Topic]; described {
			next[table.Topic] = &found
		} else if !slices.Contains(accepted.Topics, table.Topic) {
			next[table.Topic] = nil
			damage.Losses = append(damage.Losses,
				fmt.Sprintf("it would no longer follow table %s, and topic %q would be deleted", table.Name, table.Topic))
		}
	}
	warnings, err := loss.Check(ctx, damage)
	if err != nil {
		return nil, err
	}
	return warnings, at.trial.DryRun.ChangeTables(ctx, s.spec.Name, next)
}

// awaitColumns waits until the running source has the columns that the trial has expected. If it does not get them in
// time, as when it is paused, the step that needs one reports that.
func (s *sourceSpec) awaitColumns(ctx context.Context, at *site) {
	ctx, cancel := context.WithTimeout(ctx, longSourceWait)
	defer cancel()
	lacksColumn := func(table source.TableStatus) bool {
		return slices.ContainsFunc(s.tables[table.Topic].Columns, func(wanted store.Column) bool {
			return !slices.ContainsFunc(table.Columns, func(c store.Column) bool { return c.Name == wanted.Name })
		})
	}
	for ctx.Err() == nil {
		status, err := at.sources.Get(s.spec.Name)
		if err != nil || status.State == source.Paused || !slices.ContainsFunc(status.Tables, lacksColumn) {
			return
		}
		_ = tick.Sleep(ctx, sourcePoll)
	}
}

// copiedSubjects returns a function that reports whether a source registers the versions of a subject.
func (s *site) copiedSubjects() func(subject string) bool {
	all, _ := s.sources.List() // the step that needs an unreadable source reports it
	topics := map[string]bool{}
	for i := range all {
		for _, table := range all[i].Tables {
			topics[table.Topic] = table.OwnsSubjects
		}
	}
	return func(subject string) bool { return topics[source.TopicOfSubject(subject)] }
}
