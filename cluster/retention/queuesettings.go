package retention

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"leat/cluster/proposal"
	"leat/internal/feature"
	"leat/log/bus"
	"leat/log/bus/work"
)

// queueInfix stands between the key of a topic's policy and a group in the key of a queue's settings, as in
// "retention/7/queue:mail". The policy's version covers them, see namedSuffix.
const queueInfix = "/queue:"

// QueueSettings returns the stored settings of a work queue, if it has any. It is fast enough to be called for every
// request.
func (s *Storage) QueueSettings(q work.Queue) (settings bus.QueueSettings, stored bool, err error) {
	key := retentionPrefix + strconv.FormatUint(q.TopicID, 10) + queueInfix + q.Group
	settings, version, err := readSettingsDoc[bus.QueueSettings](s, key)
	return settings, version != 0, err
}

// CheckVersion returns an error if the cluster cannot have these settings yet.
func (s *Storage) CheckVersion(ctx context.Context, settings bus.TopicSettings) error {
	if len(settings.Queues) == 0 {
		return nil
	}
	return s.config.Require(ctx, feature.Jobs)
}

// readQueues returns the settings of the queues that accompany a policy, or nil.
func (s *Storage) readQueues(key string) (all map[string]bus.QueueSettings, err error) {
	for _, d := range s.shards.MetaDocs(key + queueInfix) {
		if all == nil {
			all = make(map[string]bus.QueueSettings)
		}
		if all[d.Key[len(key+queueInfix):]], err = bus.DecodeDoc[bus.QueueSettings](d); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// queueDocs is the part of settingsDocs for queues.
func queueDocs(queues map[string]bus.QueueSettings) (docs []proposal.Put) {
	for _, group := range slices.Sorted(maps.Keys(queues)) {
		value, _ := json.Marshal(queues[group]) // numbers and strings can always be encoded
		docs = append(docs, proposal.Put{Key: queueInfix + group, Value: value})
	}
	return docs
}

// removedQueues returns the keys of the queues that accompany a policy and are not among those in kept.
func (s *Storage) removedQueues(key string, kept map[string]bus.QueueSettings) (keys []string) {
	for _, d := range s.shards.MetaDocs(key + queueInfix) {
		if _, ok := kept[d.Key[len(key+queueInfix):]]; !ok {
			keys = append(keys, d.Key)
		}
	}
	return keys
}
