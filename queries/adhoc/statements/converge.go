package statements

import (
	"context"

	"leat/log/bus"
	"leat/queries/adhoc/internal/tablewrite"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/sql"
)

// Converge executes a CREATE or a DROP. If the object of a CREATE exists, it gets that definition, and a dependent that
// cannot follow is an error. Converge does not wait for rebuilds. The warnings of its result are the notices.
func (x *Executor) Converge(ctx context.Context, r Request, s sql.Statement) (result change.Redefined, err error) {
	var to noticeList
	err = x.doStatement(ctx, r, &Prepared{Statement: s}, &to, func(ctx context.Context, e *execution) error {
		e.converged = &result
		_, err := e.define(ctx, s.Command)
		return err
	})
	result.Warnings = []string(to)
	return result, err
}

// Over returns an executor for Converge that changes the definitions of another manager, which has other topics.
func (x *Executor) Over(m *manage.Manager, topics bus.TopicReader) *Executor {
	c := x.config
	c.Queries, c.Log = m, logOver{c.Log, topics}
	return New(c)
}

type logOver struct {
	tablewrite.Log
	topics bus.TopicReader
}

func (l logOver) Topic(name string) (bus.Topic, bool) { return l.topics.Topic(name) }

func (l logOver) Partition(topic string, p int32) (bus.Partition, error) {
	return l.topics.Partition(topic, p)
}
