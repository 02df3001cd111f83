package spec

import (
	"fmt"
	"maps"
	"slices"
)

// Input is a topic that a query or a statement reads. Writer is nil unless it has the results of a query.
type Input struct {
	Topic  string
	Writer *Writer
}

// OutOfStep returns a warning for each query through which some inputs read a topic at a time of its own, while another
// input reads the same topic.
func OutOfStep(inputs []Input) (warnings Warnings) {
	var named []string
	for _, in := range inputs {
		if in.Writer == nil || len(inputs) == 1 {
			continue
		}
		for _, topic := range slices.Sorted(maps.Keys(in.Writer.OutOfStep)) {
			query := in.Writer.OutOfStep[topic]
			bypasses := func(other Input) bool { return other.readsBeside(topic, query) }
			if !slices.Contains(named, query) && slices.ContainsFunc(inputs, bypasses) {
				named = append(named, query)
				warnings = append(warnings, fmt.Sprintf(`%q is read both through query %q and without it, and the two `+
					`may show different moments, because the results of that query depend on time, as with windows or now()`,
					topic, query))
			}
		}
	}
	return warnings
}

// readsBeside reports whether an input reads a topic, and does so without a query.
func (in Input) readsBeside(topic, query string) bool {
	if in.Writer == nil {
		return in.Topic == topic
	}
	return slices.Contains(in.Writer.Topics, topic) && in.Writer.OutOfStep[topic] != query
}
