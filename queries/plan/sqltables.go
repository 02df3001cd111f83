package plan

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
)

// The columns of a topic or a stage are found by compiling a query that only reads it. So formats, schemas and
// envelopes mean for SQL what they mean in a spec.

// compileReader compiles reader, a query that does nothing but read the table called name.
func (n Names) compileReader(ctx context.Context, name string, reader spec.Draft) (*Plan, error) {
	n.describesTable = true
	p, _, problems := n.CompileDraft(ctx, reader)
	switch f := problems.Fault(); {
	case f == nil:
		return p, nil
	case fault.Retryable(f) || f.Kind == fault.Forbidden:
		return nil, fault.New(f.Kind, f.Code, "%s", f.Message)
	default:
		return nil, sqlstate.Errorf(sqlstate.InvalidTableDefinition, "%q cannot be read: %s", name, f.Message)
	}
}

// DescribeTopic sets the columns of d from the schema of its topic. Without a schema, it infers them from records. r
// says how the table is read.
func (n Names) DescribeTopic(
	ctx context.Context, d *sqltable.Definition, r sqltable.Request, records func() [][]byte,
) error {
	n.request = &r
	p, err := n.compileReader(ctx, d.Name, spec.OfTable(spec.Reading{Topic: d.Topic, Options: r.Given.FormatOptions()}))
	if err != nil {
		return err
	}
	d.SetColumns(p.Row)
	d.Extensible = p.Sources[0].Protobuf().HasExtensions
	d.MessageNotice = viewNotice(&p.Sources[0], d, &r)
	d.HasSchema = !d.Sampled && !p.Sources[0].HasLines
	if !d.Sampled {
		return nil
	}
	var rows [][]byte
	decoded := cmp.Or(p.Sources[0].Decode(ctx, []codecs.Path{{}}, records()), &codecs.Columns{})
	for i := range decoded.Rows {
		rows = append(rows, codecs.AppendJSON(nil, decoded.Cols[0].Value(i)))
	}
	d.Infer(rows)
	return nil
}

// StageTable returns the table for a request of kind sqltable.Stage. sample runs the stage's plan and returns some
// results. It is called only if their types are unknown.
func (n Names) StageTable(
	ctx context.Context, r sqltable.Request, sample func(*Plan) ([][]byte, error),
) (*sqltable.Definition, error) {
	n.PlainProtobuf = n.PlainProtobuf || r.OmitsExtensions
	p, err := n.compileReader(ctx, r.Name, r.Draft)
	if err != nil {
		return nil, err
	}
	d := sqltable.OfResults(sqltable.Stage, new(p.AsWriter()))
	d.Name = r.Name
	if d.NeedsSample() {
		rows, err := sample(p)
		if err != nil {
			return nil, err
		}
		d.Infer(rows)
	}
	return d, nil
}

// CheckTable returns an error if a query could not read a declared table. Its topic need not exist yet.
func (n Names) CheckTable(ctx context.Context, d *sqltable.Definition) error {
	n.Topics = assumedTopics{n.Topics}
	n.request = &sqltable.Request{Given: d}
	for _, versioned := range []bool{false, true} { // a keyed table has event times only when it is read as versioned
		reading := d.Reading(versioned)
		if c := d.TimeColumn(); c != nil && c.Generated != "" { // the records lack the time column
			if _, err := n.compileReader(ctx, d.Name, spec.OfTable(asJSON(reading))); err != nil {
				return err
			}
			reading.Timeless, reading.Versioned = true, false
		}
		p, err := n.compileReader(ctx, d.Name, spec.OfTable(reading))
		if err != nil {
			return err
		}
		d.HasSchema = p.Row.Fields != nil && !d.HasLines()
		if err := d.CheckRows(p.Row); err != nil {
			return err
		}
	}
	return nil
}

// asJSON returns a copy of r that reads schemaless JSON, in which any field may exist.
func asJSON(r spec.Reading) spec.Reading {
	r.Options = maps.Clone(r.Options)
	for _, name := range []string{"schema", "message", "columns", "delimiter"} {
		delete(r.Options, name)
	}
	r.Options["format"] = codecs.AppendJSONString(nil, codecs.FormatJSON)
	return r
}

// assumedTopics pretends that every topic exists.
type assumedTopics struct{ bus.TopicReader }

func (a assumedTopics) Topic(name string) (bus.Topic, bool) {
	topic, _ := a.TopicReader.Topic(name)
	return cmp.Or(topic, bus.Topic{Name: name, Partitions: 1}), true
}

// viewNotice returns the value for sqltable.Definition.MessageNotice. A plain view does not store which message was
// inferred, so its columns can change.
func viewNotice(s *Source, d *sqltable.Definition, r *sqltable.Request) string {
	inferred := s.Protobuf().Inferred
	if inferred == "" {
		return ""
	}
	u := r.Usage()
	isNamed := func(c sqltable.Column) bool { return slices.Contains(u.Columns, c.Name) }
	if !u.InView || u.RecordType != "" || slices.ContainsFunc(d.Columns, isNamed) {
		return ""
	}
	return fmt.Sprintf(`a view reads topic %q as %s, because no recent record has the first message of the schema; a `+
		`table with the option "message" selects one`, s.Topic, inferred)
}
