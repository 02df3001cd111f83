package spec

import "leat/codecs"

// Copy is one of the members "late" and "on_error", which name a topic.
type Copy struct {
	Topic string
	At    *Node
}

// copies reads where late rows and dead letters are copied to. Package sink reads the field "sink".
func (p *parser) copies(root *Node) {
	s := p.spec
	s.Sink = root.Member("sink")
	s.Late = p.copyTo(root.Member("late"), `"late" must be {"topic": NAME}`)
	if n := root.Member("on_error"); n != nil && n.Kind == codecs.String && n.Value.Str == "stop" {
		s.StopOnError = true
	} else {
		s.OnError = p.copyTo(n,
			`"on_error" must be "stop" or {"topic": NAME}; without it failing rows are kept in the query's own `+
				`dead-letter log`)
	}
}

func (p *Reader) copyTo(n *Node, form string) *Copy {
	if n == nil {
		return nil
	}
	if n.Kind != codecs.Object {
		p.Invalid(n, "%s", form)
		return nil
	}
	p.members(n, []string{"topic"}, nil)
	c := &Copy{At: n}
	if n.Member("kv") == nil && n.Member("webhook") == nil { // these are unknown members, which says enough
		c.Topic = p.TopicOf(n)
	}
	return c
}

// MaxTopicName is the length of the longest name of a topic or namespace.
const MaxTopicName = 249

// TopicOf reads the field "topic" of n. It returns "" after a problem with its type.
func (p *Reader) TopicOf(n *Node) string {
	topic := n.Member("topic")
	if topic == nil {
		p.Invalid(n, `field "topic" is missing in "%s"`, n.Name)
		return ""
	}
	return p.nameOf(topic, "topic", MaxTopicName, "_")
}
