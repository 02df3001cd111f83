package querycmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
	"leat/cmd/server"
	"leat/codecs/recordfile"
	"leat/connectors"
	"leat/internal/howto"
	"leat/queries/adhoc/filerun"
)

func newQueryTest(s *cli.Session) *cobra.Command {
	var inputs, namespaces []string
	var update bool
	var now string
	var tables input.CSVFlags
	c := &cobra.Command{
		Use:   "test DIR|SPEC.json...",
		Short: "Run queries over files and compare their rows with the expected ones",
		Long: `Run test cases of queries, without a server, and show how their rows differ from the expected ones.
A case is a set of files with the same NAME:

  NAME.json                 the spec
  NAME.input.ndjson         its input; NAME.input.TOPIC.ndjson if there are several topics
  NAME.kv.NAMESPACE.ndjson  what a lookup reads: lines {"key": TEXT, "value": JSON}
  NAME.now                  the value of now(), like 2024-03-05T14:07:00Z, if the spec uses it
  NAME.expected.ndjson      the expected rows, in this order
  NAME.late.ndjson          the expected late rows, if any
  NAME.dead_letters.ndjson  the expected dead letters, if any

An input may also be .csv, .tsv, .jsonl, .avro or .parquet, and may be compressed (.gz, .zst).

If you name a directory, each .json file in it is the spec of a case. The directory may also have a
file inputs.json, which lists the inputs that all cases share, as paths or patterns relative to the
directory. The flags --input, --kv and --now take precedence. inputs.json has this form:

  {"TOPIC": "FILE", "kv:NAMESPACE": "FILE", "now()": "TIME"}

The exit code is 1 if a case fails. --update overwrites the expected rows with the actual ones, so
review the changes before you commit them.`,
		Example: `  leat query test delays_by_day.json --input flights=flights.ndjson.gz --update
  leat query test delays_by_day.json --input flights=flights.ndjson.gz`,
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveDefault
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := sharedInputs(s, inputs, namespaces)
			if err != nil {
				return err
			}
			hints, err := tables.Hints()
			if err != nil {
				return err
			}
			nowMs, err := readNow(now)
			if err != nil {
				return err
			}
			cases, err := filerun.FindCases(args, files)
			if err != nil {
				return err
			}
			for i := range cases {
				cases[i].Hints, cases[i].NowMs = hints, nowMs
				cases[i].Find = func(name string) ([]recordfile.File, error) { return input.Find(s, name) }
			}
			return runTestCases(cmd.Context(), s, cases, update)
		},
	}
	c.Flags().StringArrayVar(&inputs, "input", nil, "TOPIC=FILE to read in all cases")
	c.Flags().StringArrayVar(&namespaces, "kv", nil, "NAMESPACE=FILE with what lookups read in all cases")
	c.Flags().StringVar(&now, "now", "", "value of now() in all cases, epoch ms or like 2024-03-05T14:07:00Z")
	c.Flags().BoolVar(&update, "update", false, "overwrite the expected rows with the actual ones")
	tables.Register(c)
	return c
}

// sharedInputs parses the values of --input and --kv, which apply to all test cases. It returns a map from input name
// to file, with the same keys as in a test case's inputs.json.
func sharedInputs(s *cli.Session, inputs, namespaces []string) (map[string]string, error) {
	files := map[string]string{}
	for i, text := range slices.Concat(inputs, namespaces) {
		name, file := splitInput(text)
		flag, form, key := "--input", "TOPIC=FILE here", name
		if i >= len(inputs) {
			flag, form, key = "--kv", "NAMESPACE=FILE", filerun.KVInput(name)
		}
		if name == "" {
			return nil, cli.Usagef("%s takes %s, not %q", flag, form, text)
		}
		if other, given := files[key]; given && other != s.ExpandPath(file) {
			return nil, cli.Usagef("%s is given more than once for %q, which can have only one file", flag, name)
		}
		files[key] = s.ExpandPath(file)
	}
	return files, nil
}

// caseReport is the output of leat query test.
type caseReport struct {
	OK     bool             `json:"ok"`
	Passed int              `json:"passed"`
	Failed int              `json:"failed"`
	Cases  []filerun.Result `json:"cases"`
}

func runTestCases(ctx context.Context, s *cli.Session, cases []filerun.Case, update bool) error {
	report := caseReport{Cases: []filerun.Result{}}
	for i := range cases {
		r := cases[i].Run(ctx, server.WallClock{}, connectors.SinkKinds(), update)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if r.OK {
			report.Passed++
		} else {
			report.Failed++
		}
		report.Cases = append(report.Cases, r)
		if s.Format == output.FormatTable {
			if err := drawTestCase(s, &r); err != nil {
				return err
			}
		}
	}
	report.OK = report.Failed == 0
	err := s.Print(report, func(w io.Writer) error {
		if !report.OK {
			return nil // print nothing: the error returned below reports how many cases failed
		}
		return output.Line("%s passed", output.Plural(report.Passed, "case"))(w)
	})
	if err != nil || report.OK {
		return err
	}
	return &cli.Error{Exit: cli.ExitFailure, Code: "test_failed",
		Text: fmt.Sprintf("%d of %s failed", report.Failed, output.Plural(len(cases), "case"))}
}

func drawTestCase(s *cli.Session, r *filerun.Result) error {
	if r.OK {
		fmt.Fprintf(s.Text(), "ok    %s, %s\n", r.Name, output.Plural(int(r.Rows.Out), "row"))
	} else {
		fmt.Fprintf(s.Text(), "FAIL  %s\n", r.File)
	}
	for _, warning := range r.Warnings {
		s.Warn(r.Name + ": " + warning)
	}
	for _, file := range r.Updated {
		fmt.Fprintf(s.Text(), "      %s is written\n", file)
	}
	if problems := filerun.Problems(r.Err); problems != nil {
		for _, p := range problems {
			fmt.Fprintf(s.Text(), "      %d:%d %s: %s\n", p.Line, p.Column, cmp.Or(p.Pointer, "(the spec)"),
				howto.Commands(p.Message))
		}
	} else if r.Err != nil {
		fmt.Fprintf(s.Text(), "      %s\n", howto.Commands(r.Err.Error()))
	}
	for _, d := range r.Differences {
		if err := d.Write(s.Text(), "      "); err != nil {
			return err
		}
	}
	return nil
}
