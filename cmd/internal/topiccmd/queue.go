package topiccmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

func newQueue(s *cli.Session) *cobra.Command {
	ack := newSettleCommand(s, "ack", "Acknowledge processed records",
		"Acknowledge processed records: no worker receives them again.", client.Queue.Ack)
	var failure client.Failure
	nack := newSettleCommand(s, "nack", "Return records to the queue, or give them up",
		"Return records to the queue: a worker receives them again, after --delay or the backoff of the queue.\n"+
			"At their last attempt, or with --give-up, they become dead letters.",
		func(q client.Queue, ctx context.Context, jobs ...client.Job) (client.Settled, error) {
			return q.Fail(ctx, failure, jobs...)
		})
	cli.DurationVar(nack.Flags(), &failure.Delay, "delay", 0, "time before a worker receives them again")
	nack.Flags().BoolVar(&failure.GiveUp, "give-up", false, "make them dead letters now")
	nack.Flags().StringVar(&failure.Reason, "reason", "", "why they have failed, for the header leat-reason")
	nack.MarkFlagsMutuallyExclusive("delay", "give-up")
	var lease time.Duration
	extend := newSettleCommand(s, "extend", "Extend the leases of records",
		"Extend the leases of records that need more time. The new leases last for --lease, counted from now.",
		func(q client.Queue, ctx context.Context, jobs ...client.Job) (client.Settled, error) {
			done, err := q.Extend(ctx, lease, jobs...)
			return client.Settled(done), err
		})
	leaseFlag(extend, &lease)
	commands := []*cobra.Command{newQueueTake(s), ack, nack, extend, newQueueRetry(s), newQueueSet(s)}
	s.ClientFlags(commands...)
	return cli.Group("queue", "Distribute the records of a topic among workers, one by one", commands...)
}

// leaseFlag adds the flag --lease to a command. Without it, lease is 0.
func leaseFlag(c *cobra.Command, lease *time.Duration) {
	cli.DurationVar(c.Flags(), lease, "lease", 0,
		"how long no other worker receives the records (default: the setting of the queue, or 30s)")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("lease") && *lease < time.Millisecond {
			return cli.Usagef("--lease has to be 1ms or more")
		}
		return run(cmd, args)
	}
}

func newQueueSet(s *cli.Session) *cobra.Command {
	var settings client.QueueSettings
	var lease time.Duration
	var backoff []time.Duration
	c := &cobra.Command{
		Use:   "set TOPIC GROUP",
		Short: "Replace the settings of a queue",
		Long: `Replace all settings of a work queue: those without a flag get their defaults. TOPIC and the topic
for dead letters are created if they are missing.`,
		Example: "  leat queue set jobs mail --attempts 8 --backoff 1s,1m --ordered",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if settings.MaxAttempts < 1 || lease < time.Millisecond {
				return cli.Usagef("--attempts has to be above 0, --lease 1ms or more")
			}
			settings.LeaseMs = lease.Milliseconds()
			for _, pause := range backoff {
				settings.BackoffMs = append(settings.BackoffMs, pause.Milliseconds())
			}
			done, err := c.Queue(args[0], args[1]).Configure(cmd.Context(), settings)
			return s.PrintResponse(done.JSON(), err, output.Line("queue %s of %s: dead letters go to %s after %s",
				args[1], args[0], done.Queue.DeadTopic, output.Plural(done.Queue.MaxAttempts, "attempt")))
		}),
	}
	c.Flags().IntVar(&settings.MaxAttempts, "attempts", 5, "how often a record is handed out")
	cli.DurationVar(c.Flags(), &lease, "lease", 30*time.Second, "how long no other worker receives a record")
	c.Flags().DurationSliceVar(&backoff, "backoff", nil, "pauses after successive failures; the last one repeats")
	c.Flags().StringVar(&settings.DeadTopic, "dead-topic", "", "topic for dead letters (default TOPIC.GROUP.dead)")
	c.Flags().BoolVar(&settings.Ordered, "ordered", false, "hand out only the oldest unfinished record of each key")
	return c
}

func newQueueTake(s *cli.Session) *cobra.Command {
	o := client.TakeOptions{}
	c := &cobra.Command{
		Use:   "take TOPIC GROUP",
		Short: "Take records that no other worker receives",
		Long: `Take records from a work queue. They are leased to you, so no other worker of the group receives
them until the lease ends. Acknowledge each processed record with "leat queue ack", or ask for more
time with "leat queue extend".

A record that is not acknowledged in time is delivered again. After its last attempt, it is moved to
the topic TOPIC.GROUP.dead. "leat queue set" changes both.`,
		Example: "  leat queue take flights mail\n  leat queue take flights mail --lease 10m -o json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if o.Limit < 1 || cmd.Flags().Changed("attempts") && o.Attempts < 1 {
				return cli.Usagef("--limit and --attempts have to be above 0")
			}
			taken, err := takeJobs(cmd.Context(), c.Queue(args[0], args[1]), o)
			if err != nil {
				return err
			}
			noteHolds(s, taken.HeldBy...)
			warnOfQueue(s, &taken)
			for _, j := range taken.Jobs {
				if j.Reason != "" {
					s.Warn(fmt.Sprintf("record %d/%d is not decoded: %s", j.Partition, j.Offset, j.Reason))
				}
			}
			return printJobs(s, taken.Jobs)
		}),
	}
	c.Flags().IntVar(&o.Limit, "limit", 1, "most records to take")
	c.Flags().BoolVar(&o.Decode, "decode", false, "print Avro and Protobuf as JSON text")
	c.Flags().IntVar(&o.Attempts, "attempts", 0,
		"how often a record is handed out if the queue has no settings (default 5)")
	leaseFlag(c, &o.Lease)
	cli.DurationVar(c.Flags(), &o.Wait, "wait", 0, "how long to wait for a record")
	return c
}

// warnOfQueue prints what a queue has lost, and why it hands out nothing.
func warnOfQueue(s *cli.Session, taken *client.Taken) {
	for _, text := range taken.Warnings {
		s.Warn(text)
	}
	if taken.Skipped > 0 {
		s.Warn("the queue has lost " + output.Plural(int(taken.Skipped), "unfinished record") + " to retention or deletion")
	}
	switch taken.Blocked {
	case "window":
		s.Warn("the queue is blocked: too many records of a partition are leased, or wait for their key")
	case "memory":
		s.Warn("the queue is blocked: it has no memory for more delayed records")
	}
}

func newQueueRetry(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "retry TOPIC GROUP",
		Short: "Hand out the dead letters of a queue again",
		Long: `Hand out a work queue's dead letters again, with their original partitions, offsets, keys and headers.
Nothing is appended to TOPIC, so its other readers do not notice.

The dead letters also stay in the topic TOPIC.GROUP.dead. The command commits its progress there
under the name GROUP, so you can repeat it after a failure.`,
		Example: "  leat queue retry flights mail",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			records, err := c.Queue(args[0], args[1]).Retry(cmd.Context())
			if err != nil {
				return err
			}
			return s.Print(struct {
				OK      bool `json:"ok"`
				Retried int  `json:"retried"`
			}{true, records}, output.Line("%s back in queue %s", output.Plural(records, "dead letter"), args[1]))
		}),
	}
}

// takeJobs leases records from a queue. It waits up to o.Wait for records, even if the server restarts meanwhile. The
// first request does not wait, so that an unreachable server is reported at once.
func takeJobs(ctx context.Context, q client.Queue, o client.TakeOptions) (client.Taken, error) {
	end := time.Now().Add(o.Wait)
	o.Wait = 0
	var outage cli.Outage
	for reached := false; ; reached = true {
		taken, err := q.Poll(ctx, o)
		o.Wait = time.Until(end)
		switch {
		case o.Wait < time.Millisecond || len(taken.Jobs) > 0 || taken.Skipped > 0:
			return taken, err
		case reached && outage.Retry(ctx, err):
			continue
		case err != nil:
			return taken, err
		}
	}
}

// printJobs prints the records that "leat queue take" has leased.
func printJobs(s *cli.Session, jobs []client.Job) error {
	t := &output.Table{Header: []string{"RECORD", "ATTEMPT", "KEY", "VALUE"}}
	body := []byte(`{"messages":[`)
	for i, j := range jobs {
		if i > 0 {
			body = append(body, ',')
		}
		record, err := recordJSON(&j.Record)
		if err != nil {
			return err
		}
		body = fmt.Appendf(append(body, record[:len(record)-1]...), `,"attempt":%d,"receipt":%q}`, j.Attempt, j.Receipt)
		key := "-"
		if j.Key != nil {
			key = string(j.Key)
		}
		t.Add(fmt.Sprintf("%d/%d", j.Partition, j.Offset), j.Attempt, key, string(j.Value))
	}
	body = fmt.Appendf(body, `],"count":%d}`, len(jobs))
	return s.PrintResponse(body, nil, t.Write)
}

// minReceiptLength tells receipts from mistyped offsets. Every receipt has a checksum, a topic and a group.
const minReceiptLength = 12

// newSettleCommand returns one of the queue commands ack, nack and extend. The command passes the leased records that
// its arguments identify to the callback settle.
func newSettleCommand(s *cli.Session, name, short, long string,
	settle func(client.Queue, context.Context, ...client.Job) (client.Settled, error)) *cobra.Command {
	return &cobra.Command{
		Use:   name + " TOPIC GROUP PARTITION/OFFSET...",
		Short: short,
		Long: long + "\n\"leat queue take\" prints the PARTITION/OFFSET of each record. With -o json it also prints\n" +
			"a receipt, which can stand in its place, and does nothing once the record is leased again.",
		Example: "  leat queue " + name + " flights mail 0/41 0/43",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			var jobs []client.Job
			for _, text := range args[2:] {
				partition, offset, isPlace := strings.Cut(text, "/")
				if !isPlace && len(text) >= minReceiptLength {
					jobs = append(jobs, client.Job{Receipt: text})
					continue
				}
				p, err := strconv.Atoi(partition)
				o, err2 := strconv.ParseInt(offset, 10, 64)
				if err != nil || err2 != nil || p < 0 || o < 0 {
					return cli.Usagef("a record is PARTITION/OFFSET like 0/41, not %q", text)
				}
				jobs = append(jobs, client.Job{Record: client.Record{Partition: p, Offset: o}})
			}
			if slices.ContainsFunc(jobs, func(j client.Job) bool { return (j.Receipt == "") != (jobs[0].Receipt == "") }) {
				return cli.Usagef("name all records by PARTITION/OFFSET, or all by their receipts")
			}
			done, err := settle(c.Queue(args[0], args[1]), cmd.Context(), jobs...)
			return s.PrintResponse(done.JSON(), err, output.Line("%d of %s", done.Count, output.Plural(len(jobs), "record")))
		}),
	}
}
