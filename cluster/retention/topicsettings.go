package retention

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"leat/cluster/internal/raftfault"
	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// namedSuffix ends the key of a topic's Kafka-style settings (bus.NamedSettings). For example, "retention/7/named"
// accompanies the retention policy "retention/7". Every change to these settings also rewrites the policy, so the
// policy's version covers both documents.
const namedSuffix = "/named"

// intakeSuffix is like namedSuffix, for bus.Intake.
const intakeSuffix = "/intake"

// ChangeSettings updates the settings of a topic by calling change, which may modify the current settings in place. If
// a concurrent update intervenes, change is called again with the newer settings. If change returns an error, nothing
// is stored.
//
// For a single partition, or for the topic "*" (all topics), only the retention limits and Tiering have an effect.
func (s *Storage) ChangeSettings(
	ctx context.Context, topic string, partition int32, change func(*bus.TopicSettings) error,
) error {
	for {
		t, err := s.topicToChange(ctx, topic, partition)
		if err != nil {
			return err
		}
		err = s.tryChange(ctx, t, retentionKey(t, partition), keepingMirrorRetention(t, change))
		if !bus.IsFenced(err) {
			return err
		}
	}
}

// topicToChange returns the topic whose settings are to be changed, or nil for "*" (all topics). It first brings this
// node's copy of the metadata up to date.
func (s *Storage) topicToChange(ctx context.Context, topic string, partition int32) (*state.Topic, error) {
	if topic == "*" {
		return nil, s.shards.Confirm(ctx, bus.MetaShard)
	}
	t, err := s.shards.LatestTopic(ctx, topic)
	if err == nil && partition != bus.AnyPartition && (partition < 0 || int(partition) >= len(t.Shards)) {
		return nil, raftfault.UnknownPartition(topic, partition, int32(len(t.Shards)))
	}
	return t, err
}

// tryChange makes one attempt to change the settings stored under key. If they were changed concurrently, it returns a
// Conflict error with the code "fenced".
func (s *Storage) tryChange(
	ctx context.Context, t *state.Topic, key string, change func(*bus.TopicSettings) error,
) error {
	old, version, err := s.readSettings(key)
	if err != nil {
		return err
	}
	changed := old
	changed.Named = make(bus.NamedSettings)
	maps.Copy(changed.Named, old.Named)
	changed.Queues = maps.Clone(old.Queues)
	if err := change(&changed); err != nil {
		return err
	}
	affectsCalls := !maps.Equal(changed.Named, old.Named) || !changed.Intake.Equal(old.Intake) ||
		!maps.EqualFunc(changed.Queues, old.Queues, bus.QueueSettings.Equal)
	if changed.Retention == old.Retention && changed.Tiering == old.Tiering && !affectsCalls {
		return nil
	}
	if err := s.CheckVersion(ctx, changed); err != nil {
		return err
	}
	if t != nil && (t.Owned || t.Mirrored) && !changed.Intake.Equal(old.Intake) {
		return bus.OwnedError(t.Name, bus.NoIntake)
	}
	if t != nil && t.Owned && changed.Retention.Cleanup != old.Retention.Cleanup {
		return bus.OwnedError(t.Name, bus.AlwaysCompacted)
	}
	was, is := old.Retention.Cleanup.Compacts(), changed.Retention.Cleanup.Compacts()
	if t != nil && is && !was {
		if err := s.CheckCompaction(ctx, t.Name); err != nil {
			return err
		}
	}
	removed := s.removedQueues(key, changed.Queues)
	if version, err = writeSettings(ctx, s.config.Documents, key, changed, version, removed...); err != nil {
		return err
	}
	// Wait for the change to reach all nodes, because each applies these settings to the calls of its clients.
	if affectsCalls {
		s.config.Router.AwaitMetadata(ctx)
	}
	switch {
	case t != nil && is && !was:
		// beginCompaction has to see the latest state of any earlier compaction.
		if err := s.confirmShardsOf(ctx, t); err != nil {
			return err
		}
		err := s.beginCompaction(ctx, t, 0)
		if fault.CodeOf(err) == bus.CodeTiered {
			return cmp.Or(s.withdrawCompaction(ctx, t, old, version), err)
		}
		return err
	case t != nil && was && !is:
		return s.endCompaction(ctx, t)
	}
	return nil
}

// writeSettings replaces the settings under key if they still have a version. It returns their new version, which is 0
// for the default settings. removed has further documents to delete.
func writeSettings(
	ctx context.Context, to Transactor, key string, settings bus.TopicSettings, version uint64, removed ...string,
) (uint64, error) {
	// The change is allowed on a full disk, because shortening the retention is how space is freed.
	txn := bus.Txn{Shard: bus.MetaShard, Fence: &bus.Fence{Key: key, Version: version}, Frees: true}
	docs := settingsDocs(settings)
	txn.Deletes = append([]string{key, key + namedSuffix, key + intakeSuffix}, removed...)
	for _, d := range docs {
		txn.Puts = append(txn.Puts, bus.Doc{Key: key + d.Key, Value: d.Value})
		txn.Deletes = slices.DeleteFunc(txn.Deletes, func(deleted string) bool { return deleted == key+d.Key })
	}
	done, err := to.Transact(ctx, txn)
	if err != nil {
		return 0, fmt.Errorf("change %s: %w", key, err)
	}
	if len(docs) == 0 {
		return 0, nil
	}
	return done.Versions[0], nil
}

// settingsDocs encodes a topic's settings as documents. It returns none for default settings. Otherwise it returns the
// retention policy, followed by Named, Intake and Queues unless they are empty. The returned keys are suffixes, which
// the caller appends to the key of the policy.
func settingsDocs(settings bus.TopicSettings) []proposal.Put {
	// Numbers and strings can always be encoded.
	policy, _ := json.Marshal(policyDocument{settings.Retention, settings.Tiering})
	docs := []proposal.Put{{Value: policy}}
	if len(settings.Named) > 0 {
		named, _ := json.Marshal(settings.Named)
		docs = append(docs, proposal.Put{Key: namedSuffix, Value: named})
	}
	if settings.Intake != (bus.Intake{}) {
		intake, _ := json.Marshal(settings.Intake)
		docs = append(docs, proposal.Put{Key: intakeSuffix, Value: intake})
	}
	docs = append(docs, queueDocs(settings.Queues)...)
	if len(docs) == 1 && settings.Retention == (bus.Retention{}) && settings.Tiering == (bus.Tiering{}) {
		return nil
	}
	return docs
}

// Settings returns the settings that were set on a topic itself, without those inherited from the policy for all
// topics. For "*", it returns that policy.
func (s *Storage) Settings(topic string) (bus.TopicSettings, error) {
	t := s.shards.Topic(topic)
	if t == nil && topic != "*" {
		return bus.TopicSettings{}, raftfault.UnknownTopic(topic)
	}
	settings, _, err := s.readSettings(retentionKey(t, bus.AnyPartition))
	return settings, err
}

// NamedSettings returns a topic's settings other than its retention policy. Unlike Settings, it is fast enough to be
// called for every request.
func (s *Storage) NamedSettings(topic string) (bus.NamedSettings, error) {
	t := s.shards.Topic(topic)
	if t == nil {
		return nil, raftfault.UnknownTopic(topic)
	}
	named, _, err := readSettingsDoc[bus.NamedSettings](s, retentionPrefix+strconv.FormatUint(t.ID, 10)+namedSuffix)
	return named, err
}

// Intake returns a part of Settings. It is fast enough to be called for every request.
func (s *Storage) Intake(topic string) (bus.Intake, error) {
	t := s.shards.Topic(topic)
	if t == nil {
		return bus.Intake{}, raftfault.UnknownTopic(topic)
	}
	intake, _, err := readSettingsDoc[bus.Intake](s, retentionPrefix+strconv.FormatUint(t.ID, 10)+intakeSuffix)
	return intake, err
}

// readSettings returns the topic settings stored under key, and their version. The settings span several documents, so
// it retries if they change between the reads.
func (s *Storage) readSettings(key string) (settings bus.TopicSettings, version uint64, err error) {
	for {
		var policy policyDocument
		if policy, version, err = readSettingsDoc[policyDocument](s, key); err != nil {
			return settings, 0, err
		}
		settings.Retention, settings.Tiering = policy.Retention, policy.Tiering
		if settings.Named, _, err = readSettingsDoc[bus.NamedSettings](s, key+namedSuffix); err != nil {
			return settings, 0, err
		}
		if settings.Intake, _, err = readSettingsDoc[bus.Intake](s, key+intakeSuffix); err != nil {
			return settings, 0, err
		}
		if settings.Queues, err = s.readQueues(key); err != nil {
			return settings, 0, err
		}
		if now, _ := s.shards.Meta().Store.Doc(key); now.Version == version {
			return settings, version, nil
		}
	}
}

// readSettingsDoc decodes a document of the metadata shard. If there is none, it returns zero values.
func readSettingsDoc[T any](s *Storage, key string) (value T, version uint64, err error) {
	d, ok := s.shards.Meta().Store.Doc(key)
	if !ok {
		return value, 0, nil
	}
	// The variable decoded escapes to the heap. Declaring it here spares the early return an allocation.
	var decoded T
	if err := json.Unmarshal(d.Value, &decoded); err != nil {
		return value, 0, fault.New(fault.Corrupt, "corrupt", "stored metadata %q: %w", d.Key, err)
	}
	return decoded, d.Version, nil
}

// keepingMirrorRetention wraps a callback that changes a topic's settings. The wrapper returns an error if the callback
// changes the retention of a mirrored topic. The topic may be nil.
func keepingMirrorRetention(topic *state.Topic, change func(*bus.TopicSettings) error) func(*bus.TopicSettings) error {
	return func(s *bus.TopicSettings) error {
		before := s.Retention
		err := change(s)
		if err == nil && topic != nil && topic.Mirrored && s.Retention != before {
			return bus.OwnedError(topic.Name, bus.MirrorRetention)
		}
		return err
	}
}

// ReplacePolicy makes one attempt to replace the retention policy of a topic. Unlike ChangeSettings, it accepts a
// mirrored topic.
func (s *Storage) ReplacePolicy(ctx context.Context, t *state.Topic, policy bus.Retention) error {
	return s.tryChange(ctx, t, retentionKey(t, bus.AnyPartition), func(settings *bus.TopicSettings) error {
		settings.Retention = policy
		return nil
	})
}

// CreateCommand returns the command that creates a topic together with its settings.
func CreateCommand(t state.Topic, settings bus.TopicSettings) proposal.CreateWithDocs {
	return proposal.CreateWithDocs{Topic: t, Prefix: retentionPrefix, Docs: settingsDocs(settings)}
}
