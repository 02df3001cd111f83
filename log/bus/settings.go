package bus

import "strconv"

// TopicSettings are the settings that a topic has itself, as opposed to those that it inherits.
type TopicSettings struct {
	Retention Retention
	Tiering   Tiering
	Intake    Intake
	// Named has the settings that clients of Kafka's protocol have set, by their names in Kafka and with the text that the
	// client sent. For a setting that is also a field of Retention, that field is what applies.
	Named NamedSettings
	// Queues has the settings of work queues, by group. They are Filled.
	Queues map[string]QueueSettings
}

// NamedSettings maps the names of Kafka's topic settings to their values.
type NamedSettings map[string]string

// The names of the settings that compaction reads. Both are ages of records in milliseconds.
const (
	MinCompactionLag = "min.compaction.lag.ms" // younger records are not compacted
	MaxCompactionLag = "max.compaction.lag.ms" // older records are compacted, however few they are
)

// Number returns the value of a setting, or otherwise if it is not set or is not a whole number from 0 on.
func (n NamedSettings) Number(name string, otherwise int64) int64 {
	text, ok := n[name]
	if !ok {
		return otherwise
	}
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil || value < 0 {
		return otherwise
	}
	return value
}
