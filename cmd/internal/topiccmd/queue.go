package topiccmd

import (
	"context"
	"fmt"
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
	var delay time.Duration
	nack := newSettleCommand(s, "nack", "Return records to the queue",
		"Return records to the queue: a worker receives them again, at once or after --delay.",
		func(q client.Queue, ctx context.Context, jobs ...client.Job) (client.Settled, error) {
			return q.Nack(ctx, delay, jobs...)
		})
	cli.DurationVar(nack.Flags(), &delay, "delay", 0, "time before a worker receives them again")
	var lease time.Duration
	extend := newSettleCommand(s, "extend", "Extend the leases of records",
		"Extend the leases of records that need more time. The new leases last for --lease, counted from now.",
		func(q client.Queue, ctx context.Context, jobs ...client.Job) (client.Settled, error) {
			if lease < time.Millisecond {
				return client.Settled{}, cli.Usagef("--lease has to be 1ms or more")
			}
			done, err := q.Extend(ctx, lease, jobs...)
			return client.Settled(done), err
		})
	cli.DurationVar(extend.Flags(), &lease, "lease", 30*time.Second, "how long no other worker receives the records")
	commands := []*cobra.Command{newQueueTake(s), ack, nack, extend, newQueueRetry(s)}
	s.ClientFlags(commands...)
	return cli.Group("queue", "Distribute the records of a topic among workers, one by one", commands...)
}

func newQueueTake(s *cli.Session) *cobra.Command {
	o := client.TakeOptions{}
	c := &cobra.Command{
		Use:   "take TOPIC GROUP",
		Short: "Take records that no other worker receives",
		Long: `Take records from a work queue. They are leased to you, so no other worker of the group receives
them until the lease ends. Acknowledge each processed record with "leat queue ack", or ask for more
time with "leat queue extend".

A record that is not acknowledged in time is delivered again. After the number of deliveries in
--attempts, it is moved to the topic TOPIC.GROUP.dead.`,
		Example: "  leat queue take flights mail\n  leat queue take flights mail --lease 10m -o json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if o.Limit < 1 || o.Attempts < 1 || o.Lease < time.Millisecond {
				return cli.Usagef("--limit and --attempts have to be above 0, --lease 1ms or more")
			}
			taken, err := takeJobs(cmd.Context(), c.Queue(args[0], args[1]), o)
			if err != nil {
				return err
			}
			noteHolds(s, taken.HeldBy...)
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
	c.Flags().IntVar(&o.Attempts, "attempts", 5, "how often a record is handed out")
	cli.DurationVar(c.Flags(), &o.Lease, "lease", 30*time.Second, "how long no other worker receives the records")
	cli.DurationVar(c.Flags(), &o.Wait, "wait", 0, "how long to wait for a record")
	return c
}

func newQueueRetry(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "retry TOPIC GROUP",
		Short: "Put the dead letters of a queue back into its topic",
		Long: `Put a work queue's dead letters back into TOPIC, with their original partitions, keys and headers.
They are appended as new records, so all groups that read TOPIC receive them.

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
			}{true, records}, output.Line("%s back in %s", output.Plural(records, "dead letter"), args[0]))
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
		case o.Wait < time.Millisecond || len(taken.Jobs) > 0:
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
		body = fmt.Appendf(append(body, record[:len(record)-1]...), `,"attempt":%d}`, j.Attempt)
		key := "-"
		if j.Key != nil {
			key = string(j.Key)
		}
		t.Add(fmt.Sprintf("%d/%d", j.Partition, j.Offset), j.Attempt, key, string(j.Value))
	}
	body = fmt.Appendf(body, `],"count":%d}`, len(jobs))
	return s.PrintResponse(body, nil, t.Write)
}

// newSettleCommand returns one of the queue commands ack, nack and extend. The command passes the leased records that
// its PARTITION/OFFSET arguments identify to the callback settle.
func newSettleCommand(s *cli.Session, name, short, long string,
	settle func(client.Queue, context.Context, ...client.Job) (client.Settled, error)) *cobra.Command {
	return &cobra.Command{
		Use:     name + " TOPIC GROUP PARTITION/OFFSET...",
		Short:   short,
		Long:    long + "\n\"leat queue take\" prints the PARTITION/OFFSET of each record.",
		Example: "  leat queue " + name + " flights mail 0/41 0/43",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			var jobs []client.Job
			for _, text := range args[2:] {
				partition, offset, _ := strings.Cut(text, "/")
				p, err := strconv.Atoi(partition)
				o, err2 := strconv.ParseInt(offset, 10, 64)
				if err != nil || err2 != nil || p < 0 || o < 0 {
					return cli.Usagef("a record is PARTITION/OFFSET like 0/41, not %q", text)
				}
				jobs = append(jobs, client.Job{Record: client.Record{Partition: p, Offset: o}})
			}
			done, err := settle(c.Queue(args[0], args[1]), cmd.Context(), jobs...)
			return s.PrintResponse(done.JSON(), err, output.Line("%d of %s", done.Count, output.Plural(len(jobs), "record")))
		}),
	}
}
