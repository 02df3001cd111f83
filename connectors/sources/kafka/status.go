package kafka

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"leat/log/bus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// measurement is the source.Measured.Detail of a source.
type measurement struct {
	MeasuredMs int64                       `json:"measured_ms"`
	Topics     map[uint64]topicMeasurement `json:"topics"` // by mirrorID.generation
}

type topicMeasurement struct {
	Lag          *int64           `json:"lag,omitempty"`
	Waiting      string           `json:"waiting,omitempty"`
	WaitsFor     source.WaitCause `json:"waits_for,omitempty"`
	Zeroed       int64            `json:"zeroed,omitempty"`
	Untranslated bool             `json:"untranslated,omitempty"`
}

func (d *driver) Measure(ctx context.Context, e *source.Entry, _ uint64) (source.Measured, error) {
	kafka, err := d.sharedClient(e.Spec.Connection)
	if err != nil {
		return source.Measured{}, err
	}
	mirrors := mirrorsOf(e)
	now, err := kafka.metadataOf(ctx, mirrors)
	if err != nil {
		return source.Measured{}, err
	}
	// A topic with a partition that does not answer has no lag, and the partition's copier says why.
	ends, _ := kafka.listOffsets(ctx, now, now.partitionsOf(remoteNames(mirrors)...), latest, readCommitted)
	result := measurement{MeasuredMs: d.host.Node.Clock.Now().UnixMilli(), Topics: map[uint64]topicMeasurement{}}
	reports := newShardReports(d.host, e)
	for _, m := range mirrors {
		w := reports.waiting(m)
		t := topicMeasurement{Waiting: w.reason, WaitsFor: w.cause}
		lag, known := int64(0), now.partitions(m.remote) > 0 && m.replacement(now) == ""
		for _, p := range now.partitionsOf(m.remote) {
			at, err := loadPosition(d.host, m, p.index)
			end, answered := ends[p]
			known = known && answered && err == nil
			lag += max(0, end-at.Offset)
			t.Zeroed += at.Zeroed
			t.Untranslated = t.Untranslated || at.Untranslated
		}
		if known {
			t.Lag = &lag
		}
		result.Topics[m.id.generation] = t
	}
	return source.Measured{Detail: bus.EncodeDoc(result)}, nil
}

// shardReports reads the report of each shard at most once.
type shardReports struct {
	host  *source.Host
	entry *source.Entry
	known map[uint64]shardReport
}

func newShardReports(h *source.Host, e *source.Entry) shardReports {
	return shardReports{h, e, map[uint64]shardReport{}}
}

// waiting says why a partition of a topic is not being copied.
func (s shardReports) waiting(m *mirror) wait {
	topic, _ := s.host.Topics.Topic(m.local)
	for index := range topic.Partitions {
		switch at, ok := s.host.Topics.Locate(m.local, index); {
		case at.Offline:
			return wait{source.WaitsForShard, fmt.Sprintf("partition %d is in shard %d, which has no leader", index, at.Shard)}
		case ok:
			if r := s.of(at.Shard); r.Error != "" {
				return wait{source.WaitsForShard, r.Error}
			} else if r.Waiting[m.remote] != "" {
				return wait{r.Causes[m.remote], r.Waiting[m.remote]}
			}
		}
	}
	return wait{}
}

func (s shardReports) of(shard uint64) shardReport {
	r, ok := s.known[shard]
	if ok {
		return r
	}
	r, _, err := bus.LoadDoc[shardReport](s.host.Docs, shard, fenceKey(s.entry))
	if err != nil {
		r.Error = fmt.Sprintf("shard %d cannot be read: %v", shard, err)
	} else if r.Revision != s.entry.Revision {
		r = shardReport{}
	}
	s.known[shard] = r
	return r
}

func (d *driver) Describe(e *source.Entry, seen source.Observed, s *source.Status) {
	var last measurement
	_ = json.Unmarshal(seen.Detail, &last) // there is none at first
	s.MeasuredMs = last.MeasuredMs
	if seen.MeasureError != "" && s.Error == "" {
		s.Warn("the lag cannot be measured: %s", seen.MeasureError)
	}
	connection, err := d.connections.Get(e.Spec.Connection)
	hasRegistry := err == nil && connection.Registry() != nil
	for _, m := range mirrorsOf(e) {
		measured := last.Topics[m.id.generation]
		records, tiered := d.countRecords(m.local)
		t := source.TableStatus{
			Name: m.remote, Topic: m.local, State: store.Following, Lag: measured.Lag, Records: records,
			Key: []string{}, Columns: []store.Column{}, OwnsSubjects: m.translates,
		}
		switch {
		case m.Stop != nil:
			t.State, t.Reason = store.Stopped, m.Stop.Reason
			s.Warn("%s", m.stopWarning())
		case e.Paused:
		case s.Error != "":
			t.State, t.Reason, t.WaitsFor = store.Waiting, s.Error, source.WaitsForKafka
		case measured.Waiting != "":
			t.State, t.Reason, t.WaitsFor = store.Waiting, measured.Waiting, cmp.Or(measured.WaitsFor, source.WaitsForOther)
			s.Warn("topic %s waits: %s", m.remote, t.Reason)
		}
		if measured.Zeroed > 0 && t.Reason == "" {
			t.Reason = fmt.Sprintf("records stored with the ID 0, because their schema is unusable: %d", measured.Zeroed)
		}
		if tiered && m.shouldCompact() {
			s.Warn("topic %s is compacted in Kafka, but its copy is not, because it has records in the object store: "+
				"to compact it, remove the topic from the source and add it again", m.remote)
		}
		if hasRegistry && m.spec.usesRegistry() && !m.translates {
			s.Warn(`topic %s was added without a registry, so its schema IDs are not translated: remove it from the source `+
				`and add it again, or give it "registry": false`, m.remote)
		} else if measured.Untranslated && m.spec.usesRegistry() {
			s.Warn(`topic %s has values with schema IDs, which queries cannot decode or take for other schemas, because %v. `+
				`Then remove the topic from the source and add it again. If the values have no such IDs, give it `+
				`"registry": false`, m.remote, errNoRegistry(e.Spec.Connection))
		}
		s.Tables = append(s.Tables, t)
	}
	if e.Paused {
		s.Warn("%s", pausedWarning(e))
	}
}

// countRecords returns the number of records that were ever written to a topic, or 0 if a partition cannot be read.
// tiered says whether some of them are in the object store.
func (d *driver) countRecords(name string) (records int64, tiered bool) {
	topic, _ := d.host.Topics.Topic(name)
	for index := range topic.Partitions {
		if at, _ := d.host.Topics.Locate(name, index); at.Offline && !at.Local {
			return 0, false
		}
		p, err := d.host.Topics.Partition(name, index)
		if err != nil {
			return 0, false
		}
		records, tiered = records+int64(p.Next), tiered || p.TieredBytes > 0
	}
	return records, tiered
}
