package sourcecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/internal/usertext"
)

// The kinds of sources and connections.
const (
	postgresKind = "postgres"
	kafkaKind    = "kafka"
)

func kindFlag(c *cobra.Command, kind *string) {
	c.Flags().StringVar(kind, "kind", "", "postgres or kafka, if both have a connection of this name")
}

// connectionKind returns postgresKind or kafkaKind for the named connection. It returns flag, the value of --kind, if
// that is set, and otherwise asks the node. If the node does not know the name or rejects the token, it guesses, and
// leaves it to the caller's next request to report the error.
func connectionKind(ctx context.Context, c *client.Client, name, flag string) (string, error) {
	if flag == postgresKind || flag == kafkaKind {
		return flag, nil
	}
	if flag != "" {
		return "", cli.Usagef("--kind has to be postgres or kafka, not %q", flag)
	}
	list, err := c.Sources().Connections(ctx)
	if failed, ok := errors.AsType[*client.Error](err); ok && failed.Unreachable() {
		return "", err
	}
	names := map[string][]string{}
	for _, connection := range list.Connections {
		names[connection.Kind] = append(names[connection.Kind], connection.Name)
	}
	onlyKafka := len(names[kafkaKind]) > 0 && len(names[postgresKind]) == 0
	if onlyKafka || slices.Contains(names[kafkaKind], name) && !slices.Contains(names[postgresKind], name) {
		return kafkaKind, nil
	}
	return postgresKind, nil
}

// applyToKafka returns the JSON of a spec with the changes that the flags ask for.
func (f *sourceFlags) applyToKafka(spec client.KafkaSourceSpec) ([]byte, error) {
	if f.needPostgres() {
		return nil, cli.Usagef("%s is a connection to Kafka, and --schema, --except, --columns, --exclude and --insert-only "+
			"are for Postgres", spec.Kafka)
	}
	start, err := parseKafkaStart(f.start)
	if err != nil {
		return nil, err
	}
	if start != nil && len(f.add) == 0 {
		return nil, cli.Usagef("--start is for the topics in --add; the others continue where they are")
	}
	for _, name := range appendNew(nil, f.remove...) {
		i := findKafkaTopic(spec, name)
		if i < 0 {
			return nil, &cli.Error{Exit: cli.ExitNotFound, Code: "unknown_table", Text: fmt.Sprintf(
				"source %s has no topic %q; %q lists its topics", spec.Name, name, "leat source show "+spec.Name)}
		}
		spec.Topics = slices.Delete(spec.Topics, i, i+1)
	}
	for _, name := range f.add {
		if !slices.ContainsFunc(spec.Topics, func(t client.KafkaTopicSpec) bool { return t.Topic == name }) {
			spec.Topics = append(spec.Topics, client.KafkaTopicSpec{Topic: name, Start: start})
		}
	}
	return json.Marshal(spec)
}

// findKafkaTopic returns the index of the named topic in spec.Topics, or -1. name may be the topic's name in Kafka or
// the name of its mirror in Leat.
func findKafkaTopic(spec client.KafkaSourceSpec, name string) int {
	if i := slices.IndexFunc(spec.Topics, func(t client.KafkaTopicSpec) bool { return t.Topic == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(spec.Topics, func(t client.KafkaTopicSpec) bool {
		return t.As == name || spec.Name+"."+cmp.Or(t.As, t.Topic) == name
	})
}

// parseKafkaStart converts the value of --start to the field "start" of a spec.
func parseKafkaStart(text string) (json.RawMessage, error) {
	switch text {
	case "":
		return nil, nil
	case "earliest", "latest":
		return json.Marshal(text)
	}
	at, err := cli.ParseTime("--start", text)
	if err != nil {
		return nil, cli.Usagef("--start has to be earliest, latest or a time such as 2026-12-19T00:00:00Z, not %q", text)
	}
	return json.Marshal(map[string]int64{"timestamp": at.UnixMilli()})
}

// printKafkaTopics prints the lag and the topics of a Kafka source.
func printKafkaTopics(w io.Writer, source *client.Source) error {
	if lag, known := source.LagOffsets(); known {
		fmt.Fprintf(w, "lag in offsets: %s, measured at %s\n", usertext.Thousands(lag), output.Time(source.MeasuredMs))
	}
	fmt.Fprintln(w)
	g := &output.Table{Header: []string{"IN KAFKA", "TOPIC", "STATE", "LAG", "RECORDS"}}
	for _, t := range source.Tables {
		var lag any = "-"
		if t.Lag != nil {
			lag = *t.Lag
		}
		g.Add(t.Name, t.Topic, t.State, lag, t.Records)
	}
	return g.Write(w)
}
