package retention

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/tiersettings"
)

// TierPolicies are the settings of all topics that concern the object store, at one time.
type TierPolicies struct{ all policies }

// TierPolicies returns the settings as this node knows them.
func (s *Storage) TierPolicies() TierPolicies {
	return decodeTierPolicies(s.shards.MetaDocs(retentionPrefix))
}

// decodeTierPolicies is decodePolicies, but also applies the settings that were made with Kafka's protocol.
func decodeTierPolicies(docs []bus.Doc) TierPolicies {
	all := decodePolicies(docs)
	for _, d := range docs {
		topic, isNamed := strings.CutSuffix(d.Key[len(retentionPrefix):], namedSuffix)
		if !isNamed || !mentionsTiering(d.Value) {
			continue
		}
		id, _ := strconv.ParseUint(topic, 10, 64)
		own := all.topics[id]
		settings := bus.TopicSettings{Tiering: own.topic.Tiering}
		if err := json.Unmarshal(d.Value, &settings.Named); err != nil {
			own.topic.err = fault.New(fault.Corrupt, "corrupt", "stored metadata %q: %w", d.Key, err)
		}
		own.topic.Tiering = tiersettings.Of(settings)
		all.topics[id] = own
	}
	return TierPolicies{all}
}

// mentionsTiering saves decoding the named settings of most topics every second.
func mentionsTiering(named []byte) bool {
	names := []string{tiersettings.LocalMs, tiersettings.LocalBytes, tiersettings.Tier, tiersettings.CopyDisabled}
	return slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(named, []byte(name)) })
}

// Tiering returns the settings for the object store that a topic or one of its partitions has or inherits.
func (s *Storage) Tiering(topic string, partition int32) (bus.Tiering, error) {
	t := s.shards.Topic(topic)
	if t == nil {
		return bus.Tiering{}, raftfault.UnknownTopic(topic)
	}
	key := retentionKey(t, bus.AnyPartition)
	docs := s.metaDocs(retentionKey(nil, 0), key, key+namedSuffix, retentionKey(t, partition))
	own := decodeTierPolicies(docs).all.of(t.ID)
	p := own.partitions[partition].inherit(own.topic)
	return p.Tiering, p.err
}

// Of returns the own and the inherited settings of a partition. moves is false if its records must stay on the disks.
func (t TierPolicies) Of(id state.PartitionID) (settings bus.Tiering, moves bool) {
	own := t.all.of(id.Topic)
	p := own.partitions[id.Partition].inherit(own.topic)
	return p.Tiering, p.err == nil && p.Tier != bus.Off && !p.Cleanup.Compacts()
}

// firstYoung returns the first offset to keep so that the records from an append time on stay. youngMs is the append
// time whose expiry changes that offset. An object stays whole until its last record has expired.
func firstYoung(t *fsm.Tiered, p *log.Partition, ms int64) (first log.Offset, youngMs int64, err error) {
	for i := range t.Objects {
		if o := &t.Objects[i]; o.LastMs >= ms {
			return o.Base, o.LastMs, nil
		}
	}
	return p.FirstAtTime(ms)
}

// firstWithin returns the first offset to keep so that the newest maxBytes stay. An object counts with the size that
// its records had on the disk, and stays whole.
func firstWithin(t *fsm.Tiered, p *log.Partition, maxBytes int64) (log.Offset, error) {
	if len(t.Objects) == 0 {
		return p.OffsetKeeping(maxBytes)
	}
	local, err := p.BytesFrom(t.Local)
	if err != nil || local >= maxBytes {
		kept, failed := p.OffsetKeeping(maxBytes)
		return kept, cmp.Or(err, failed)
	}
	i := len(t.Objects)
	for left := maxBytes - local; left > 0 && i > 0; left -= t.Objects[i].RawBytes {
		i--
	}
	return t.Objects[i].Base, nil
}
