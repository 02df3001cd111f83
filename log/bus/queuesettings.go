package bus

import (
	"cmp"
	"math"
	"slices"

	"leat/internal/fault"
)

// The limits of QueueSettings.
const (
	MaxLeaseMs  = 24 * 3600 * 1000 // also of a pause
	MaxBackoffs = 32
	MaxQueues   = 1000 // with settings, in one topic
)

// QueueSettings are the settings of a work queue.
type QueueSettings struct {
	MaxAttempts int64   `json:"max_attempts"`
	LeaseMs     int64   `json:"lease_ms"`
	BackoffMs   []int64 `json:"backoff_ms"` // the pauses after failed attempts; the last one repeats
	DeadTopic   string  `json:"dead_topic"`
	Ordered     bool    `json:"ordered"`
}

// Filled returns the settings of a queue with the defaults in place of zero values.
func (s QueueSettings) Filled(topic, group string) QueueSettings {
	s.MaxAttempts, s.LeaseMs = cmp.Or(s.MaxAttempts, 5), cmp.Or(s.LeaseMs, 30_000)
	if s.DeadTopic == "" {
		s.DeadTopic = topic + "." + group + ".dead"
	}
	if s.BackoffMs == nil {
		s.BackoffMs = []int64{}
	}
	return s
}

// Equal reports whether two queues have the same settings.
func (s QueueSettings) Equal(o QueueSettings) bool {
	return s.MaxAttempts == o.MaxAttempts && s.LeaseMs == o.LeaseMs && slices.Equal(s.BackoffMs, o.BackoffMs) &&
		s.DeadTopic == o.DeadTopic && s.Ordered == o.Ordered
}

// QueueLister has the settings of all queues.
type QueueLister interface {
	ListTopics() []Topic
	Settings(topic string) (TopicSettings, error)
}

// InvalidQueue returns the error for a bad setting of a queue.
func InvalidQueue(field, format string, args ...any) error {
	return fault.New(fault.Invalid, "invalid_member", "%q "+format, append([]any{field}, args...)...).
		With("pointer", "/"+field)
}

// CheckQueues returns Invalid "invalid_member" unless a topic can have these queues, whose settings are Filled.
func CheckQueues(all QueueLister, topic string, queues map[string]QueueSettings) error {
	if len(queues) > MaxQueues {
		return fault.New(fault.Exhausted, "quota_exceeded", "A topic can have settings for %d queues", MaxQueues)
	}
	dead := make(map[string]bool)
	for _, s := range queues {
		switch {
		case s.MaxAttempts < 1 || s.MaxAttempts > math.MaxInt32:
			return InvalidQueue("max_attempts", "has to be from 1 to %d", math.MaxInt32)
		case s.LeaseMs < 1 || s.LeaseMs > MaxLeaseMs:
			return InvalidQueue("lease_ms", "has to be from 1 to %d", MaxLeaseMs)
		case len(s.BackoffMs) > MaxBackoffs ||
			slices.ContainsFunc(s.BackoffMs, func(ms int64) bool { return ms < 0 || ms > MaxLeaseMs }):
			return InvalidQueue("backoff_ms", "can have up to %d pauses, each from 0 to %d", MaxBackoffs, MaxLeaseMs)
		case !ValidTopic(s.DeadTopic):
			return InvalidQueue("dead_topic", "has to be a valid topic name, not %.140q", s.DeadTopic)
		case s.DeadTopic == topic:
			return InvalidQueue("dead_topic", "cannot be the topic of the queue")
		case dead[s.DeadTopic]:
			return DeadTopicTaken(s.DeadTopic)
		}
		dead[s.DeadTopic] = true
	}
	if len(dead) == 0 {
		return nil
	}
	for _, t := range all.ListTopics() {
		if dead[t.Name] && t.Source() != "" {
			return InvalidQueue("dead_topic", "cannot be %q, which belongs to a source", t.Name)
		}
		own, err := all.Settings(t.Name)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return err
		}
		for _, s := range own.Queues {
			if t.Name != topic && dead[s.DeadTopic] {
				return DeadTopicTaken(s.DeadTopic)
			}
		}
	}
	return nil
}

// DeadTopicTaken returns the error for a dead topic that two queues would share.
func DeadTopicTaken(name string) error {
	return InvalidQueue("dead_topic", "cannot be %q, which has the dead letters of another queue", name)
}
