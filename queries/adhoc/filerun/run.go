// Package filerun runs a query over files instead of the topics of a node, with the same spec and
// the same engine.
package filerun

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/recordfile"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/checkpoint"
)

// Input is a file with the records of a topic, in any format that package recordfile reads. If reading
// it fails with context.Canceled, the input ends after its last complete record.
type Input struct {
	Topic  string // "" for the only topic that the query reads
	Name   string // name of the file, "" if it has none
	Open   func() (io.ReadCloser, error)
	Base64 bool   // lines are the base64 of records
	Path   string // see recordfile.Options
	// Files, if not nil, has the files of a folder or a pattern, which are read instead of Open.
	Files []recordfile.File
}

// Config has the inputs and settings of a run.
type Config struct {
	Spec   []byte
	Inputs []Input
	// Namespaces are the files with the contents of the namespaces for lookups.
	Namespaces []Namespace
	// Hints say how to read tables. They apply to all inputs.
	Hints recordfile.Hints
	// Partitions is how many partitions each topic has; 0 means 1. The records of a file are
	// distributed round-robin.
	Partitions int32
	// AppendMs is the append time of all records in epoch ms. 0 means that there is none;
	// "max_ahead" is then ignored.
	AppendMs int64
	// NowMs is the value of now(). If it is nil, that is AppendMs, or else the time of Clock at the start. In a query with
	// now(), it also takes the place of an AppendMs of 0.
	NowMs   *int64
	Clock   bus.Clock // affects how often output is delivered
	Options engine.Options
	Output  engine.Output
	// SinkKinds is required if the spec may have a sink. The sink is checked, but not written to.
	SinkKinds sink.Kinds
	// Planned, if not nil, is called before the first row.
	Planned func(*plan.Plan) error
	// AdHoc accepts a spec whose state would grow without bound on a node. Options.StateLimit bounds it here.
	AdHoc bool
}

// CodeInvalidInput is the code of an error about inputs that do not fit the query.
const CodeInvalidInput = "invalid_input"

// MaxPartitions bounds Config.Partitions.
const MaxPartitions = 256

// parse parses a query as far as possible. Its problems are reported when it is compiled.
func parse(draft spec.Draft) *plan.Query {
	if q, _ := (plan.Names{}).ParseDraft(draft); q != nil {
		return q
	}
	return &plan.Query{Query: &spec.Query{}}
}

// topicsOf returns the topics that a query reads, with duplicates if it joins a topic with itself.
func topicsOf(q *plan.Query) (names []string) {
	for _, s := range q.Topics() {
		if s.Topic != "" {
			names = append(names, s.Topic)
		}
	}
	return names
}

// unique returns the different names in their order.
func unique(names []string) (list []string) {
	for _, name := range names {
		if !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// Run runs a query over all of its inputs and closes every window. It keeps only some megabytes
// of the files in memory. With one partition the output is the same each time, byte for byte;
// with more partitions that holds for windowed queries.
//
// Output is called from the calling goroutine. The counts are those of the last epoch, also after
// an error. Errors are faults, and those of a spec have all problems in the detail "problems";
// errors of files and of Output are returned as they are.
func Run(ctx context.Context, c Config) (checkpoint.RowCounts, error) {
	var none checkpoint.RowCounts
	tables := &inputTables{ctx: ctx, config: &c, find: c.inputFor}
	defer tables.close()
	q, err := tables.parse()
	if err != nil {
		return none, err
	}
	c.setNow(q)
	inputs, err := c.inputs(topicsOf(q), tables.opened)
	if err != nil {
		return none, err
	}
	values, err := c.namespaces(unique(q.Namespaces))
	if err != nil {
		return none, err
	}
	sources, err := tables.sources(q, inputs)
	if err != nil {
		return none, err
	}
	names := plan.Names{
		Topics: sources, Formats: tables.formats(), SinkKinds: c.SinkKinds, Limited: c.AdHoc, Details: c.Output.Details,
		SQLTables: q.SQLPins(),
	}
	plan, _, problems := names.Compile(ctx, c.Spec)
	if len(problems) > 0 {
		return none, problems.Fault()
	}
	if err := sources.checkColumns(plan); err != nil {
		return none, err
	}
	if err := sources.checkChanges(ctx, q, plan); err != nil {
		return none, err
	}
	if c.Planned != nil {
		if err := c.Planned(plan); err != nil {
			return none, err
		}
	}
	if c.AppendMs == 0 { // "max_ahead" needs an append time
		for i := range plan.Sources {
			plan.Sources[i].MaxAhead = 0
		}
	}
	notes := sources.notes() // before the files are read further
	running, finish := sources.start(ctx)
	defer finish()
	warned, warnings := c.Output.Warned, spec.Warnings(nil)
	c.Output.Warned = func(more spec.Warnings) { warnings = append(warnings, more...) }
	counts, err := engine.RunLocal(running, engine.LocalConfig{
		Plan: plan, Topics: sources, Values: values, Clock: c.Clock, Options: c.Options, Output: c.Output,
		NowMs: c.NowMs,
	})
	if cause := context.Cause(running); cause != nil && ctx.Err() == nil {
		err = cause // a file that cannot be read
	}
	if err == nil { // the files have been read to their ends
		notes = sources.notes()
	}
	if warnings = append(notes, warnings...); len(warnings) > 0 && warned != nil {
		warned(warnings)
	}
	return counts, err
}

// openInput opens the file or files of a topic, and returns the function that closes them.
func (f *fileTopic) openInput(
	ctx context.Context, q *plan.Query, input *Input, hints recordfile.Hints, declared []sqltable.Member,
) (func(), error) {
	o := recordfile.Options{Name: input.Name, Path: input.Path, Hints: hints, Types: true}
	f.ambiguous.early, o.Ambiguous = map[string]error{}, f.ambiguous.report
	for _, source := range q.Topics() {
		o.Table = o.Table || source.Topic == input.Topic && source.Table != nil
	}
	o.MarkDeletions, f.isTable = o.Table, o.Table
	if tables := lineTables(q, input, declared); tables != nil {
		o.Lines, o.LineTables = true, func() []recordfile.LineTable { return tables }
	}
	if input.Files != nil {
		err := within(ctx, func() (err error) {
			f.in, err = openAllRecords(input.Files, kindOf(q, input), o)
			return err
		})
		return func() { f.in.file.Close() }, err
	}
	file, err := input.Open()
	if err != nil {
		return nil, err
	}
	closeFile := func() { _ = file.Close() } // it was only read
	if err := within(ctx, func() error { return f.open(file, kindOf(q, input), o) }); err != nil {
		closeFile()
		return nil, err
	}
	return closeFile, nil
}

// setNow sets NowMs and AppendMs for a query with now().
func (c *Config) setNow(q *plan.Query) {
	if !q.Timed() {
		return
	}
	if c.NowMs == nil {
		c.NowMs = new(cmp.Or(c.AppendMs, c.Clock.Now().UnixMilli()))
	}
	c.AppendMs = cmp.Or(c.AppendMs, *c.NowMs)
}

// lineTables returns the tables that read the records of an input as lines, or nil if the query reads them otherwise.
// They take any row, because a run has dead letters for those that it cannot read.
func lineTables(q *plan.Query, input *Input, declared []sqltable.Member) []recordfile.LineTable {
	if input.Base64 {
		return nil
	}
	members := declared
	for _, source := range q.Topics() {
		if declared == nil && source.Topic == input.Topic && source.Lines != nil {
			members = append(members, sqltable.MembersOfLines(source.Lines)...)
		}
	}
	tables := sqltable.LineTables(members)
	for i := range tables {
		tables[i].Skips = true
	}
	return tables
}

// kindOf returns how the records of an input are written: as bytes if the spec has a binary
// format for its topic.
func kindOf(q *plan.Query, input *Input) recordKind {
	if input.Base64 {
		return base64Lines
	}
	for _, source := range q.Topics() {
		binary := source.Format != "" && source.Format != codecs.FormatJSON ||
			source.Format == "" && strings.Contains(source.Schema, "{")
		if source.Topic == input.Topic && binary && source.Lines == nil {
			return bytesInLines
		}
	}
	return rows
}

// inputs returns the inputs by their topics. read has the topics of the query, which must be the same, except for those
// that a statement has named and does not need.
func (c *Config) inputs(read []string, named fileTopics) (map[string]Input, error) {
	if c.Partitions > MaxPartitions {
		return nil, fault.New(fault.Invalid, CodeInvalidInput, "there can be %d partitions, not %d", MaxPartitions,
			c.Partitions)
	}
	inputs := map[string]Input{}
	if read == nil {
		return inputs, nil // the problems of the spec explain more
	}
	for _, input := range c.Inputs {
		if input.Topic == "" {
			if n := len(unique(read)); n > 1 {
				return nil, fault.New(fault.Invalid, CodeInvalidInput,
					"the query reads %d topics: name the topic of each input", n)
			}
			input.Topic = read[0]
		}
		switch _, twice := inputs[input.Topic]; {
		case twice:
			return nil, fault.New(fault.Invalid, CodeInvalidInput, "topic %q has two inputs", input.Topic)
		case slices.Contains(read, input.Topic):
			inputs[input.Topic] = input
		case named[input.Topic] == nil:
			return nil, fault.New(fault.Invalid, CodeInvalidInput,
				"there is an input for topic %q, which the query does not read", input.Topic)
		}
	}
	for _, topic := range read {
		if _, ok := inputs[topic]; !ok {
			return nil, fault.New(fault.Invalid, CodeInvalidInput,
				"there is no input for topic %q, which the query reads", topic)
		}
	}
	return inputs, nil
}

// sources opens the inputs that are not open yet, and returns the topics of all of them.
func (t *inputTables) sources(q *plan.Query, inputs map[string]Input) (fileTopics, error) {
	sources, read := fileTopics{}, topicsOf(q)
	for _, topic := range unique(read) {
		f, err := t.open(q, inputs[topic], nil)
		if err != nil {
			return nil, err
		}
		f.topic.Partitions, f.topic.CreatedMs, sources[topic] = max(t.config.Partitions, 1), t.config.AppendMs, f
		f.divide(count(read, topic))
	}
	if err := sources.check(&t.config.Hints); err != nil {
		return nil, fault.New(fault.Invalid, CodeInvalidInput, "%w", err)
	}
	return sources, within(t.ctx, func() error { return sources.alignKeys(t.ctx, q.Query, t.formats()) })
}

// count returns how often a list has a name.
func count(names []string, name string) int {
	return len(slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other != name }))
}

// Problems returns the problems of a spec from an error of Run.
func Problems(err error) []spec.Problem {
	f := fault.As(err)
	if f == nil {
		return nil
	}
	problems, _ := f.Detail["problems"].([]spec.Problem)
	return problems
}
