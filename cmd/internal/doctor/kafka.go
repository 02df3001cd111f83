package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/client"
	"leat/connectors/kafkaconn"
	"leat/internal/usertext"
)

// checkKafka connects from this machine to the clusters and registries in the settings. A node starts without them, so
// a failure is a warning.
func (d *Doctor) checkKafka(ctx context.Context) (found []Finding) {
	connections := d.Settings.KafkaConnections()
	for _, name := range connections.Names() {
		if c, err := connections.Get(name); err == nil {
			found = append(found, findingsOfConnection(ctx, c)...)
		}
	}
	return found
}

func findingsOfConnection(ctx context.Context, c *kafkaconn.Connection) (found []Finding) {
	problems, err := c.Check(ctx)
	if err != nil {
		problems = append(problems, err.Error())
	}
	reached := "all brokers"
	if registry := c.Registry(); registry != nil {
		reached += " and the schema registry"
		if err := registry.Ping(ctx); err != nil {
			problems = append(problems, err.Error())
		}
	}
	if len(problems) == 0 {
		return []Finding{healthy("kafka", "this machine reaches %s of Kafka %q", reached, c.Name())}
	}
	for _, problem := range problems {
		found = append(found, Finding{"kafka", statusWarn, problem, ""})
	}
	return found
}

// summarizeKafkaSource returns a line that describes a source for Kafka, and its other warnings.
func summarizeKafkaSource(s *client.Source) (summary Finding, warnings []string) {
	figures := fmt.Sprintf("topics followed: %d of %d", countFollowing(s), len(s.Tables))
	if lag, known := s.LagOffsets(); known {
		figures += "; lag in offsets: " + usertext.Thousands(lag)
		if s.State != "following" {
			figures += " at " + time.UnixMilli(s.MeasuredMs).UTC().Format(time.RFC3339)
		}
	}
	summary = healthy("sources", "source %q is %s (%s)%s", s.Name, s.State, figures, errorSuffix(s))
	const expiry = ". Until then, records can expire in Kafka before they are copied"
	switch s.State {
	case "retrying":
		summary.Fix = "remove the cause, and the source continues by itself" + expiry
	case "paused":
		summary.Fix = fmt.Sprintf(`"leat source resume %s" continues it`, s.Name) + expiry
	}
	warnings = sourceWarnings(s)
	for _, t := range s.Tables {
		repeats := func(text string) bool { return strings.Contains(text, t.Reason) }
		if t.Reason != "" && !repeats(s.Error) && !slices.ContainsFunc(warnings, repeats) {
			warnings = append(warnings, fmt.Sprintf("topic %q is %s: %s", t.Name, t.State, t.Reason))
		}
	}
	return summary, warnings
}
