// Package topiccmd has the commands for topics and their records: leat topic, produce, consume, group, queue,
// transactions, bench and tier.
package topiccmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/internal/howto"
	"leat/internal/usertext"
)

// Commands returns the commands of this package.
func Commands(s *cli.Session) []*cobra.Command {
	return []*cobra.Command{
		newTopic(s), newProduce(s), newConsume(s), newGroup(s), newQueue(s), newTransactions(s), newBench(s),
		newTier(s),
	}
}

func newTopic(s *cli.Session) *cobra.Command {
	commands := []*cobra.Command{newTopicCreate(s), newTopicList(s), newTopicDescribe(s), newTopicUpdate(s),
		newTopicRetention(s), newTopicDeleteBefore(s), newTopicDelete(s)}
	s.ClientFlags(commands...)
	return cli.Group("topic", "Create, describe, trim and delete topics", commands...)
}

func newTopicCreate(s *cli.Session) *cobra.Command {
	var partitions int
	var options client.TopicOptions
	var settings settingFlags
	c := &cobra.Command{
		Use:   "create TOPIC",
		Short: "Create a topic, unless it already exists with the same number of partitions",
		Example: `  leat topic create events
  leat topic create clicks --partitions 4
  leat topic create prices --compact --key-field item`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if cmd.Flags().Changed("partitions") {
				options.Partitions = &partitions
			}
			var err error
			if options.TopicSettings, err = settings.settings(cmd); err != nil {
				return err
			}
			created, err := c.CreateTopicWith(cmd.Context(), args[0], options)
			s.Warn(created.Warnings...)
			return s.PrintResponse(created.JSON(), err,
				output.Line("topic %s has %s", created.Topic, output.Plural(created.Partitions, "partition")))
		}),
	}
	c.Flags().IntVar(&partitions, "partitions", 8, "number of partitions; \"leat topic update\" adds some later")
	c.Flags().BoolVar(&options.Compact, "compact", false, "keep only the newest record of each key")
	c.Flags().StringVar(&options.KeyHash, "key-hash", "",
		"how keys choose a partition: xxhash, murmur2 or crc32, see docs/kafka.md (default: murmur2)")
	settings.add(c)
	return c
}

func newTopicUpdate(s *cli.Session) *cobra.Command {
	var partitions int
	var allowLoss bool
	var settings settingFlags
	c := &cobra.Command{
		Use:   "update TOPIC",
		Short: "Add partitions to a topic, or change its settings",
		Long: `Change the settings of a topic, or increase the number of its partitions. You cannot decrease it.
With more partitions, new records with a given key may go to a different partition than before.
Running queries also read the new partitions.`,
		Example: `  leat topic update flights --partitions 16
  leat topic update flights --key-field carrier`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			change, err := settings.change(cmd)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("partitions") || change == (client.TopicChange{}) {
				if partitions < 1 {
					return cli.Usagef("%q needs --partitions, from 1 on, or --enforce-schema, --key-field or --webhook",
						cmd.CommandPath())
				}
				change.Partitions = &partitions
			}
			change.AllowLoss = allowLoss
			done, err := c.ChangeTopic(cmd.Context(), args[0], change)
			for _, warning := range done.Warnings {
				fmt.Fprintf(s.Err, "leat: %s\n", howto.Commands(warning))
			}
			return s.PrintResponse(done.JSON(), err,
				output.Line("topic %s has %s%s", args[0], output.Plural(done.Partitions, "partition"),
					settingLines(args[0], done.TopicSettings)))
		}),
	}
	c.Flags().IntVar(&partitions, "partitions", 0, "new number of partitions")
	settings.add(c)
	cli.AllowLossFlag(c.Flags(), &allowLoss)
	return c
}

func newTopicList(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the topics",
		Example: "  leat topic list\n  leat topic list -o json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			list, err := c.Topics(cmd.Context())
			g := &output.Table{Header: []string{"TOPIC", "PARTITIONS", "CREATED"}}
			for _, t := range list.Topics {
				if t.Source != "" {
					g.Header = append(g.Header, "SOURCE")
					break
				}
			}
			for _, t := range list.Topics {
				g.Add([]any{t.Topic, t.Partitions, output.Time(t.CreatedMs), t.Source}[:len(g.Header)]...)
			}
			return s.PrintResponse(list.JSON(), err, g.Write)
		}),
	}
}

func newTopicDescribe(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "describe TOPIC",
		Short:   "Show the partitions of a topic: offsets, size, leader",
		Example: "  leat topic describe flights",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			topic, err := c.Topic(cmd.Context(), args[0])
			g := &output.Table{Header: []string{"PARTITION", "FIRST", "NEXT", "BYTES", "LEADER"}}
			if slices.ContainsFunc(topic.Partitions, func(p client.Partition) bool { return p.TieredBytes > 0 }) {
				g.Header = append(g.Header, "FIRST LOCAL", "TIERED BYTES")
			}
			for _, p := range topic.Partitions {
				g.Add([]any{p.Partition, p.First, p.Next, p.Bytes, p.Leader, p.Local, p.TieredBytes}[:len(g.Header)]...)
				if p.HeldBy != nil {
					noteHolds(s, *p.HeldBy)
				}
			}
			return s.PrintResponse(topic.JSON(), err, func(w io.Writer) error {
				if topic.Source != "" {
					fmt.Fprintf(w, "%s belongs to source %s\n\n", topic.Topic, topic.Source)
				}
				if lines := settingLines(topic.Topic, topic.TopicSettings); lines != "" {
					fmt.Fprintf(w, "topic %s%s\n\n", topic.Topic, lines)
				}
				return g.Write(w)
			})
		}),
	}
}

func newTopicDelete(s *cli.Session) *cobra.Command {
	var allowLoss bool
	c := &cobra.Command{
		Use:     "delete TOPIC",
		Short:   "Delete a topic and its records",
		Long:    "Delete a topic and its records. That is refused while a query, a table or a view uses the topic.",
		Example: "  leat topic delete flights --allow-loss",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			remove := c.DeleteTopic
			if allowLoss {
				remove = c.DeleteTopicWithLoss
			}
			done, err := remove(cmd.Context(), args[0])
			return s.PrintResponse(done.JSON(), err, output.Line("topic %s is deleted", args[0]))
		}),
	}
	cli.AllowLossFlag(c.Flags(), &allowLoss)
	return c
}

const retentionHelp = `Limit the age (--ttl) and the size (--max-bytes) of each partition of a topic. Add --partition to
set the limits of one partition, or use the topic '*' to set the default for all topics.

A limit that you omit stays as it is. With --inherit, a partition gets it from its topic instead,
and a topic from '*'.

With --cleanup compact, the limits do not apply, and the topic keeps the newest record of each key.
With --cleanup compact,delete, the topic is compacted and the limits apply too.

If the nodes have --tier-to, records move to that object store after a day. --local-ttl,
--local-bytes and --tier change that.`

func newTopicRetention(s *cli.Session) *cobra.Command {
	var ttl time.Duration
	var maxBytes int64
	var partition int
	var inherit bool
	var cleanup string
	var tiering tierFlags
	c := &cobra.Command{
		Use:   "retention TOPIC",
		Short: "Limit the age and size of a topic",
		Long:  retentionHelp,
		Example: `  leat topic retention flights --ttl 7d --max-bytes 1073741824
  leat topic retention flights --partition 0 --max-bytes 0
  leat topic retention flights --inherit
  leat topic retention prices --cleanup compact
  leat topic retention flights --local-ttl 1h
  leat topic retention '*' --ttl 720h`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			flags := cmd.Flags()
			policy := client.Retention{Topic: args[0], Inherit: inherit, Cleanup: strings.ReplaceAll(cleanup, " ", "")}
			if flags.Changed("ttl") {
				if ttl < 0 || ttl > 0 && ttl < time.Millisecond {
					return cli.Usagef("--ttl has to be 0 or from 1ms on")
				}
				policy.TTL = &ttl
			}
			if flags.Changed("max-bytes") {
				policy.MaxBytes = &maxBytes
			}
			if flags.Changed("partition") {
				policy.Partition = &partition
			}
			var err error
			if policy.Tiering, err = tiering.change(cmd); err != nil {
				return err
			}
			bounds := policy.TTL != nil || policy.MaxBytes != nil || cleanup != "" || policy.Tiering != client.Tiering{}
			if !inherit && !bounds {
				return cli.Usagef("%q needs --ttl, --max-bytes, --cleanup or --inherit", cmd.CommandPath())
			}
			set, err := c.SetRetention(cmd.Context(), policy)
			s.Warn(set.Warnings...)
			return s.PrintResponse(set.JSON(), err, retentionLine(&set, policy))
		}),
	}
	cli.DurationVar(c.Flags(), &ttl, "ttl", 0, "maximum age of records, like 7d; 0 for no limit")
	cli.SizeVar(c.Flags(), &maxBytes, "max-bytes", 0, "maximum size of each partition on disk; 0 for no limit")
	c.Flags().IntVar(&partition, "partition", 0, "only this partition")
	cli.SingleValued(c.Flags(), "partition")
	c.Flags().StringVar(&cleanup, "cleanup", "", "how old records are removed: delete, compact or compact,delete")
	cli.CommaList(c.Flags(), "cleanup")
	c.Flags().BoolVar(&inherit, "inherit", false, "take the limits that you omit from the topic or from '*'")
	tiering.add(c)
	return c
}

// retentionLine returns a function that prints the retention policy that was just set. For a limit that is inherited
// from a broader policy, it prints no value, because the response does not include one.
func retentionLine(set *client.Retained, policy client.Retention) func(io.Writer) error {
	where := "topic " + set.Topic
	if set.Topic == "*" {
		where = "every topic without a policy of its own"
	}
	if set.Partition != nil {
		where += fmt.Sprintf(" in partition %d", *set.Partition)
	}
	age, size := "of any age", "whatever their size"
	if policy.TTL == nil && set.Topic != "*" {
		age = "of any age that a wider policy allows"
	}
	if policy.MaxBytes == nil && set.Topic != "*" {
		size = "as many as a wider policy allows"
	}
	if set.TTLMs > 0 {
		age = "not older than " + (time.Duration(set.TTLMs) * time.Millisecond).String()
	}
	if set.MaxBytes > 0 {
		size = "the newest " + usertext.Thousands(set.MaxBytes) + " bytes of a partition"
	}
	keeps := fmt.Sprintf("%s keeps records %s, %s", where, age, size)
	if policy.Cleanup == "compact" {
		keeps = where + " keeps the newest record of each key"
	}
	switch {
	case policy.Tiering == client.Tiering{}:
		return output.Line("%s", keeps)
	case policy.TTL == nil && policy.MaxBytes == nil && policy.Cleanup == "":
		return output.Line("%s %s", where, tierSentence(set))
	}
	return output.Line("%s\nit %s", keeps, tierSentence(set))
}

func newTopicDeleteBefore(s *cli.Session) *cobra.Command {
	var place partitionOffset
	c := &cobra.Command{
		Use:   "delete-before TOPIC --partition P --offset N",
		Short: "Delete the records of a partition below an offset, for good",
		Long: `Permanently delete the records of a partition below an offset. Records are stored in large files,
and disk space is freed only when all records of a file have been deleted.`,
		Example: "  leat topic delete-before flights --partition 0 --offset 100",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := place.check(cmd); err != nil {
				return err
			}
			done, err := c.DeleteBefore(cmd.Context(), args[0], place.partition, place.offset)
			return s.PrintResponse(done.JSON(), err, output.Line("%s of %s/%d are deleted, %s bytes of disk given back",
				output.Plural(int(done.Records), "record"), args[0], place.partition, usertext.Thousands(done.Bytes)))
		}),
	}
	place.flags(c, "the first offset to keep")
	return c
}

// partitionOffset has the flags --partition and --offset, both of which are required.
type partitionOffset struct {
	partition int
	offset    int64
}

func (p *partitionOffset) flags(c *cobra.Command, meaning string) {
	c.Flags().IntVar(&p.partition, "partition", 0, "partition")
	c.Flags().Int64Var(&p.offset, "offset", 0, meaning)
	cli.SingleValued(c.Flags(), "partition")
}

func (p *partitionOffset) check(c *cobra.Command) error {
	if flags := c.Flags(); !flags.Changed("partition") || !flags.Changed("offset") || p.partition < 0 || p.offset < 0 {
		return cli.Usagef("%q needs --partition and --offset, from 0 on", c.CommandPath())
	}
	return nil
}
