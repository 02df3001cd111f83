package manage

import (
	"context"
	"slices"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/source/mirrors"
)

// timestampSearchTimeout limits one search for a timestamp.
const timestampSearchTimeout = 5 * time.Second

// mirrorTopics wraps Topics so that, for a mirror, times come from the Kafka broker instead of from Leat's log time.
type mirrorTopics struct {
	TopicAdmin
	mirrors *mirrors.Reader
	sources mirrors.Sources
}

// wireMirrors wraps config.Topics in mirrorTopics if there are Kafka sources. It must therefore run before the other
// parts are created.
func (m *Manager) wireMirrors() {
	c := &m.config
	if c.MirrorSources == nil {
		return
	}
	m.mirrors = mirrors.NewReader(mirrors.Config{
		Topics: c.Topics, Docs: c.Docs, Clock: c.Clock, Origins: m.upstreamMirrors, Sources: c.MirrorSources,
	})
	c.Topics = mirrorTopics{c.Topics, m.mirrors, c.MirrorSources}
}

// Quiet implements bus.Topics.
func (t mirrorTopics) Quiet(ctx context.Context, topic string, p int32, spanMs int64) (int64, log.Offset, error) {
	return t.mirrors.Quiet(ctx, topic, p, spanMs)
}

// OffsetAtTime implements bus.Topics. In a mirror, it compares Kafka's timestamps.
func (t mirrorTopics) OffsetAtTime(name string, p int32, ms int64) (log.Offset, error) {
	if topic, _ := t.Topic(name); !topic.Mirrored {
		return t.TopicAdmin.OffsetAtTime(name, p, ms)
	}
	before, err := t.Partition(name, p)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timestampSearchTimeout)
	defer cancel()
	found, err := t.sources.OffsetAtTimestamp(ctx, name, p, max(0, ms))
	if found.Offset < 0 {
		return before.Next, err
	}
	return found.Offset, err
}

// upstreamMirrors returns the mirrors whose records reach the named topic through queries, directly or indirectly. It
// implements mirrors.Config.Origins.
func (m *Manager) upstreamMirrors(name string) (found []bus.Topic, _ error) {
	for names, i := []string{name}, 0; i < len(names); i++ {
		if topic, _ := m.config.Topics.Topic(names[i]); topic.Mirrored {
			found = append(found, topic)
			continue
		}
		sinks, err := m.writers.SinksTo(names[i])
		if err != nil {
			return nil, err
		}
		for _, s := range sinks {
			if s.Version.Unreadable == nil {
				names = appendFollowed(names, s.Version.Parsed)
			}
		}
	}
	return found, nil
}

// appendFollowed appends to names the topics that q reads continuously, directly or through other queries. It skips
// duplicates.
func appendFollowed(names []string, q *plan.Query) []string {
	for _, input := range q.Topics() {
		read := []string{input.Topic}
		if input.Writer != nil {
			read = input.Writer.Topics
		}
		for _, name := range read {
			if !input.UntilEnd && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}
