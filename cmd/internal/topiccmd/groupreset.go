package topiccmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

// groupReset has the arguments of a group reset command.
type groupReset struct {
	topic     string
	group     string
	partition int    // the partition to reset; -1 means all
	offset    int64  // offset of the last record that counts as processed
	from      string // the value of --from: the time from which the group resumes reading
	latest    bool
	given     bool // whether --offset was given
}

func newGroupReset(s *cli.Session) *cobra.Command {
	r := groupReset{}
	c := &cobra.Command{
		Use:   "reset GROUP TOPIC",
		Short: "Move the committed offsets of a group, forward or back",
		Long: `Move a group to another position in a topic. By default, the group goes back to the oldest record.
Use --from, --latest or --offset to choose a different position. Stop the group's consumers first,
or their next commit will undo the reset.`,
		Example: `  leat group reset billing flights
  leat group reset billing flights --from 2026-12-19T00:00:00Z
  leat group reset billing flights --partition 0 --offset 41
  leat group reset billing flights --latest`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r.group, r.topic, r.given = args[0], args[1], cmd.Flags().Changed("offset")
			switch {
			case cmd.Flags().Changed("partition") && r.partition < 0:
				return cli.Usagef("--partition has to be 0 or above")
			case r.given && (r.partition < 0 || r.offset < -1):
				return cli.Usagef("--offset has to be -1 or above and needs --partition")
			case r.given && (r.latest || r.from != "") || r.latest && r.from != "":
				return cli.Usagef("only one of --offset, --from and --latest can be given")
			}
			from, err := cli.ParseTime("--from", r.from)
			if err != nil {
				return err
			}
			return resetGroup(cmd.Context(), s, c, &r, from)
		}),
	}
	c.Flags().IntVar(&r.partition, "partition", -1, "partition to reset; all by default")
	c.Flags().Int64Var(&r.offset, "offset", -1, "offset of the last record that counts as processed, -1 for none")
	cli.SingleValued(c.Flags(), "partition")
	c.Flags().StringVar(&r.from, "from", "", "time to continue at, like 2026-12-19T00:00:00Z or seconds since 1970")
	c.Flags().BoolVar(&r.latest, "latest", false, "continue after the newest record")
	return c
}

func resetGroup(ctx context.Context, s *cli.Session, c *client.Client, r *groupReset, from time.Time) error {
	topic, err := c.Topic(ctx, r.topic)
	if err != nil {
		return err
	}
	type place struct {
		Partition int   `json:"partition"`
		Committed int64 `json:"committed_offset"`
	}
	places, text := []place{}, []string(nil)
	for _, p := range topic.Partitions {
		if r.partition >= 0 && p.Partition != r.partition {
			continue
		}
		last := int64(-1)
		switch {
		case r.given:
			last = r.offset
		case r.latest:
			last = p.Next - 1
		case !from.IsZero():
			page, err := c.Fetch(ctx, client.Fetch{Topic: r.topic, Partition: p.Partition, From: from, Limit: 1})
			if err != nil {
				return err
			}
			last = page.Next - int64(len(page.Records)) - 1
		}
		if _, err := c.ResetGroup(ctx, r.topic, r.group, p.Partition, last); err != nil {
			return err
		}
		places = append(places, place{p.Partition, last})
		text = append(text, fmt.Sprintf("%s continues at offset %d of %s/%d", r.group, last+1, r.topic, p.Partition))
	}
	if len(places) == 0 {
		return cli.Usagef("topic %s has no partition %d", r.topic, r.partition)
	}
	return s.Print(struct {
		OK         bool    `json:"ok"`
		Group      string  `json:"group"`
		Topic      string  `json:"topic"`
		Partitions []place `json:"partitions"`
	}{true, r.group, r.topic, places}, output.Line("%s", strings.Join(text, "\n")))
}

func newGroupDelete(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "delete GROUP TOPIC",
		Short: "Delete the committed offsets of a group in a topic",
		Long: `Delete the committed offsets of a group in a topic. If the group reads again, it begins at the
oldest record.`,
		Example: "  leat group delete billing flights",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			done, err := c.DeleteGroup(cmd.Context(), args[1], args[0])
			return s.PrintResponse(done.JSON(), err, output.Line("group %s of topic %s is deleted", args[0], args[1]))
		}),
	}
}
