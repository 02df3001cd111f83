package node

import (
	"fmt"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/log/bus"
)

// MaxNameBytes is the longest name of a topic, group or namespace.
const MaxNameBytes = bus.MaxTopicName

// TopicName decodes the topic in the path, and checks that it is valid and that the token covers it.
func TopicName(req *transport.Request, scopes access.Scope) (string, error) {
	name, ok := req.Path("topic")
	if !ok {
		name = "%"
	}
	return name, CheckTopic(req, name, scopes)
}

// CheckTopic checks that a name is valid for a topic and that the token covers it.
func CheckTopic(req *transport.Request, name string, scopes access.Scope) error {
	if !bus.ValidTopic(name) {
		return fault.New(fault.Invalid, "invalid_topic", "%q is not a valid topic name: %s", httperror.Clip(name),
			topicRule())
	}
	return CoversTopic(scopes, name)(req.Grants)
}

// CoversTopic checks that grants cover a topic.
func CoversTopic(scopes access.Scope, topic string) func(access.Grants) error {
	return func(grants access.Grants) error {
		if !grants.Allow(scopes, topic) {
			return access.Forbidden(scopes, topic)
		}
		return nil
	}
}

// CheckGroup returns an error for a name that a group cannot get over HTTP.
func CheckGroup(name string) error {
	if !bus.ValidTopic(name) {
		return fault.New(fault.Invalid, "invalid_group", "%q is not a valid group name: %s", httperror.Clip(name),
			topicRule())
	}
	return nil
}

// ValidName reports whether a name of a namespace, query, member or node is [A-Za-z0-9][A-Za-z0-9._-]* of at most
// maxBytes.
func ValidName(name string, maxBytes int) bool {
	return len(name) <= maxBytes && bus.ValidTopic(name) && name[0] != '_'
}

// NameRule tells users which names ValidName accepts.
func NameRule(maxBytes int) string {
	return fmt.Sprintf("use up to %d of the characters A-Z a-z 0-9 . _ - and begin with a letter or digit", maxBytes)
}

// topicRule tells users which names bus.ValidTopic accepts.
func topicRule() string { return NameRule(MaxNameBytes) + ", or with _" }
