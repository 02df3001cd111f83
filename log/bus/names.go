package bus

// MaxTopicName is the length of the longest name of a topic or group.
const MaxTopicName = 249

// ValidTopic reports whether users can give a topic this name: [A-Za-z0-9_][A-Za-z0-9._-]*. Groups over HTTP have such
// names too. Topics like _schemas belong to tools around Kafka; names of internal topics begin with "$".
func ValidTopic(name string) bool {
	if name == "" || len(name) > MaxTopicName || name[0] == '.' || name[0] == '-' {
		return false
	}
	for i := range len(name) {
		c := name[i]
		alnum := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !alnum && c != '.' && c != '_' && c != '-' {
			return false
		}
	}
	return true
}
