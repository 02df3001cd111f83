package querycmd

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
	"leat/cmd/internal/outputfile"
	"leat/cmd/internal/rows"
	"leat/queries/stored/checkpoint"
)

// nodeRun has the arguments of "leat query run" without --input.
type nodeRun struct {
	spec        string
	to          string // the file to which result rows are written
	timeout     time.Duration
	formatGiven bool // whether the --output flag was set
}

// check validates the flags for running a query on a node. Flags that apply only to local input files are an error.
func (r nodeRun) check(cmd *cobra.Command, s *cli.Session) (err error) {
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		// A flag that the environment can set is exempt, because the user may not have passed it to this command.
		isSetting := cli.EnvVars(f) != nil
		if f.Changed && !isSetting && !slices.Contains([]string{"to", "timeout"}, f.Name) {
			err = cli.Usagef("--%s applies only to files: add --input FILE, or leave it out to run the query on a node", f.Name)
		}
	})
	switch {
	case r.timeout < time.Millisecond || r.timeout > time.Hour:
		return cli.Usagef("--timeout has to be between 1ms and 1h")
	case r.to != "" && r.formatGiven && s.Format == output.FormatTable:
		return errTableToFile()
	case r.to != "" && rows.FileKind(r.to) == "":
		return outputfile.ErrExtension()
	}
	return err
}

// run runs the spec on a node, and prints the rows and the summary like a run over files.
func (r nodeRun) run(cmd *cobra.Command, s *cli.Session) error {
	if err := r.check(cmd, s); err != nil {
		return err
	}
	text, err := input.ReadSpec(s, r.spec)
	if err != nil {
		return err
	}
	c, err := s.Client()
	if err != nil {
		return err
	}
	defer c.Close()
	began := time.Now()
	result, err := c.Queries().Run(cmd.Context(), wrapSQL(text), r.timeout)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Code == "unknown_topic" {
		advised := *cli.Classify(err)
		advised.Text += "\nTo read a file instead of a topic on the node, add --input FILE."
		return &advised
	}
	if err != nil {
		return err
	}
	counts := engineCounts(result.Counts)
	if counts.In > 0 { // an empty topic is not an error, unlike an empty file
		err = checkUsable(counts, result.DeadLetters)
	}
	if err == nil {
		err = r.write(cmd.Context(), s, result.Rows)
	}
	out := runOutput{warnings: result.Warnings, onNode: true}
	out.dead.first = result.DeadLetters[:min(len(result.DeadLetters), maxRejectsShown)]
	return errors.Join(out.printSummary(s, counts, time.Since(began)), err)
}

func (r nodeRun) write(ctx context.Context, s *cli.Session, results []json.RawMessage) error {
	each := func(put func(row []byte) error) error {
		for _, row := range results {
			if err := put(row); err != nil {
				return err
			}
		}
		return nil
	}
	if r.to != "" {
		_, err := outputfile.Write(ctx, s, s.ExpandPath(r.to), "run", nil, each)
		return err
	}
	w := newRowWriter(s, r.formatGiven)
	return errors.Join(each(w.put), w.flush())
}

func engineCounts(c client.RowCounts) checkpoint.RowCounts {
	return checkpoint.RowCounts{
		In: c.In, Used: c.Used, Filtered: c.Filtered, Late: c.Late, DeadLettered: c.Dead, Out: c.Out,
		FailedPanes: c.FailedPanes,
	}
}
