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
	"leat/queries/authz"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/results/sweep"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/spec"
)

// editor implements the calls that store or remove the spec of a query: see also edit.go, rebuild.go and resend.go. It
// changes only the catalogue and creates the topics of sinks; the runner of each node follows the catalogue. It has no
// state of its own, because catalogue.Catalogue.Change orders simultaneous changes.
type editor struct {
	clock       engine.Clock
	topics      engine.Topics
	docs        Documents
	sinks       topic.Topics // may be nil
	kinds       sink.Kinds
	catalogue   *catalogue.Catalogue
	compiler    *compiler
	readerGuard *readerGuard
	placer      *placer
	losses      sweep.Losses
	statuses    Statuses
}

func errAnotherSpec(name string, differences []string) error {
	return fault.New(fault.Conflict, "query_exists",
		"there is a query %q with another spec: they differ at %s; %s replaces it and computes its rows again, "+
			"and %s keeps its rows if the change allows that",
		name, strings.Join(differences, ", "), howto.RebuildWithSpec.For(name), howto.EditWithSpec.For(name)).
		With("differences", differences)
}

// Create adds a query to the catalogue, which starts it. existing is true if a query with the same name and spec was
// there already; white space, comments and the order of members are ignored. body is copied.
//
// Errors are faults: those of the spec, Conflict "query_exists" if the name has another spec,
// with pointers to the "differences", Conflict "node_leads_no_shard" for the node of OnNode, and those of the log.
func (ed *editor) Create(
	ctx context.Context, body []byte,
) (name string, warnings spec.Warnings, existing bool, err error) {
	sequence := ed.catalogue.Sequence()
	plan, text, warnings, err := ed.compiler.compileLatest(ctx, body)
	if err != nil {
		return ed.handleResend(ctx, resendCreate, body, err)
	}
	var notMoved spec.Warnings
	err = ed.catalogue.Change(ctx, func(t *bus.Txn, ids *catalogue.IDs) (bool, error) {
		stored, err := ed.catalogue.Find(plan.Name)
		if err == nil {
			existing, notMoved = true, ed.placer.notMovedWarning(ctx, stored)
			if differences := spec.Differences(stored.Spec, text); differences != nil {
				existing, err = false, errAnotherSpec(plan.Name, differences)
			}
			return true, err
		}
		if fault.KindOf(err) != fault.NotFound {
			return true, err
		}
		v, _, err := ed.newVersion(ctx, plan, text, body, sequence)
		if err != nil {
			return true, err
		}
		v.ID = ids.Next()
		if v.Shard, err = ed.placer.shardFor(ctx, ""); err != nil {
			return true, err
		}
		return false, catalogue.Put(t, catalogue.Entry{
			Name: plan.Name, CreatedMs: ed.clock.Now().UnixMilli(), Claim: ed.claim(ctx, plan.Name), Version: v,
		})
	})
	if err != nil {
		return "", nil, false, fmt.Errorf("create query %q: %w", plan.Name, err)
	}
	if !existing {
		ed.openSinks(ctx, plan)
	}
	return plan.Name, append(warnings, notMoved...), existing, nil
}

// newVersion returns the version for a new spec, without its ID and shard, and its plan. It has to be called within a
// change of the catalogue. p, text and sequence are from before that, see compiler.revalidate.
func (ed *editor) newVersion(
	ctx context.Context, p *plan.Plan, text, body []byte, sequence uint64,
) (v catalogue.Version, _ *plan.Plan, err error) {
	if p, err = ed.compiler.revalidate(ctx, p, body, sequence); err == nil {
		v, err = ed.compiler.versionOf(ctx, p, text)
	}
	if err == nil {
		err = ed.compiler.brokers.prepare(ctx, p)
	}
	if err == nil {
		v.Text = originalText(body)
		v.Formats, err = p.Pins(ctx)
	}
	return v, p, err
}

// claim returns the claim of a new query to its name.
func (ed *editor) claim(ctx context.Context, name string) *catalogue.Claim {
	topic, _ := ed.topics.Topic(name)
	return &catalogue.Claim{Topic: topic.ID, Foreign: authz.CheckTable(ctx, name) != nil}
}

// openSinks creates the topics that a query writes to, so that the next call can create a query that reads them. If
// that fails or takes longer than a second, the sinks create them later.
func (ed *editor) openSinks(ctx context.Context, p *plan.Plan) {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	var sources []string
	for i := range p.Sources {
		sources = append(sources, p.Sources[i].Topic)
	}
	for i := range p.Sinks {
		if name := p.Sinks[i].Topic; name != "" && ed.sinks != nil {
			_, _ = topic.Open(ctx, ed.topics, ed.sinks, name, sources)
		}
	}
}

// originalText returns catalogue.Version.Text for a spec that was sent as body.
func originalText(body []byte) string {
	if text := bytes.TrimSpace(body); !bytes.ContainsRune(text, '\n') && bytes.Equal(text, usertext.PlainJSON(text)) {
		return ""
	}
	return string(body)
}

// Delete removes a query from the catalogue. Its job is stopped and its logs are deleted
// afterwards, even if this process ends before. The error is Conflict "query_has_readers" if other queries read it.
func (ed *editor) Delete(ctx context.Context, name string) error {
	return ed.catalogue.Alter(ctx, "delete", name, func(t *bus.Txn, _ *catalogue.IDs, q *catalogue.Query) (bool, error) {
		if err := ed.readerGuard.checkUnread(name); err != nil {
			return true, err
		}
		t.Deletes = []string{catalogue.EntryPrefix + name}
		ed.catalogue.PutCleanup(t, q.WithDiscarded()...)
		return false, nil
	})
}

// Validate checks a spec like Create, and fails with an error of the same kind. The code is
// always "invalid_query".
func (ed *editor) Validate(ctx context.Context, body []byte) (spec.Warnings, error) {
	p, warnings, problems := ed.CompileSpec(ctx, body)
	if len(problems) > 0 {
		f := *problems.Fault()
		f.Code = spec.CodeInvalid
		_, warnings, _, err := ed.handleResend(ctx, resendCreate, body, &f)
		return warnings, err
	}
	return append(warnings, ed.catalogue.Warnings04(ctx, p)...), nil
}

// CompileSpec plans a spec as that of a new query. It stores nothing.
func (ed *editor) CompileSpec(ctx context.Context, body []byte) (*plan.Plan, spec.Warnings, spec.Problems) {
	return ed.compiler.newNames(ctx).Compile(ctx, body)
}
