package definitions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/sql"
	"leat/queries/stored/sqlcatalog"
)

// topicFile is the file of a topic. Its limits have the meanings of POST /broker/retention: 0 keeps records for ever,
// and without a limit the policy for all topics applies.
type topicFile struct {
	Name string `json:"name"`
	// A topic that exists keeps the next three if they are absent.
	Partitions int32       `json:"partitions"`
	KeyHash    string      `json:"key_hash"`
	Cleanup    bus.Cleanup `json:"cleanup"`

	TTLMs       *int64 `json:"ttl_ms,omitempty"`
	MaxBytes    *int64 `json:"max_bytes,omitempty"`
	DeletionsMs int64  `json:"deletions_ms,omitempty"`
	tierFields
	intakeFields
	Kafka  bus.NamedSettings            `json:"kafka,omitempty"`
	Queues map[string]bus.QueueSettings `json:"queues,omitempty"` // by group
}

// topicSpec is the object of a topicFile.
type topicSpec struct {
	*run
	topicFile
	table *statement // that has the topic's name; nil if there is none
}

func (s *site) topicText(name string) (string, error) {
	t, exists := s.topics.Topic(name)
	if !exists {
		return "", nil
	}
	own, err := s.topics.Settings(name)
	written := func(bound int64) *int64 {
		if bound == 0 {
			return nil
		}
		return new(max(bound, 0))
	}
	return textOf(topicFile{
		Name: name, Partitions: t.Partitions, KeyHash: t.KeyHash.String(),
		Cleanup: cmp.Or(own.Retention.Cleanup, bus.CleanupDelete), TTLMs: written(own.Retention.TTLMs),
		MaxBytes: written(own.Retention.MaxBytes), DeletionsMs: own.Retention.DeletionsMs, Kafka: own.Named,
		tierFields: tierFieldsOf(own.Tiering), intakeFields: intakeFieldsOf(own.Intake), Queues: own.Queues,
	}), err
}

func (in *reader) readTopic(f *File) error {
	var owned struct{ Source string }
	if json.Unmarshal(usertext.PlainJSON([]byte(f.Text)), &owned) == nil && owned.Source != "" {
		return in.readMirror(f)
	}
	t := &topicSpec{run: in.run, topicFile: topicFile{Name: baseName(f)}}
	if err := decodeFile(f, &t.topicFile); err != nil {
		return err
	}
	_, knownHash := bus.ParseKeyHash(t.KeyHash)
	cleanups := []bus.Cleanup{"", bus.CleanupDelete, bus.CleanupCompact, bus.CleanupBoth, bus.CleanupNone}
	switch most := in.config.MaxPartitions; {
	case !bus.ValidTopic(t.Name):
		return fmt.Errorf("%.140q is not a valid topic name", t.Name)
	case t.Partitions < 0 || t.Partitions > most:
		return fmt.Errorf(`"partitions" must be a number from 1 to %d`, most)
	case t.KeyHash != "" && !knownHash:
		return errors.New(`"key_hash" must be "xxhash", "murmur2" or "crc32"`)
	case !slices.Contains(cleanups, t.Cleanup):
		return errors.New(`"cleanup" must be "delete", "compact", "compact,delete" or "none"`)
	case min(*cmp.Or(t.TTLMs, new(int64)), *cmp.Or(t.MaxBytes, new(int64)), t.DeletionsMs) < 0:
		return errors.New("a limit cannot be negative; 0 keeps records for ever")
	}
	if err := t.checkTiering(); err != nil {
		return err
	}
	for group, s := range t.Queues {
		t.Queues[group] = s.Filled(t.Name, group)
		if !bus.ValidTopic(group) {
			return fmt.Errorf(`"queues": %.140q is not a valid group name`, group)
		}
		if dead := t.Queues[group].DeadTopic; in.Scope.has(Topic, t.Name) && !in.Scope.has(Topic, dead) {
			return fmt.Errorf(`"queues": the dead topic %.140q does not begin with %q`, dead, in.Prefix)
		}
	}
	in.add(&step{kind: Topic, name: t.Name, file: f, text: f.Text, object: t})
	return nil
}

// checkPartitions connects the tables with the files of their topics, which decide the number of partitions.
func (in *reader) checkPartitions() {
	topics := map[string]*topicSpec{}
	for _, s := range in.steps {
		if t, is := s.object.(*topicSpec); is {
			topics[s.name] = t
		}
	}
	for _, s := range in.steps {
		table, is := s.object.(*statement)
		if !is || topics[table.topic] == nil {
			continue
		}
		t := topics[table.topic]
		if table.name == t.Name {
			t.table = table
		}
		if t.Partitions == 0 {
			t.Partitions = table.partitions
		} else if table.partitions > t.Partitions {
			in.problems = append(in.problems, problemOf(s, fmt.Errorf("the table has %d partitions, but the file of topic %q "+
				"has %d: change both", table.partitions, t.Name, t.Partitions)))
		}
		table.partitions = 0
	}
}

func (t *topicSpec) show(_ context.Context, at *site) (text string, err error) {
	text, err = at.topicText(t.Name)
	return text, err
}

// settings returns those of the file. cleanup and tiering apply where it names none.
func (t *topicSpec) settings(cleanup bus.Cleanup, tiering bus.Tiering) bus.TopicSettings {
	if t.Cleanup != "" && t.Cleanup != cmp.Or(cleanup, bus.CleanupDelete) {
		cleanup = t.Cleanup
	}
	own := bus.TopicSettings{Named: t.Kafka, Tiering: tiering, Intake: t.intake(), Retention: bus.Retention{
		TTLMs: storedBound(t.TTLMs), MaxBytes: storedBound(t.MaxBytes), Cleanup: cleanup, DeletionsMs: t.DeletionsMs,
	}}
	t.setTiering(&own)
	own.Queues = t.Queues
	return own
}

func (t *topicSpec) apply(ctx context.Context, at *site) (result change.Redefined, _ error) {
	if err := bus.CheckQueues(at.topics, t.Name, t.Queues); err != nil {
		return result, fmt.Errorf(`"queues": %w`, err)
	}
	warnings, err := t.config.CheckKafka(t.settings("", bus.Tiering{}))
	result.Warnings = warnings
	if err != nil {
		return result, fmt.Errorf(`"kafka": %w`, err)
	}
	if in := t.intake(); in != (bus.Intake{}) {
		if err := t.config.CheckIntake(ctx, t.Name, in, at.subjects); err != nil {
			return result, err
		}
	}
	present, exists := at.topics.Topic(t.Name)
	switch {
	case !exists:
		return result, t.create(ctx, at)
	case present.Mirrored:
		return result, fmt.Errorf(`topic %q belongs to a source, so its file can have only "kafka", with "source": %q`,
			t.Name, present.Source())
	case present.Source() != "" || present.Internal:
		return result, fmt.Errorf("topic %q belongs to a source, so a file cannot define it", t.Name)
	case t.KeyHash != "" && t.KeyHash != present.KeyHash.String():
		return result, fmt.Errorf("topic %q has the key hash %s, which cannot be changed", t.Name, present.KeyHash)
	case t.Partitions != 0 && t.Partitions < present.Partitions:
		return result, fmt.Errorf("topic %q has %d partitions, and their number cannot be reduced", t.Name, present.Partitions)
	}
	general, err := at.topics.Settings("*")
	if err != nil {
		return result, err
	}
	err = at.topics.ChangeSettings(ctx, t.Name, bus.AnyPartition, func(own *bus.TopicSettings) error {
		next := t.settings(own.Retention.Cleanup, own.Tiering)
		if next.Retention.Cleanup.Compacts() && !own.Retention.Cleanup.Compacts() {
			if err := t.config.Topics.CheckCompaction(ctx, t.Name); err != nil { // the trial would not notice
				return err
			}
		}
		accepted, err := loss.Check(ctx, loss.Damage{
			Action: fmt.Sprintf("changing topic %q", t.Name),
			Losses: lossesBy(t.Name, own.Retention, next.Retention, general.Retention),
		})
		if err == nil {
			*own, result.Warnings = next, slices.Concat(warnings, accepted)
		}
		return err
	})
	if err == nil && t.Partitions > present.Partitions {
		result.Warnings = append(result.Warnings, growthWarning(t.Name))
		err = at.growTopic(ctx, t.Name, t.Partitions)
	}
	return result, err
}

// growTopic adds partitions to a topic, unless that would break what uses it.
func (s *site) growTopic(ctx context.Context, topic string, partitions int32) error {
	err := s.queries.Changes.CheckTopicGrowth(ctx, topic)
	if err == nil {
		_, err = s.topics.GrowTopic(ctx, topic, partitions)
	}
	return err
}

func (t *topicSpec) create(ctx context.Context, at *site) error {
	var cleanup bus.Cleanup
	if t.table != nil {
		c := t.table.Command.(*sql.CreateTable)
		cleanup = sqlcatalog.CleanupFor(c.Key != nil, c.Options.Members["event_time"] != nil)
	}
	hash, _ := bus.ParseKeyHash(cmp.Or(t.KeyHash, bus.Murmur2.String()))
	settings := t.settings(cleanup, bus.Tiering{})
	created, err := at.topics.CreateTopicWith(ctx, t.Name, cmp.Or(t.Partitions, 1), hash, settings)
	at.madeTopics[t.Name] = created.ID
	return err
}

// checkCapacity refuses a plan whose topics, tables, sinks and sources together need more partitions than are left.
func (t *trial) checkCapacity(ctx context.Context) error {
	more := t.newSourceTopics
	for _, planned := range t.site.topics.ListTopics() {
		present, _ := t.config.Topics.Topic(planned.Name)
		more += int(max(planned.Partitions-present.Partitions, 0))
	}
	if more == 0 {
		return nil
	}
	err := t.config.Topics.CheckPartitions(ctx, more)
	if fault.KindOf(err) == fault.Exhausted && t.DryRun { // a real run answers as the creation of a topic does
		return refusal([]Problem{{Message: err.Error(), Hint: "Use fewer partitions, or delete topics first."}})
	}
	return err
}

func growthWarning(topic string) string {
	return fmt.Sprintf("topic %q gets more partitions, so new records of a key may go to a different partition than "+
		"its earlier records", topic)
}

// lossesBy says how the next policy of a topic deletes records that the present one keeps, or returns nil.
func lossesBy(topic string, present, next, general bus.Retention) []string {
	limits := func(r bus.Retention) (ttlMs, maxBytes int64) {
		limit := func(bound int64) int64 {
			if bound <= 0 || !r.Cleanup.Deletes() {
				return math.MaxInt64
			}
			return bound
		}
		return limit(cmp.Or(r.TTLMs, general.TTLMs)), limit(cmp.Or(r.MaxBytes, general.MaxBytes))
	}
	ttlMs, maxBytes := limits(present)
	nextTTLMs, nextMaxBytes := limits(next)
	var how string
	switch {
	case next.Cleanup.Compacts() && !present.Cleanup.Compacts():
		how = "be compacted"
	case nextTTLMs < ttlMs:
		how = "keep them for a shorter time"
	case nextMaxBytes < maxBytes:
		how = "keep fewer bytes"
	default:
		return nil
	}
	return []string{fmt.Sprintf("topic %q would lose records, because it would %s", topic, how)}
}
