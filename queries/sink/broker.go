package sink

import "context"

// BrokerDriver is the Driver of the targets that have a Connection. Its methods make requests over the network.
type BrokerDriver interface {
	Driver
	// Probe returns the reason why the sink could not write, such as a missing permission. It creates no topic.
	Probe(ctx context.Context, query string, s *Sink) (warnings []string, err error)
	// Prepare creates the topics that the sink needs, and checks that it may write to them.
	Prepare(ctx context.Context, s *Sink) error
	// Formats returns the formats of the schema registry that belongs to the target.
	Formats(to *Target) Formats
}

// WritesRecords reports whether the target is a topic, in this cluster or in another one.
func (t *Target) WritesRecords() bool { return t.Topic != "" || t.Connection != "" }

// HasSchema reports whether the values or the keys of the records have a schema.
func (t *Target) HasSchema() bool { return t.Format.Name != "" || t.KeyFormat.Name != "" }

// SetPins sets the pins of the formats. pins has one for each format with a schema, that of the values first.
func (t *Target) SetPins(pins []string) {
	if t.Format.Name != "" && len(pins) > 0 {
		t.Format.Pin, pins = pins[0], pins[1:]
	}
	if t.KeyFormat.Name != "" && len(pins) > 0 {
		t.KeyFormat.Pin = pins[0]
	}
}

// Qualified returns the name by which tokens know a topic or a subject beside the target.
func (t *Target) Qualified(name string) string {
	if t.Connection == "" {
		return name
	}
	return t.Connection + "." + name
}
