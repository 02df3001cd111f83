package main

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"leat/client"
	"leat/cmd/internal/output"
	"leat/cmd/internal/rows"
	"leat/queries/engine/checkpoint"
)

// nodeRun has the arguments of "leat query run" without --input.
type nodeRun struct {
	spec        string
	to          string // file for the rows
	timeout     time.Duration
	formatGiven bool // -o is set
}

// check refuses the flags that apply only to a run over files, and invalid values of the others.
func (r nodeRun) check(cmd *cobra.Command, s *session) (err error) {
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		isSetting := f.Annotations[envAnnotation] != nil // it may come from the environment
		if f.Changed && !isSetting && !slices.Contains([]string{"to", "timeout"}, f.Name) {
			err = usage("--%s applies only to files: add --input FILE, or leave it out to run the query on a node", f.Name)
		}
	})
	switch {
	case r.timeout < time.Millisecond || r.timeout > time.Hour:
		return usage("--timeout has to be between 1ms and 1h")
	case r.to != "" && r.formatGiven && s.format == output.FormatTable:
		return errTableToFile()
	case r.to != "" && rows.FileKind(r.to) == "":
		return errFileKind()
	}
	return err
}

// run runs the spec on a node, and prints the rows and the summary like a run over files.
func (r nodeRun) run(cmd *cobra.Command, s *session) error {
	if err := r.check(cmd, s); err != nil {
		return err
	}
	text, err := s.readSpec(r.spec)
	if err != nil {
		return err
	}
	c, err := s.client()
	if err != nil {
		return err
	}
	defer c.Close()
	began := time.Now()
	result, err := c.Queries().Run(cmd.Context(), wrapSQL(text), r.timeout)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Code == "unknown_topic" {
		advised := *classify(err)
		advised.text += "\nTo read a file instead of a topic on the node, add --input FILE."
		return &advised
	}
	if err != nil {
		return err
	}
	counts := engineCounts(result.Counts)
	if counts.In > 0 { // an empty topic is no mistake, unlike an empty file
		err = unusable(counts, result.DeadLetters)
	}
	if err == nil {
		err = r.write(cmd.Context(), s, result.Rows)
	}
	out := runOutput{warnings: result.Warnings, onNode: true}
	out.dead.first = result.DeadLetters[:min(len(result.DeadLetters), keptDropped)]
	return errors.Join(out.sumUp(s, counts, time.Since(began)), err)
}

func (r nodeRun) write(ctx context.Context, s *session, results []json.RawMessage) error {
	each := func(put func(row []byte) error) error {
		for _, row := range results {
			if err := put(row); err != nil {
				return err
			}
		}
		return nil
	}
	if r.to != "" {
		_, err := s.writeRows(ctx, s.path(r.to), "run", nil, each)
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
