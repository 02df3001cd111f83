package client

import "encoding/json"

// KafkaSourceSpec is the spec of a source that copies topics from Kafka. Sources.Create, Validate and Put take its
// JSON, and Source.Spec can be decoded into it if Source.Kind is "kafka".
type KafkaSourceSpec struct {
	Name   string           `json:"name,omitempty"`
	Kafka  string           `json:"kafka"` // the name of a connection
	Topics []KafkaTopicSpec `json:"topics"`
}

// KafkaTopicSpec is a topic that a KafkaSourceSpec lists.
type KafkaTopicSpec struct {
	Topic string `json:"topic"`        // in Kafka
	As    string `json:"as,omitempty"` // the name of the copy, after that of the source and a dot
	// Start is "earliest", "latest" or {"timestamp": …} in JSON; nil = "earliest".
	Start json.RawMessage `json:"start,omitempty"`
	// TTLMs and MaxBytes replace Kafka's retention for the copy; -1 = no limit.
	TTLMs    *int64 `json:"ttl_ms,omitempty"`
	MaxBytes *int64 `json:"max_bytes,omitempty"`
	Registry *bool  `json:"registry,omitempty"` // false = schema IDs are not translated
}

// kafkaTopicObject is a KafkaTopicSpec without its methods.
type kafkaTopicObject KafkaTopicSpec

// MarshalJSON writes a topic without options as its name.
func (t KafkaTopicSpec) MarshalJSON() ([]byte, error) {
	if t.As == "" && len(t.Start) == 0 && t.TTLMs == nil && t.MaxBytes == nil && t.Registry == nil {
		return json.Marshal(t.Topic)
	}
	return json.Marshal(kafkaTopicObject(t))
}

// UnmarshalJSON reads a name or an object.
func (t *KafkaTopicSpec) UnmarshalJSON(text []byte) error {
	*t = KafkaTopicSpec{}
	if json.Unmarshal(text, &t.Topic) == nil {
		return nil
	}
	return json.Unmarshal(text, (*kafkaTopicObject)(t))
}
