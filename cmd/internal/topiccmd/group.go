package topiccmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

func newGroup(s *cli.Session) *cobra.Command {
	commands := []*cobra.Command{newGroupList(s), newGroupShow(s), newGroupCommit(s), newGroupReset(s),
		newGroupDelete(s)}
	s.ClientFlags(commands...)
	return cli.Group("group", "Show and set the committed offsets of consumer groups", commands...)
}

func newGroupList(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "list TOPIC",
		Short: "List the groups that read a topic",
		Long: `List the consumer groups of a topic, including those of Kafka clients. For each group, the list
shows its members, its lag in records, and the number of partitions in which it has committed.`,
		Example: "  leat group list flights\n  leat group list flights -o json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			groups, err := c.Groups(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			g := &output.Table{Header: []string{"GROUP", "PARTITIONS", "LAG", "MEMBERS"}}
			for _, group := range groups {
				committed, lag := 0, int64(0)
				for _, p := range group.Partitions {
					lag += p.Lag
					if p.Committed != nil {
						committed++
					}
				}
				g.Add(group.Group, committed, lag, cmp.Or(strings.Join(group.Members, ", "), "-"))
			}
			return s.Print(struct {
				OK     bool           `json:"ok"`
				Topic  string         `json:"topic"`
				Groups []client.Group `json:"groups"`
				Count  int            `json:"count"`
				Next   *string        `json:"next_after"`
			}{true, args[0], groups, len(groups), nil}, g.Write)
		}),
	}
}

func newGroupShow(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "show GROUP TOPIC",
		Short: "Show what a group has committed in every partition of a topic",
		Long: `Show a group's committed offset and lag in each partition of a topic. The lag is the number of
records after the committed offset. If the group has not committed yet, all records count as lag.`,
		Example: "  leat group show billing flights\n  leat group show billing flights -o json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			topic, err := c.Topic(cmd.Context(), args[1])
			if err != nil {
				return err
			}
			lags, err := serverLags(cmd.Context(), c, topic, args[0])
			if err != nil {
				return err
			}
			partitions := []client.GroupProgress{}
			g := &output.Table{Header: []string{"PARTITION", "COMMITTED", "NEXT", "LAG"}}
			for _, p := range topic.Partitions {
				// Fetch at the end of the partition: the response has no records, but has the group's committed offset.
				page, err := c.Fetch(cmd.Context(), client.Fetch{Topic: topic.Topic, Partition: p.Partition, Offset: &p.Next,
					Group: args[0], Limit: 1})
				if err != nil {
					return err
				}
				progress := client.GroupProgress{Partition: p.Partition, Committed: page.Committed, Next: p.Next,
					Lag: p.Next - p.First - p.Hidden}
				noteHolds(s, page.HeldBy...)
				if lag, ok := lags[p.Partition]; ok {
					progress.Lag = lag
				} else if page.Committed != nil {
					progress.Lag = max(p.Next-max(*page.Committed+1, p.First), 0)
				}
				if page.PastEnd > 0 {
					warnPastEnd(s, args[0], args[1], page.PastEnd, p.Partition)
				}
				partitions = append(partitions, progress)
				g.Add(p.Partition, output.Optional(progress.Committed), p.Next, progress.Lag)
			}
			return s.Print(struct {
				OK         bool                   `json:"ok"`
				Group      string                 `json:"group"`
				Topic      string                 `json:"topic"`
				Partitions []client.GroupProgress `json:"partitions"`
			}{true, args[0], topic.Topic, partitions}, g.Write)
		}),
	}
}

// serverLags asks the node for a consumer group's lag in each partition, if the topic has records of aborted
// transactions. Those records occupy offsets but do not count as lag. For other topics serverLags returns nil, and the
// caller computes the lag by subtracting offsets.
func serverLags(ctx context.Context, c *client.Client, topic client.Topic, group string) (map[int]int64, error) {
	if !slices.ContainsFunc(topic.Partitions, func(p client.Partition) bool { return p.Hidden > 0 }) {
		return nil, nil
	}
	groups, err := c.Groups(ctx, topic.Topic)
	lags := map[int]int64{}
	if i := slices.IndexFunc(groups, func(g client.Group) bool { return g.Group == group }); i >= 0 {
		for _, p := range groups[i].Partitions {
			lags[p.Partition] = p.Lag
		}
	}
	return lags, err
}

// noteHolds prints to standard error which open transactions keep consumers from reading newer records.
func noteHolds(s *cli.Session, holds ...client.Hold) {
	for _, h := range holds {
		fmt.Fprintf(s.Err, "leat: %v; \"leat transactions list\" says more\n", h)
	}
}

// warnPastEnd warns that a group receives no records because it has committed offsets past the end of a topic, or of
// the given partition.
func warnPastEnd(s *cli.Session, group, topic string, records int64, partition ...int) {
	where := topic
	for _, p := range partition {
		where += "/" + strconv.Itoa(p)
	}
	fmt.Fprintf(s.Err, "leat: %s has committed %s past the end of %s, and receives none until those exist: \"leat group reset %s %s\"\n",
		group, output.Plural(int(records), "record"), where, group, topic)
}

func newGroupCommit(s *cli.Session) *cobra.Command {
	var place partitionOffset
	c := &cobra.Command{
		Use:   "commit GROUP TOPIC --partition P --offset N",
		Short: "Commit the offset of the last record that a group has processed",
		Long: `Commit the offset of the last record that a group has processed in a partition. The group continues
with the next record. If the group has already committed a higher offset, the command keeps that
offset and prints it.`,
		Example: "  leat group commit billing flights --partition 0 --offset 41",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := place.check(cmd); err != nil {
				return err
			}
			done, err := c.Commit(cmd.Context(), args[1], args[0], place.partition, place.offset)
			note := ""
			if done.Offset != place.offset {
				note = ", further than asked for"
			}
			return s.PrintResponse(done.JSON(), err, output.Line("%s has processed %s/%d up to offset %d%s", args[0], args[1],
				place.partition, done.Offset, note))
		}),
	}
	place.flags(c, "offset of the last record processed")
	return c
}
