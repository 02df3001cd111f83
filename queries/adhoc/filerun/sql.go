package filerun

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/codecs/formats"
	"leat/codecs/recordfile"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
)

// inputTables implements sqltable.Resolver. A statement can only be bound with the columns of its inputs, so each of
// them is opened when the statement names it.
type inputTables struct {
	ctx    context.Context
	config *Config
	// find returns the input for the name of a table or topic, with its Topic.
	find func(name string) (Input, error)

	opened  fileTopics
	closers []func()
	failure error // of an input
}

// parse parses the spec as far as possible. The error is about an input, or else has the problems of a statement.
func (t *inputTables) parse() (*plan.Query, error) {
	t.opened = fileTopics{}
	q, problems := plan.Names{SQLTables: t, Limited: t.config.AdHoc}.Parse(t.config.Spec)
	switch {
	case q == nil:
		return parse(spec.Text(nil)), nil
	case q.SQL != nil && len(problems) > 0 && t.failure == nil:
		return q, problems.Fault()
	}
	return q, t.failure
}

func (t *inputTables) close() {
	for _, closeInput := range t.closers {
		closeInput()
	}
}

// open opens an input for a query, unless it is open. declared has the columns of its table, if a statement has one.
func (t *inputTables) open(q *plan.Query, input Input, declared []sqltable.Member) (*fileTopic, error) {
	if f := t.opened[input.Topic]; f != nil {
		return f, nil
	}
	f := newFileTopic(bus.Topic{ID: uint64(len(t.opened) + 1), Name: input.Topic, Partitions: 1}, 1)
	closeInput, err := f.openInput(t.ctx, q, &input, t.config.Hints, declared)
	if err != nil {
		t.failure = fmt.Errorf("open the input of topic %q: %w", input.Topic, err)
		return nil, t.failure
	}
	t.opened[input.Topic], t.closers = f, append(t.closers, closeInput)
	return f, nil
}

func (t *inputTables) formats() fileFormats {
	return fileFormats{library: formats.New(nil), fileTopics: t.opened}
}

// Resolve implements sqltable.Resolver.
func (t *inputTables) Resolve(r sqltable.Request) (*sqltable.Definition, error) {
	if r.Kind == sqltable.Stage {
		return t.stage(r)
	}
	if name, is := strings.CutPrefix(r.Name, "kv."); is {
		return sqltable.OfNamespace(name), nil
	}
	given := cmp.Or(r.Given, &sqltable.Definition{})
	input, err := t.find(cmp.Or(given.Option("topic"), given.Name, r.Name))
	if err != nil {
		return nil, err
	}
	reader := spec.Reading{Topic: input.Topic, Options: given.FormatOptions(), Table: given.Key != nil}
	f, err := t.open(parse(spec.OfTable(reader)), input, given.Members())
	if err != nil {
		return nil, err
	}
	if members := given.Members(); members != nil {
		f.in.file.Declare(func(column string) recordfile.Cells { return sqltable.CellsOf(members, column) })
	}
	d := &sqltable.Definition{Name: input.Topic, Kind: sqltable.Topic, Topic: input.Topic, Changes: reader.Table}
	names := plan.Names{Topics: t.opened, Formats: t.formats()}
	return d, within(t.ctx, func() error { return names.DescribeTopic(t.ctx, d, r, f.sample) })
}

// stage returns the table of a member of "with". Unknown types are those of its rows for the first records.
func (t *inputTables) stage(r sqltable.Request) (*sqltable.Definition, error) {
	q, samples := parse(r.Draft), fileTopics{}
	read := topicsOf(q)
	for _, topic := range unique(read) {
		input, err := t.find(topic)
		if err != nil {
			return nil, err
		}
		f, err := t.open(q, input, nil)
		if err != nil {
			return nil, err
		}
		samples[topic] = newFileTopic(f.topic, count(read, topic))
	}
	names := plan.Names{Topics: samples, Formats: t.formats(), SinkKinds: t.config.SinkKinds, Limited: t.config.AdHoc}
	return names.StageTable(t.ctx, r, func(p *plan.Plan) ([][]byte, error) {
		err := within(t.ctx, func() error {
			err := t.opened.alignKeys(t.ctx, q.Query, t.formats())
			for _, f := range samples {
				for _, record := range t.opened[f.topic.Name].sample() {
					f.parts[0].filling.Add(nil, record)
				}
				f.seal()
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		return t.run(p, samples)
	})
}

// run returns the first results of a plan. Its lookups find nothing, because a namespace may be a pipe.
func (t *inputTables) run(p *plan.Plan, topics fileTopics) (rows [][]byte, err error) {
	_, err = engine.RunLocal(t.ctx, engine.LocalConfig{
		Plan: p, Topics: topics, Values: held{}, Clock: t.config.Clock, Options: engine.Options{FixedEpochs: true},
		NowMs: cmp.Or(t.config.NowMs, new(t.config.Clock.Now().UnixMilli())),
		Output: engine.Output{Results: func(row []byte) error {
			if len(rows) < sqltable.SampleRows {
				rows = append(rows, slices.Clone(row))
			}
			return nil
		}},
	})
	for _, f := range topics {
		f.spilled.close()
	}
	return rows, err
}

// inputFor returns the input for the name of a table. One without a topic belongs to the first name that has no other.
func (c *Config) inputFor(name string) (Input, error) {
	var topics []string
	for _, input := range c.Inputs {
		topics = append(topics, input.Topic)
	}
	topic, _ := sqltable.Match(name, topics)
	i := slices.Index(topics, topic)
	if i < 0 {
		return Input{}, sqltable.Unknown(name, nil).WithHint("Give it an input, as in --input %s=FILE.", name)
	}
	if topic == "" {
		c.Inputs = slices.Clone(c.Inputs)
		c.Inputs[i].Topic = name
	}
	return c.Inputs[i], nil
}
