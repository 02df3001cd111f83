package lint

import (
	"context"
	"fmt"
	"strings"

	"leat/queries/spec"
	"leat/queries/spec/advice"
)

// watermarkWarnings warns about the sources of a stage whose watermark would not advance, or would advance too far.
// remedy returns the advice to append to a warning about a stalled watermark.
func (l *Linter) watermarkWarnings(
	ctx context.Context, in *Stage, query advice.Subject, remedy func() string,
) (warnings spec.Warnings) {
	for _, s := range in.Sources {
		if s.Source == nil || !s.Awaited || s.FollowsLogTime {
			continue
		}
		if empty := l.emptyPartitions(ctx, s); empty != nil {
			warnings = append(warnings, in.emptyWarning(s.Topic, empty)+"; "+remedy())
		} else if s.Versioned && s.NeedsEachPartition {
			warnings = append(warnings, fmt.Sprintf("a left row waits until topic %q has a later record; %s", s.Topic, remedy()))
		}
		if s.MaxAhead > s.WatermarkDelay() && s.EventTime >= 0 {
			ahead := spec.FormatDuration(s.MaxAhead)
			delay := advice.Set("max_out_of_orderness", ahead)
			warnings = append(warnings, fmt.Sprintf("%s does not protect against a clock that is less than %s ahead: such a "+
				"record of topic %q moves the watermark, and records with the right time can then be late; %s prevents that",
				query.OptionName("max_ahead"), ahead, s.Topic, query.OnTable(s.Topic, delay, query.Spell(delay))))
		}
	}
	return warnings
}

// emptyPartitions returns the numbers of the partitions that hold back the watermark because they have no records.
func (l *Linter) emptyPartitions(ctx context.Context, s *Source) (empty []string) {
	for p := int32(0); p < s.Info.Partitions && s.NeedsEachPartition; p++ {
		if part, err := l.Topics.Partition(s.Topic, p); err == nil && int64(part.End()-part.First) == part.Hidden &&
			(l.Writers == nil || !l.Writers.Passes(ctx, s.Topic, p)) {
			empty = append(empty, fmt.Sprint(p))
		}
	}
	return empty
}

// WriterWarnings warns about each input topic whose empty partitions hold back this query's watermark. The warnings are
// worded for the author of a downstream query, which is held back as well.
func (l *Linter) WriterWarnings(ctx context.Context) (warnings spec.Warnings) {
	for _, s := range l.Sources {
		if l.emptyPartitions(ctx, s) != nil {
			warnings = append(warnings, fmt.Sprintf("rows wait until each partition of topic %q has a record, because they "+
				"come from query %q; in that query, %s", s.Topic, l.Query.Name, l.WaitRemedy(ctx)))
		}
	}
	return warnings
}

// emptyWarning describes how the empty partitions of a topic block the stage.
func (s *Stage) emptyWarning(topic string, partitions []string) string {
	noun, some := "partition", "it has one"
	if len(partitions) > 1 {
		noun, some = "partitions", "each has one"
	}
	return fmt.Sprintf("topic %q has no records in %s %s, so no %s until %s", topic, noun,
		strings.Join(partitions, ", "), s.AwaitedEvent, some)
}
