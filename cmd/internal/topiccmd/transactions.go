package topiccmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

func newTransactions(s *cli.Session) *cobra.Command {
	commands := []*cobra.Command{newTransactionList(s), newTransactionAbort(s)}
	s.ClientFlags(commands...)
	return cli.Group("transactions", "List and abort the open transactions of Kafka's producers", commands...)
}

func newTransactionList(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the open transactions",
		Long: `List the open transactions of Kafka's producers, the oldest first. WITHHELD is the number of records
that readers cannot see until the transaction ends.`,
		Example: "  leat transactions list\n  leat transactions list -o json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			list, err := c.Transactions(cmd.Context())
			g := &output.Table{Header: []string{"ID", "STATE", "AGE", "TIMEOUT", "WITHHELD", "TOPICS"}}
			for _, t := range list.Transactions {
				var topics []string
				for _, p := range t.Partitions {
					topics = append(topics, p.Topic)
				}
				slices.Sort(topics)
				age, timeout := time.Duration(t.AgeMs)*time.Millisecond, time.Duration(t.DeadlineMs-t.StartedMs)*time.Millisecond
				g.Add(t.ID, t.State, age.Round(time.Second), timeout, t.Withheld,
					cmp.Or(strings.Join(slices.Compact(topics), ", "), "-"))
			}
			s.Warn(list.Warnings...)
			if list.Truncated {
				s.Warn(fmt.Sprintf("only the %d oldest transactions are listed", len(list.Transactions)))
			}
			return s.PrintResponse(list.JSON(), err, g.Write)
		}),
	}
}

func newTransactionAbort(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "abort TRANSACTIONAL_ID",
		Short: "Abort an open transaction",
		Long: `Abort the open transaction of a transactional ID, so that the readers of its partitions can
continue. The transaction's records and offset commits are discarded, and its producer gets an
error.

Do not abort the transaction of a Flink job that will resume from a checkpoint. The job expects to
commit the transaction when it resumes, and does not write the records again, so they would be lost.`,
		Example: "  leat transactions abort billing-1",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			done, err := c.AbortTransaction(cmd.Context(), args[0])
			return s.PrintResponse(done.JSON(), err, output.Line("the transaction of %q is aborted", args[0]))
		}),
	}
}
