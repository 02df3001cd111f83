package change

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/sink/topic"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

func errAnotherSpec(name string, differences []string) error {
	return fault.New(fault.Conflict, "query_exists",
		"query %q already exists with a different spec: they differ at %s; %s changes it",
		name, strings.Join(differences, ", "), howto.ChangeWithSpec.For(name)).With("differences", differences)
}

// Create adds a query to the catalogue, which starts it. existing is true if a query with the same name and spec
// already existed; white space, comments and the order of fields are ignored. body is copied.
//
// Errors have a fault.Kind. Besides errors in the spec and errors from writing the catalogue, there are two of kind
// Conflict. "query_exists" means that a query with this name has a different spec; the detail "differences" lists JSON
// pointers to the differing parts. "node_leads_no_shard" means that the node requested with OnNode cannot run queries.
func (s *Service) Create(
	ctx context.Context, body []byte,
) (name string, warnings spec.Warnings, existing bool, err error) {
	if body, err = s.unmasked(ctx, body); err != nil {
		return "", nil, false, err
	}
	sequence := s.catalogue.Sequence()
	plan, text, warnings, err := s.compiler.compileLatest(ctx, body)
	if err != nil {
		return s.handleResentCreate(ctx, body, err)
	}
	var notMoved spec.Warnings
	err = s.catalogue.Change(ctx, func(t *bus.Txn, ids *catalogue.IDs) (bool, error) {
		stored, err := s.catalogue.Find(plan.Name)
		if err == nil {
			existing, notMoved = true, s.placer.notMovedWarning(ctx, stored)
			if differences := spec.Differences(stored.Spec, text); differences != nil {
				existing, err = false, errAnotherSpec(plan.Name, differences)
			}
			return true, err
		}
		if fault.KindOf(err) != fault.NotFound {
			return true, err
		}
		v, _, err := s.newVersion(ctx, plan, text, body, sequence)
		if err != nil {
			return true, err
		}
		v.ID = ids.Next()
		if v.Shard, err = s.placer.shardFor(ctx, ""); err != nil {
			return true, err
		}
		return false, catalogue.Put(t, catalogue.Entry{
			Name: plan.Name, CreatedMs: s.clock.Now().UnixMilli(), Claim: s.nameClaim(ctx, plan.Name), Version: v,
		})
	})
	if err != nil {
		return "", nil, false, fmt.Errorf("create query %q: %w", plan.Name, err)
	}
	if !existing {
		s.openSinks(ctx, plan)
	}
	return plan.Name, append(warnings, notMoved...), existing, nil
}

// newVersion returns the version and the plan for a new spec. It must be called inside a catalogue transaction. The
// caller sets the version's ID and shard.
//
// The caller compiles body before the transaction, and passes the results as p and text. sequence is the catalogue's
// change counter, read before that compilation. newVersion recompiles body if p may be stale.
func (s *Service) newVersion(
	ctx context.Context, p *plan.Plan, text, body []byte, sequence uint64,
) (v catalogue.Version, _ *plan.Plan, err error) {
	if p, err = s.compiler.revalidate(ctx, p, body, sequence); err == nil {
		v, err = s.compiler.versionOf(ctx, p, text)
	}
	if err == nil {
		err = s.compiler.brokers.prepare(ctx, p)
	}
	if err == nil {
		v.Text = originalText(body)
		v.Formats, err = p.Pins(ctx)
	}
	return v, p, err
}

// nameClaim returns the catalogue.Claim for a query that takes the given name. The Claim identifies the topic, if any,
// that already has this name. SQL needs it to resolve a name shared by a query and a topic: the older one wins.
func (s *Service) nameClaim(ctx context.Context, name string) *catalogue.Claim {
	topic, _ := s.topics.Topic(name)
	return &catalogue.Claim{Topic: topic.ID, Foreign: authz.CheckTable(ctx, name) != nil}
}

// openSinks creates the sink topics of p in advance, so that users can create queries on those topics right away. It is
// best effort, with a timeout of one second: each sink creates its topic later if it is missing.
func (s *Service) openSinks(ctx context.Context, p *plan.Plan) {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	var sources []string
	for i := range p.Sources {
		sources = append(sources, p.Sources[i].Topic)
	}
	for i := range p.Sinks {
		if name := p.Sinks[i].Topic; name != "" && s.sinks != nil {
			_, _ = topic.Open(ctx, s.topics, s.sinks, name, sources)
		}
	}
}

// originalText returns the spec in body as the user wrote it, for storing in catalogue.Version.Text. It returns "" if
// body has neither comments nor line breaks.
func originalText(body []byte) string {
	if text := bytes.TrimSpace(body); !bytes.ContainsRune(text, '\n') && bytes.Equal(text, usertext.PlainJSON(text)) {
		return ""
	}
	return string(body)
}

// Validate checks a spec as Create does, and stores nothing. An error has the kind that Create would return, but always
// the code "invalid_query", unless the caller lacks a permission.
func (s *Service) Validate(ctx context.Context, body []byte) (spec.Warnings, error) {
	body, err := s.unmasked(ctx, body)
	if err != nil {
		return nil, err
	}
	if err := authz.CheckNewSpec(ctx, body, s.kinds); err != nil {
		_, warnings, _, err := s.handleResentCreate(ctx, body, err)
		return warnings, err
	}
	_, warnings, problems := s.CompileSpec(ctx, body)
	if len(problems) > 0 {
		f := *problems.Fault()
		f.Code = spec.CodeInvalid
		_, warnings, _, err := s.handleResentCreate(ctx, body, &f)
		return warnings, err
	}
	return warnings, nil
}

// CompileSpec plans the spec of a new query. It stores nothing.
func (s *Service) CompileSpec(ctx context.Context, body []byte) (*plan.Plan, spec.Warnings, spec.Problems) {
	names := s.compiler.newNames(ctx)
	p, warnings, problems := names.Compile(ctx, body)
	if p != nil && s.compiler.namedBy(body) == nil { // an existing query may be edited without reading its records again
		if problems = names.CheckLateRows(ctx, p); len(problems) > 0 {
			return nil, nil, problems
		}
	}
	return p, warnings, problems
}
