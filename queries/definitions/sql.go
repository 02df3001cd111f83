package definitions

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/queries/adhoc/statements"
	"leat/queries/manage/change"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// statement is the object of a CREATE or a DROP.
type statement struct {
	*run
	sql.Statement
	kind Kind
	name string
	// topic and partitions are those of a CREATE TABLE. partitions is 0 if it has no such option, or if the topic has a
	// file.
	topic      string
	partitions int32
	// isImplied means that the statement only repeats inferred columns, and is not executed. The trial sets it.
	isImplied bool
}

func (in *reader) readSQL(f *File) error {
	list, err := sql.Parse(f.Text)
	for _, parsed := range list {
		s := &statement{run: in.run, Statement: parsed}
		switch c := parsed.Command.(type) {
		case *sql.CreateSchema:
			s.kind, s.name = Schema, c.Name
		case *sql.CreateTable:
			s.kind, s.name = Table, sqltable.NameOf(c.Name)
			s.topic, _ = c.Options.Members["topic"].(string)
			n, _ := strconv.ParseInt(fmt.Sprintf("%s", c.Options.Members["partitions"]), 10, 32) // the statement checks it
			s.topic, s.partitions = cmp.Or(s.topic, s.name), int32(n)
		case *sql.CreateView:
			s.kind, s.name = View, sqltable.NameOf(c.Name)
			if c.Materialized {
				s.kind = MaterializedView
			}
		case *sql.CreateIndex:
			in.warn("CREATE INDEX has no effect")
			continue
		default:
			refused := sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"a file of definitions can only create schemas, tables, views and materialized views").
				WithHint(`Write the CREATE statement of each object, and run other statements with %s.`, howto.RunSQL)
			in.problems = append(in.problems, problemOf(&step{file: f, at: parsed.Offset}, refused))
			continue
		}
		in.add(&step{
			kind: s.kind, name: s.name, file: f, at: parsed.Offset, text: parsed.Text + ";\n", mentions: wordsOf(parsed.Text),
			object: s,
		})
	}
	return err
}

// dropStep returns the step that drops a view or a query.
func (r *run) dropStep(kind Kind, name string) *step {
	drop := &sql.Drop{
		Kind: sql.KindMaterializedView, Objects: []sql.Object{{Name: sql.Name{Table: name}}},
		IfExists: true, // a concurrent run may drop it first
	}
	if kind == View {
		drop.Kind = sql.KindView
	}
	dropping := &statement{run: r, Statement: sql.Statement{Command: drop}, kind: kind, name: name}
	return &step{kind: kind, name: name, object: dropping}
}

func (s *statement) show(ctx context.Context, at *site) (text string, err error) {
	switch s.kind {
	case Schema:
		schemas, err := at.queries.Tables.Schemas(ctx)
		if slices.Contains(schemas, s.name) {
			text = schemaText(s.name)
		}
		return text, err
	case MaterializedView, Query:
		return at.showQuery(ctx, s.name)
	}
	d, err := at.queries.Tables.Declaration(ctx, s.name)
	if d != nil {
		return at.declarationText(at.queries.SQL.Explicit(ctx, d)), nil
	}
	if err == nil && at.trial != nil {
		err = s.compareWithImplied(ctx, at)
	}
	if s.isImplied {
		return s.Text + ";\n", err
	}
	return "", err
}

func (s *statement) apply(ctx context.Context, at *site) (result change.Redefined, err error) {
	if s.isImplied {
		return result, nil
	}
	request := statements.Request{Guard: at.Guard, AllowLoss: loss.Allowed(ctx), FromNow: s.FromNow, Timeout: stepTime}
	if s.topic == s.name {
		request.MadeTopic = at.madeTopics[s.topic]
	}
	if result, err = at.statements.Converge(ctx, request, s.Statement); err != nil {
		return result, err
	}
	switch topic, _ := at.topics.Topic(s.topic); {
	case topic.Mirrored: // it follows Kafka
	case s.partitions > topic.Partitions:
		result.Warnings = append(result.Warnings, growthWarning(s.topic))
		err = at.growTopic(ctx, s.topic, s.partitions)
	case s.partitions > 0 && s.partitions < topic.Partitions:
		result.Warnings = append(result.Warnings,
			fmt.Sprintf("topic %q keeps its %d partitions, because partitions cannot be removed", s.topic, topic.Partitions))
	}
	return result, err
}

// showQuery is object.show for a query.
func (s *site) showQuery(ctx context.Context, name string) (text string, _ error) {
	q, err := s.queries.SQL.Query(ctx, name)
	if fault.KindOf(err) == fault.NotFound {
		return "", nil
	} else if err != nil {
		return "", err
	}
	_, text = s.queryText(ctx, q)
	return text, nil
}
