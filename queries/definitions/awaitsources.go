package definitions

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/queries/adhoc/statements"
	"leat/queries/source"
	"leat/queries/source/store"
)

// A pipeline migrates its database and then applies definitions, so the trial has to see all committed migrations. A
// source that is far behind must not hold up every run. So a run first waits briefly, and waits longer only if its
// trial fails. Request.Wait limits that too, because the client may give up soon after it.
const (
	briefSourceWait = 3 * time.Second
	longSourceWait  = 30 * time.Second
	sourcePoll      = 50 * time.Millisecond
)

// usedSource is an existing source that the files define or read.
type usedSource struct {
	name    string
	topics  []string // of the tables that are used
	unknown []string // names in the files that may be tables which it has yet to discover
	lag     error    // why it may lack a migration; nil if it has caught up
}

func (u *usedSource) lagWarning() string {
	return fmt.Sprintf("%v, so its tables may lack recent migrations", u.lag)
}

// awaitSources sets r.sources, and warns of those that are behind.
func (r *run) awaitSources(ctx context.Context, cluster *site, steps []*step) {
	if cluster.awaitedSources == nil {
		cluster.awaitedSources = cluster.awaitBriefly(ctx, steps)
	}
	r.sources = cluster.awaitedSources
	for _, u := range r.sources {
		if u.lag != nil {
			r.warn(u.lagWarning())
		}
	}
}

// awaitBriefly returns the sources that steps use, once they have caught up or after briefSourceWait.
func (s *site) awaitBriefly(ctx context.Context, steps []*step) (used []*usedSource) {
	all, _ := s.sources.List() // the step that needs an unreadable source reports it
	if len(all) == 0 {
		return nil
	}
	steps = s.withNamedViews(ctx, steps)
	ctx, cancel := context.WithTimeout(ctx, briefSourceWait)
	defer cancel()
	var waits sync.WaitGroup
	for i := range all {
		u := s.useOf(&all[i], steps)
		if u.topics != nil && !s.isMirrored(u.topics[0]) {
			waits.Go(func() { u.lag = u.catchUp(ctx, s.sources) })
		}
		if u.topics != nil || u.unknown != nil {
			used = append(used, u)
		}
	}
	waits.Wait()
	return used
}

// isMirrored reports whether a topic is a mirror. Its schemas do not depend on how far its records have been copied.
func (s *site) isMirrored(name string) bool {
	topic, _ := s.topics.Topic(name)
	return topic.Mirrored
}

// withNamedViews returns steps, and a step without an object for each stored plain view that they read.
func (s *site) withNamedViews(ctx context.Context, steps []*step) []*step {
	declared, _ := s.queries.Tables.Declarations(ctx) // the step that needs an unreadable one reports it
	steps = slices.Clone(steps)
	seen := map[string]bool{}
	for _, given := range steps {
		seen[given.name] = seen[given.name] || given.kind == View
	}
	for i := 0; i < len(steps); i++ {
		for _, d := range declared {
			if d.Select != "" && !seen[d.Name] && steps[i].names(d.Name) {
				seen[d.Name] = true
				steps = append(steps, &step{kind: View, name: d.Name, text: d.Select, mentions: wordsOf(d.Select)})
			}
		}
	}
	return steps
}

// useOf returns what steps need of a source, as far as the client may read it.
func (s *site) useOf(status *source.Status, steps []*step) *usedSource {
	u := &usedSource{name: status.Name}
	mayRead := func(topic string) bool { return s.Guard == nil || s.Guard.Allows(statements.Read, topic) }
	seen := map[string]bool{}
	for _, table := range status.Tables {
		seen[strings.ToLower(table.Topic)] = true
		uses := func(by *step) bool { return by.kind == Source && by.name == u.name || by.names(table.Topic) }
		if mayRead(table.Topic) && slices.ContainsFunc(steps, uses) {
			u.topics = append(u.topics, table.Topic)
		}
	}
	for _, by := range steps {
		seen[strings.ToLower(by.name)] = true
	}
	qualified := regexp.MustCompile(regexp.QuoteMeta(strings.ToLower(u.name)) + `(\.[\w.-]+)`)
	for _, by := range steps {
		for _, match := range qualified.FindAllStringSubmatch(by.foldedText(), -1) {
			if topic := u.name + match[1]; !seen[match[0]] && mayRead(topic) {
				seen[match[0]] = true
				u.unknown = append(u.unknown, topic)
			}
		}
	}
	return u
}

// catchUp waits until the used tables have the columns that they had in the database before the call. A table that has
// to be copied gets them when the copy begins.
func (u *usedSource) catchUp(ctx context.Context, sources Sources) error {
	if err := sources.Await(ctx, u.name, nil); err != nil {
		return err
	}
	for {
		status, err := sources.Get(u.name)
		waiting := slices.IndexFunc(status.Tables, func(t source.TableStatus) bool {
			return t.State == store.Waiting && slices.Contains(u.topics, t.Topic)
		})
		if waiting < 0 {
			return err
		}
		if tick.Sleep(ctx, sourcePoll) != nil {
			return fmt.Errorf("source %q has not begun to copy table %q", u.name, status.Tables[waiting].Topic)
		}
	}
}

// awaitLateSources follows a failed trial. It reports whether a source has caught up or added a table since.
func (r *run) awaitLateSources(ctx context.Context) (advanced bool) {
	if r.Wait == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, min(r.Wait, longSourceWait))
	defer cancel()
	for _, u := range r.sources {
		if u.lag != nil && u.catchUp(ctx, r.config.Sources) == nil {
			advanced = true
		}
		for _, topic := range u.unknown {
			if err := r.config.Sources.AwaitTable(ctx, topic); err != nil {
				u.lag = err
				break
			}
			status, _ := r.config.Sources.Get(u.name) // a deleted source has no tables
			isAdded := func(t source.TableStatus) bool { return strings.EqualFold(t.Topic, topic) }
			advanced = advanced || slices.ContainsFunc(status.Tables, isAdded)
		}
	}
	return advanced
}

// withSourceLags adds the sources that are behind to the problems of a refusal, because they may be its cause.
func (r *run) withSourceLags(refused error) error {
	problems, _ := fault.As(refused).Detail["problems"].([]Problem)
	for _, u := range r.sources {
		if u.lag != nil {
			problems = append(problems[:min(len(problems), maxProblems-1)], Problem{Message: u.lagWarning()})
		}
	}
	return refusal(problems)
}
