package kafka

import (
	"cmp"
	"context"
	"fmt"

	"leat/connectors/kafkaconn"
	"leat/log"
	"leat/queries/sink/remote"
)

// names say where a sink keeps its position in Kafka. The progress has those under which the position was last written.
// They differ from those of the connection after its options have changed.
type names struct{ positionsTopic, idPrefix string }

func namesOf(c *kafkaconn.Connection) names {
	return names{c.Names().PositionsTopic, c.Names().TransactionalIDPrefix}
}

func storedNames(p *remote.Progress) names {
	return names{
		cmp.Or(p.PositionsTopic, kafkaconn.DefaultPositionsTopic), cmp.Or(p.TransactionalIDPrefix, kafkaconn.DefaultPrefix),
	}
}

// transactionalID begins with the prefix and the name of the query, so that an ACL can name either as a prefix.
func (n names) transactionalID(query, run string) string { return n.idPrefix + query + "-" + run }

// adoptNames changes to the names of the connection. It first fences the writers with the earlier names, and stores
// their last position as the progress. So no row is lost or repeated, even if nodes disagree about the names.
func (w *writer) adoptNames(ctx context.Context) error {
	from, to := storedNames(&w.Saved), namesOf(w.connection)
	if from == to && w.Saved.PositionsTopic != "" {
		return nil
	}
	// A progress without names has its position under the default names, unless an edit has begun it.
	hasPosition := w.positionsFrom != unwritten && (w.Saved.PositionsTopic != "" || w.Saved.Edit == 0)
	if from != to && hasPosition && isTransactional(&w.Sink) {
		if err := w.readEarlierPosition(ctx); err != nil {
			return fmt.Errorf("the names in --kafka have changed, and the sink first has to read its position with "+
				`positions_topic=%s and transactional_id_prefix=%s. If that is no longer possible, edit "delivery" to %q `+
				"and back, which may repeat rows: %w", from.positionsTopic, from.idPrefix, atLeastOnce, err)
		}
	}
	progress := w.Saved
	progress.PositionsTopic, progress.TransactionalIDPrefix = to.positionsTopic, to.idPrefix
	if from != to {
		progress.PositionsFrom, w.positionsFrom = unwritten, unwritten
	}
	return w.Store(ctx, progress, log.Block{})
}

// readEarlierPosition creates no topic, because an empty one would hide that the position is lost.
func (w *writer) readEarlierPosition(ctx context.Context) (err error) {
	defer w.Close()
	if w.producer, err = producerOf(ctx, w.connection, &w.Sink, &w.Writer); err != nil {
		return waits(err)
	}
	describing, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if _, err := w.producer.describe(describing, w.producer.positions); err != nil {
		return waits(err)
	}
	return w.takeOver(ctx)
}
