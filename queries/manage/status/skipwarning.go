package status

import (
	"fmt"
	"strings"

	"leat/codecs"
	"leat/internal/howto"
	"leat/queries/stored/catalogue"
)

// skipWarning describes the rows that a sink has skipped.
func skipWarning(query string, s *SinkStatus) string {
	text := fmt.Sprintf("sink %s %s has skipped %d of its rows", s.Kind, s.Name, s.Skipped)
	if s.LastSkip != nil {
		text += fmt.Sprintf(", the last at offset %d: %s", s.LastSkip.Offset, s.LastSkip.Reason)
	}
	if needsRefusedVersion(s) {
		return text + fmt.Sprintf("; to write such rows, let the subject accept that version (the compatibility level "+
			"NONE allows any change, but its consumers have to read both types), and run %s with %s, which writes all "+
			"rows again", howto.RestartQuery.For(query), howto.AllowLoss)
	}
	return text + fmt.Sprintf("; to write all rows again, correct the query with %s, or correct the target and run %s, "+
		"each with %s", howto.RebuildQuery.For(query), howto.RestartQuery.For(query), howto.AllowLoss)
}

// needsRefusedVersion reports whether the last skipped row needs a schema that the registry has refused.
func needsRefusedVersion(s *SinkStatus) bool {
	return s.LastSkip != nil && strings.Contains(s.LastSkip.Reason, codecs.VersionRefused)
}

// otherTypeAdvice returns a suffix for the warning about a sink's skipped rows. The suffix suggests selecting one
// message type, in case the input topic mixes several. It is "" unless such a mix could explain the last skipped row.
func otherTypeAdvice(q *catalogue.Query, s *SinkStatus) string {
	if q.Parsed == nil || s.LastSkip == nil || s.Kind != "topic" || !codecs.IsMemberReason(s.LastSkip.Reason) ||
		needsRefusedVersion(s) {
		return ""
	}
	for i, from := range q.Parsed.Topics() {
		if from.Message == "" && i < len(q.Formats) && q.Formats[i] != codecs.FormatJSON {
			return fmt.Sprintf(`; if topic %q has records of several types, select one with the option "message"`, from.Topic)
		}
	}
	return ""
}
