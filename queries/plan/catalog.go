package plan

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/expr"
	"leat/queries/spec"
)

// catalog implements lower.Catalog for one lowering of a query. It describes each topic as a *Source without columns.
type catalog struct {
	Names
	*spec.Reporter
	ctx    context.Context
	parsed *Query
	zones  codecs.ZoneRules // gains the rules of the zones that expressions name

	topics    []*spec.Source // see spec.Query.Topics
	described map[int]*topicSource

	// withoutRowTypes ignores the types of the rows in the envelopes that the last stage reads. hasRowTypes reports that
	// some are known. See sinkBinder.formatFor.
	withoutRowTypes, hasRowTypes bool

	named map[string][]codecs.Path // see namedFields
}

// topicSource is a source that is being described.
type topicSource struct {
	Source
	spec   *spec.Source
	fields expr.Fields
}

// Describe implements lower.Catalog.
func (c *catalog) Describe(stage *spec.Query, source int, fields *expr.Fields) any {
	from := &stage.Sources[source]
	index := slices.IndexFunc(c.topics, func(t *spec.Source) bool {
		return t == from || t.Shared != "" && t.Shared == from.Shared
	})
	if s := c.described[index]; s != nil {
		*fields = s.fields
		return &s.Source
	}
	s := &topicSource{Source: sourceOf(from), spec: from, fields: *fields}
	if from.SQLName != "" {
		s.sqlTable = c.parsed.Statement.Tables.Named(from.SQLName)
	}
	s.index = index
	switch {
	case s.sqlTable != nil && s.sqlTable.IsServed():
	case from.Writer != nil:
		c.readQuery(s)
	case from.Described != nil:
		c.findTopic(s)
		c.readTable(s)
	default:
		c.findTopic(s)
		c.format(s)
		c.keyFormat(s)
		c.envelope(s, stage == c.parsed.Query && from.Shared == "" && !s.convertsColumns())
	}
	if s.convertsColumns() {
		s.typeColumns()
	}
	c.described[index], *fields = s, s.fields
	return &s.Source
}

// findTopic looks up the topic of a source.
func (c *catalog) findTopic(s *topicSource) {
	if s.Topic == "" {
		return // already reported by Parse
	}
	topic, ok := c.Topics.Topic(s.Topic)
	if !ok || topic.Internal {
		hint := ""
		if c.parsed.At.Member("with").Member(s.Topic) != nil {
			hint = fmt.Sprintf(`: the stage of that name is read with {"query": %q}`, s.Topic)
		}
		c.Add(s.spec.TopicNode(), fault.NotFound, spec.CodeUnknownTopic, "there is no topic %q%s", s.Topic, hint)
		return
	}
	s.topic = topic
	s.byTimestamp = topic.Mirrored && s.spec.EventTime == nil && !s.Static && !s.spec.Timeless
	if s.Start.Kind != spec.StartOffset {
		return
	}
	for _, m := range s.spec.At.Member("start").Member("offset").Children {
		partition, err := strconv.ParseInt(m.Name, 10, 32)
		if err == nil && int32(partition) >= topic.Partitions {
			c.AddName(m, fault.Invalid, spec.CodeInvalid, "topic %q has no partition %d: it has %d, from 0", topic.Name,
				partition, topic.Partitions)
		}
	}
}
