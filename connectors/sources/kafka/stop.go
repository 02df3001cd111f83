package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"leat/codecs/recordbatch"
	"leat/internal/howto"
	"leat/log/bus"
	"leat/queries/source"
)

// stop says why a topic is no longer copied.
type stop struct {
	Reason string `json:"-"` // stored as source.TableEntry.Stopped
	// Gap is nil if the topic or the cluster has been replaced.
	Gap *gap `json:"gap,omitempty"`
	// RecordBytes is the size of a record that was over the limit, or 0.
	RecordBytes int `json:"record_bytes,omitempty"`
	// Tombstones means that Kafka may have removed tombstones before they were read.
	Tombstones bool `json:"tombstones,omitempty"`
}

// gap says at which offset a partition can continue.
type gap struct {
	Partition int32 `json:"partition"`
	Next      int64 `json:"next"`
}

func stopAt(partition int32, next int64, format string, args ...any) *stop {
	return &stop{Reason: fmt.Sprintf(format, args...), Gap: &gap{partition, next}}
}

func (m *mirror) stopWarning() string {
	resume := howto.ResumeSource.For(m.id.source)
	if m.Stop.RecordBytes > 0 {
		return fmt.Sprintf("topic %s has stopped: %s. Raise that limit on all nodes and use %s, or skip the record with %s",
			m.remote, m.Stop.Reason, resume, howto.AllowLoss)
	}
	if m.Stop.Tombstones {
		return fmt.Sprintf("topic %s has stopped: %s. To copy it again, remove it from the source, add it, and restart "+
			"its queries with %s and %s. To continue with keys that may have been deleted, use %s with %[4]s", m.remote,
			m.Stop.Reason, howto.RestartQuery.For(howto.Placeholder), howto.AllowLoss, resume)
	}
	if strings.HasPrefix(m.Stop.Reason, clusterChanged) {
		return fmt.Sprintf("topic %s has stopped: %s. Correct --kafka on all nodes and use %s, or append the whole topic "+
			"of the other cluster to the copy with %s", m.remote, m.Stop.Reason, resume, howto.AllowLoss)
	}
	return fmt.Sprintf("topic %s has stopped: %s. To continue at the next available record, use %s with %s", m.remote,
		m.Stop.Reason, resume, howto.AllowLoss)
}

// findLosses returns a stop for each position that Kafka's log no longer has.
func (c *client) findLosses(
	ctx context.Context, now *metadata, at map[remotePartition]position,
) (map[remotePartition]*stop, error) {
	of := slices.Collect(maps.Keys(at))
	firsts, err := c.listOffsets(ctx, now, of, earliest, readUncommitted)
	if err != nil {
		return nil, err
	}
	// A new leader refuses this request until its high watermark has caught up with that of the last one.
	ends, err := c.listOffsets(ctx, now, of, latest, readUncommitted)
	if err != nil {
		return nil, err
	}
	epochEnds, err := c.epochEnds(ctx, now, at)
	losses := map[remotePartition]*stop{}
	for _, p := range of {
		offset, common := at[p].Offset, ends[p]
		if end, asked := epochEnds[p]; asked && end >= 0 {
			common = end
		}
		switch {
		case offset < firsts[p]:
			losses[p] = stopAt(p.index, firsts[p], "offsets %d to %d of partition %d have expired in Kafka before they "+
				"were read", offset, firsts[p]-1, p.index)
		case offset > common:
			losses[p] = stopAt(p.index, max(common, firsts[p]), "the log of partition %d has been truncated in Kafka to "+
				"offset %d, after it was read up to offset %d", p.index, common, offset)
		}
	}
	return losses, err
}

// changeOrigins stores a change of some topics, which restarts the tasks of their source. It skips those that have been
// removed or resumed since. change reports whether it has changed its argument.
func (d *driver) changeOrigins(ctx context.Context, of []*mirror, change func(*mirror) bool) error {
	ctx, cancel := context.WithTimeout(ctx, source.StepTime)
	defer cancel()
	_, err := d.host.Catalogue.Alter(ctx, of[0].id.source, func(e *source.Entry) (changed bool, _ error) {
		if e.Token != of[0].id.token {
			return false, nil
		}
		present := mirrorsOf(e)
		for _, m := range of {
			if i := m.id.indexIn(e); i >= 0 && change(present[i]) {
				e.Tables[i], changed = present[i].tableEntry(), true
			}
		}
		return changed, nil
	})
	return err
}

// stopTopics stops topics in all shards. If there are any, it returns an error, because the caller's entry is outdated.
func (d *driver) stopTopics(ctx context.Context, among []*mirror, cause func(*mirror) *stop) error {
	stopping := slices.DeleteFunc(slices.Clone(among), func(m *mirror) bool { return cause(m) == nil })
	if len(stopping) == 0 {
		return nil
	}
	err := d.changeOrigins(ctx, stopping, func(m *mirror) bool {
		if m.Stop != nil {
			return false
		}
		m.Stop = cause(m)
		d.host.Node.Logger.Warn("sources: a topic stops", "source", m.id.source, "topic", m.remote, "reason", m.Stop.Reason)
		return true
	})
	return cmp.Or(err, source.ChangedError(stopping[0].id.source))
}

// Resume continues the stopped topics whose cause is gone, and with allowLoss the others too.
func (d *driver) Resume(
	ctx context.Context, e *source.Entry, allowLoss bool,
) (changed bool, warnings []string, _ error) {
	for i, m := range mirrorsOf(e) {
		if m.Stop == nil {
			continue
		}
		e.Requests++
		m.id.generation = e.Requests
		lost, err := d.reposition(ctx, e, m)
		switch {
		case err != nil:
			warnings = append(warnings, fmt.Sprintf("topic %s stays stopped: %v", m.remote, err))
			continue
		case lost && !allowLoss:
			warnings = append(warnings, m.stopWarning())
			continue
		case lost:
			warnings = append(warnings, fmt.Sprintf("topic %s continues at the next available record, although %s",
				m.remote, m.Stop.Reason))
		}
		m.Stop = nil
		e.Tables[i], changed = m.tableEntry(), true
	}
	return changed, warnings, nil
}

// reposition gives the partitions of a stopped topic new starts where they cannot continue, and reports whether there
// were any.
func (d *driver) reposition(ctx context.Context, e *source.Entry, m *mirror) (lost bool, _ error) {
	kafka, err := d.sharedClient(e.Spec.Connection)
	if err != nil {
		return false, err
	}
	if err := d.host.Topics.Barrier(ctx, bus.MetaShard, m.local); err != nil {
		return false, err
	}
	var next offsets
	err = kafka.persist(ctx, []*mirror{m}, func(now *metadata) (err error) {
		if m.replacement(now) == "" {
			if next, err = d.skipLosses(ctx, kafka, now, m); err != nil || len(next) == 0 {
				return err
			}
			return m.acceptHoles(ctx, kafka, now)
		}
		if err := m.acceptHoles(ctx, kafka, now); err != nil {
			return err
		}
		if next, err = kafka.listOffsets(ctx, now, now.partitionsOf(m.remote), earliest, readUncommitted); err != nil {
			return err
		}
		m.identify(now)
		topic, _ := d.host.Topics.Topic(m.local)
		for index := m.Partitions; index < topic.Partitions; index++ {
			next[remotePartition{m.remote, index}] = 0
		}
		return nil
	})
	for p, offset := range next {
		m.Starts = append(m.Starts, make([]start, max(0, int(p.index)+1-len(m.Starts)))...)
		m.Starts[p.index] = start{offset, m.id.generation}
	}
	return len(next) > 0, err
}

// skipLosses returns the next available offsets of the partitions that cannot continue at their positions.
func (d *driver) skipLosses(ctx context.Context, kafka *client, now *metadata, m *mirror) (next offsets, err error) {
	next, at := offsets{}, map[remotePartition]position{}
	for _, p := range now.partitionsOf(m.remote) {
		if at[p], err = loadPosition(d.host, m, p.index); err != nil {
			return nil, err
		}
	}
	fitsNow := m.Stop.RecordBytes > 0 && m.Stop.RecordBytes <= d.host.MaxRecordBytes
	if gap := m.Stop.Gap; gap != nil && !fitsNow {
		p := remotePartition{m.remote, gap.Partition}
		next[p], at[p] = gap.Next, position{Position: recordbatch.Position{Offset: gap.Next, Epoch: noEpoch}}
	}
	losses, err := kafka.findLosses(ctx, now, at)
	for p, loss := range losses {
		next[p] = loss.Gap.Next
	}
	return next, err
}
