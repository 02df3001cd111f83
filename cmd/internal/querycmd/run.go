package querycmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
	"leat/cmd/internal/outputfile"
	"leat/cmd/internal/rows"
	"leat/cmd/server"
	"leat/codecs"
	"leat/connectors"
	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/queries/adhoc/filerun"
	"leat/queries/engine"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// fileRun holds the arguments of "leat query run --input", which runs a query locally over files.
type fileRun struct {
	spec       string
	inputs     []string
	namespaces []string
	partitions int32
	appendTime string
	now        string // the time that now() returns in the query; "" for the default
	encoding   string // the encoding of the input lines: "b64" for base64, or "" for none
	to         string // the file to which result rows are written
	keepTypes  bool   // whether the schema of an Avro output file keeps time, UUID and enum types
	late, dead string // files for all late rows and dead letters
	tables     input.CSVFlags
	zoneinfo   string // the directory of the time zone database; "" for the built-in database
}

func newQueryRun(s *cli.Session) *cobra.Command {
	var r fileRun
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "run SPEC.json",
		Short: "Run a query once, over the topics of a node or over files",
		Long: `Run a query once and print its rows. The output is NDJSON unless you set -o. The spec needs no name
and no limit on its state. Write - as SPEC.json or FILE to read standard input.

Without --input, a node runs the query over all records of its topics, and no row is late. The run
has the limits of a SELECT, and fails if the rows take more than 16 MiB.

With --input FILE, the query reads files and needs no node. FILE is a file, a folder or a pattern,
and is read as by "leat produce -f". The files may be larger than memory.

If the spec has a schema, the records of an Avro file are converted to that schema. If the spec
expects Avro or Protobuf and FILE is a text file, each line is read as one encoded record. Add
--encoding b64 if these lines are in base64.

All windows close at the end of the input. If the input is a pipe, Ctrl-C ends it. The spec's sinks,
"start", "until" and "idle_timeout" are ignored. Counters and warnings go to standard error.`,
		Example: `  leat query run delays_by_day.json
  leat query run delays_by_day.json --input flights.ndjson.gz
  leat query run low_visibility.json --input weather=weather.ndjson.gz -o table
  gunzip -c flights.ndjson.gz | leat query run delays_by_schedule.json --input - --late late.ndjson`,
		ValidArgsFunction: completeSpecs,
		RunE: func(cmd *cobra.Command, args []string) error {
			r.spec = args[0]
			formatGiven := cmd.Flags().Changed("output")
			switch {
			case r.keepTypes && (len(r.inputs) == 0 || rows.FileKind(r.to) != rows.FileAvro):
				return cli.Usagef("--keep-types applies only with --input and --to FILE.avro")
			case len(r.inputs) == 0:
				return nodeRun{spec: r.spec, to: r.to, timeout: timeout, formatGiven: formatGiven}.run(cmd, s)
			case cmd.Flags().Changed("timeout"):
				return cli.Usagef("--timeout applies only to a run on a node, without --input")
			}
			return r.run(cmd.Context(), s, formatGiven)
		},
	}
	flags := c.Flags()
	flags.StringArrayVar(&r.inputs, "input", nil, "file, folder or pattern to read, FILE or TOPIC=FILE; repeat it for more topics")
	flags.StringArrayVar(&r.namespaces, "kv", nil, `NAMESPACE=FILE with what a lookup reads, lines like {"key": "JFK", "value": {"name": "Kennedy"}}`)
	flags.Int32Var(&r.partitions, "partitions", 1, "partitions of each topic, which get its lines in turn")
	flags.StringVar(&r.appendTime, "append-time", "0", "append time of all records, epoch ms or like 2024-03-05T14:07:00Z")
	flags.StringVar(&r.now, "now", "", "value of now(), epoch ms or like 2024-03-05T14:07:00Z (default: --append-time if set, else the current time)")
	flags.StringVar(&r.encoding, "encoding", "", "b64: each line is the base64 of a record")
	flags.StringVar(&r.to, "to", "", "file to write the rows to: .parquet, .ndjson, .csv, .tsv or, with a schema like that of a sink, .avro")
	flags.BoolVar(&r.keepTypes, "keep-types", false, "keep times, UUIDs and enums in the schema of an .avro file")
	flags.StringVar(&r.late, "late", "", "file to write the late rows to")
	flags.StringVar(&r.dead, "dead-letters", "", "file to write the dead letters to")
	flags.DurationVar(&timeout, "timeout", time.Minute, "time after which a run on a node is cancelled, at most 1h")
	cli.SingleValued(flags, "to", "late", "dead-letters")
	r.tables.Register(c)
	cli.ZoneFlag(flags, &r.zoneinfo)
	return c
}

// completeSpecs completes the names of spec files.
func completeSpecs(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return []cobra.Completion{"json"}, cobra.ShellCompDirectiveFilterFileExt
}

var inputTopic = regexp.MustCompile(`^([A-Za-z0-9_][A-Za-z0-9._-]{0,248})=(.+)$`)

// splitInput parses TOPIC=FILE or FILE.
func splitInput(text string) (topic, file string) {
	if m := inputTopic.FindStringSubmatch(text); m != nil {
		return m[1], m[2]
	}
	return "", text
}

// run runs the query and prints its rows. formatGiven is true if the user set -o explicitly.
func (r fileRun) run(ctx context.Context, s *cli.Session, formatGiven bool) (err error) {
	if r.zoneinfo != "" {
		if err := codecs.UseZones(r.zoneinfo); err != nil {
			return cli.Usagef("--zoneinfo: %v", err)
		}
	}
	config, err := r.config(s)
	if err != nil {
		return err
	}
	out := &runOutput{rows: newRowWriter(s, formatGiven)}
	defer func() { err = errors.Join(err, out.close()) }()
	put := out.rows.put
	if r.to != "" {
		if formatGiven && s.Format == output.FormatTable {
			return errTableToFile()
		}
		file := outputfile.New(s, s.ExpandPath(r.to))
		file.KeepTypes = r.keepTypes
		defer file.Discard()
		config.Planned, put, out.file = file.CreateForPlan, file.PutDetailed, file
	}
	if out.late.file, err = createFile(s.ExpandPath(r.late)); err != nil {
		return err
	}
	if out.dead.file, err = createFile(s.ExpandPath(r.dead)); err != nil {
		return err
	}
	config.Output = engine.Output{
		Results: put, Late: out.late.add, DeadLetters: out.dead.add, Committed: out.rows.flush,
		Details: out.file != nil && out.file.TakesDetails(),
		Warned:  func(warnings spec.Warnings) { out.warnings = warnings },
	}
	began := time.Now()
	counts, err := r.execute(ctx, s, config)
	if problems := filerun.Problems(err); problems != nil {
		return specError(fault.As(err), problems)
	}
	if f := fault.As(err); f != nil && f.Code == filerun.CodeInvalidInput {
		return cli.Usagef("%s", f.Message)
	}
	// How many records are processed before a read fails depends on timing, so they count only if they have left output.
	hasOutput := counts.Out > 0 || counts.In > counts.Used+counts.Filtered
	if err != nil && counts.In == 0 || errors.Is(err, filerun.ErrRead) && !hasOutput {
		return err
	}
	if err == nil {
		err = checkUsable(counts, out.dead.first)
	}
	var ended error
	if out.file != nil && (err == nil || out.file.KeepPartial(err)) {
		if ended = out.file.Commit(ctx); ended == nil && err != nil {
			err = out.file.Interrupted()
		}
		out.warnings = append(out.warnings, out.file.Warnings()...)
	}
	return errors.Join(out.rows.flush(), ended, out.printSummary(s, counts, time.Since(began)), err)
}

func errTableToFile() error { return cli.Usagef("--to writes a file, -o table the terminal: take one") }

// execute runs the query. If all inputs are files, an interrupt stops it at once. If an input is a pipe, the query
// first processes the records that have already arrived, because they cannot be read again.
func (r fileRun) execute(ctx context.Context, s *cli.Session, config filerun.Config) (checkpoint.RowCounts, error) {
	if !slices.ContainsFunc(config.Inputs, func(in filerun.Input) bool { return input.IsStream(s, in.Name) }) {
		return filerun.Run(ctx, config)
	}
	finish, cancel := cli.GraceContext(ctx)
	defer cancel()
	counts, err := filerun.Run(finish, config)
	if err == nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: the rows are those of the first %s", ctx.Err(), output.Plural(int(counts.In), "record"))
	}
	return counts, err
}

// checkUsable returns an error if a query run read no records, or if it produced no results because all records became
// dead letters. The error quotes the reason of the first dead letter.
func checkUsable(counts checkpoint.RowCounts, dead []json.RawMessage) error {
	switch {
	case counts.In == 0:
		return &cli.Error{Exit: cli.ExitFailure, Code: "no_records", Text: "the input has no records"}
	case counts.AllDead() == 0 || len(dead) == 0:
		return nil
	}
	var first reject
	if err := cli.DecodeResponse(dead[0], &first); err != nil {
		return err
	}
	return &cli.Error{Exit: cli.ExitFailure, Code: "no_records",
		Text: "no record of the input can be used: " + first.Reason}
}

func (r fileRun) config(s *cli.Session) (filerun.Config, error) {
	c := filerun.Config{
		Partitions: r.partitions, Clock: server.WallClock{}, SinkKinds: connectors.SinkKinds(), AdHoc: true,
	}
	c.Options.StateLimit = server.FileRunStateBytes()
	if r.partitions < 1 || r.partitions > filerun.MaxPartitions {
		return c, cli.Usagef("--partitions has to be from 1 to %d", filerun.MaxPartitions)
	}
	if r.encoding != "" && r.encoding != "b64" {
		return c, cli.Usagef("--encoding is b64, not %q", r.encoding)
	}
	var err error
	if c.Hints, err = r.tables.Hints(); err != nil {
		return c, err
	}
	if c.AppendMs, err = readTime("--append-time", r.appendTime); err != nil {
		return c, err
	}
	if c.NowMs, err = readNow(r.now); err != nil {
		return c, err
	}
	files := []string{r.spec}
	for _, text := range r.inputs {
		topic, file := splitInput(text)
		files = append(files, file)
		in := filerun.Input{Topic: topic, Name: file, Path: input.FullPath(s, file), Base64: r.encoding != "",
			Open: opener(s, file)}
		if in.Files, err = input.Find(s, file); err != nil {
			return c, err
		}
		c.Inputs = append(c.Inputs, in)
	}
	for _, text := range r.namespaces {
		name, file := splitInput(text)
		if name == "" {
			return c, cli.Usagef("--kv takes NAMESPACE=FILE, not %q", text)
		}
		files = append(files, file)
		namespace := filerun.Namespace{Name: name, File: file, Open: opener(s, file)}
		if namespace.Files, err = input.Find(s, file); err != nil {
			return c, err
		}
		c.Namespaces = append(c.Namespaces, namespace)
	}
	if err := checkPipes(files, s.ExpandPath); err != nil {
		return c, err
	}
	text, err := input.ReadSpec(s, r.spec)
	c.Spec = usertext.PlainJSON(wrapSQL(text))
	return c, err
}

// wrapSQL wraps an SQL statement in a spec, keeping its line numbers. It returns any other text unchanged.
func wrapSQL(text []byte) []byte {
	if !spec.IsSQL(string(text)) {
		return text
	}
	wrapped, separator := []byte(`{"sql":`), "["
	for line := range strings.SplitSeq(string(text), "\n") {
		wrapped, separator = codecs.AppendJSONString(append(wrapped, separator...), line), ",\n"
	}
	return append(wrapped, `], "name": "sql"}`...)
}

// opener returns a function that opens a file.
func opener(s *cli.Session, name string) func() (io.ReadCloser, error) {
	return func() (io.ReadCloser, error) {
		in, _, err := input.Open(s, name)
		return in, err
	}
}

// checkPipes returns an error if files lists the standard input or a named pipe twice, because these can be read only
// once. The function path expands ~ in a file name.
func checkPipes(files []string, path func(string) string) error {
	for i, file := range files {
		what := "the standard input"
		if file != "-" {
			what = file
			info, err := os.Stat(path(file))
			if err != nil || info.Mode()&os.ModeNamedPipe == 0 {
				continue
			}
		}
		if slices.Contains(files[:i], file) {
			return cli.Usagef("%s can be read only once: write it to a file, and name that", what)
		}
	}
	return nil
}

// readNow parses the value of --now as Unix milliseconds. It returns nil if text is empty.
func readNow(text string) (*int64, error) {
	if text == "" {
		return nil, nil
	}
	ms, err := readTime("--now", text)
	return &ms, err
}

// readTime reads the value of a flag that is a time.
func readTime(flag, text string) (int64, error) {
	ms, err := codecs.Instants{}.Text(text)
	if err != nil {
		return 0, cli.Usagef("%s has to be epoch milliseconds or a time like 2024-03-05T14:07:00Z: %v", flag, err)
	}
	return ms, nil
}

// specError converts the problems of a spec to the same error that a server would return.
func specError(f *fault.Error, problems []spec.Problem) error {
	status := http.StatusBadRequest
	if f.Kind == fault.NotFound {
		status = http.StatusNotFound
	}
	found := make([]client.Problem, len(problems))
	for i, p := range problems {
		found[i] = client.Problem{Pointer: p.Pointer, Message: p.Message, Line: p.Line, Column: p.Column}
		if s := p.SQL; s != nil {
			found[i].SQL = &client.SQLProblem{State: s.State, Message: s.Message, Hint: s.Hint, Line: s.Line, Column: s.Column}
		}
	}
	first := found[0]
	body, _ := json.Marshal(struct {
		OK       bool             `json:"ok"`
		Error    string           `json:"error"`
		Message  string           `json:"message"`
		Pointer  string           `json:"pointer"`
		Line     int              `json:"line"`
		Column   int              `json:"column"`
		Problems []client.Problem `json:"problems"`
	}{false, f.Code, first.Message, first.Pointer, first.Line, first.Column, found}) // json.Marshal cannot fail here
	return &client.Error{Status: status, Code: f.Code, Message: first.Message, Problems: found, JSON: body}
}

// rowWriter writes result rows in an output format.
type rowWriter struct {
	w     *bufio.Writer
	table *rowPrinter // the printer for table output; nil if the format is JSON lines or YAML
	yaml  bool
}

// newRowWriter returns a rowWriter for the requested output format. If no format was given, it writes JSON lines.
func newRowWriter(s *cli.Session, given bool) *rowWriter {
	w := &rowWriter{w: bufio.NewWriterSize(s.Out, 64<<10), yaml: s.Format == output.FormatYAML}
	if given && s.Format == output.FormatTable {
		w.table = &rowPrinter{w: w.w}
	}
	return w
}

func (w *rowWriter) put(row []byte) error {
	switch {
	case w.table != nil:
		return w.table.add(row)
	case w.yaml:
		return output.WriteItem(w.w, output.FormatYAML, row)
	}
	_, err := w.w.Write(output.EscapeControls(row))
	return errors.Join(err, w.w.WriteByte('\n'))
}

func (w *rowWriter) flush() error {
	if w.table != nil {
		if err := w.table.flush(); err != nil {
			return err
		}
	}
	return w.w.Flush()
}

// runOutput holds the destinations for the results, late rows and dead letters of "leat query run".
type runOutput struct {
	rows       *rowWriter
	file       *outputfile.File // the file that receives the results; nil if they are printed
	late, dead rejectLog
	warnings   spec.Warnings
	onNode     bool // whether the query ran on a node, which returns only the first dead letters
}

func (o *runOutput) close() error { return errors.Join(o.late.file.close(), o.dead.file.close()) }

// rejectLog collects either late rows or dead letters. It keeps the first few in memory for the summary, and writes all
// of them to a file if the user named one.
type rejectLog struct {
	first []json.RawMessage
	file  *rejectFile
}

const maxRejectsShown = 5

func (k *rejectLog) add(row []byte) error {
	if len(k.first) < maxRejectsShown {
		k.first = append(k.first, append(json.RawMessage(nil), row...))
	}
	if k.file == nil {
		return nil
	}
	_, err := k.file.w.Write(row)
	return errors.Join(err, k.file.w.WriteByte('\n'))
}

type rejectFile struct {
	file *os.File
	w    *bufio.Writer
}

// createFile creates the file of --late or --dead-letters. It returns nil if name is "".
func createFile(name string) (*rejectFile, error) {
	if name == "" {
		return nil, nil
	}
	f, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	return &rejectFile{f, bufio.NewWriter(f)}, nil
}

func (f *rejectFile) close() error {
	if f == nil {
		return nil
	}
	return errors.Join(f.w.Flush(), f.file.Close())
}

// printSummary prints the summary after the rows: counters, warnings, and the first late rows and dead letters.
func (o *runOutput) printSummary(s *cli.Session, counts checkpoint.RowCounts, took time.Duration) error {
	if s.Format != output.FormatTable {
		body, err := json.Marshal(struct {
			Rows      checkpoint.RowCounts `json:"rows"`
			ElapsedMs int64                `json:"elapsed_ms"`
			Warnings  spec.Warnings        `json:"warnings,omitempty"`
		}{counts, took.Milliseconds(), o.warnings})
		if err != nil {
			return fmt.Errorf("encode the counts: %w", err)
		}
		return output.WriteDocument(s.Err, s.Format, body)
	}
	s.Warn(o.warnings...)
	for _, part := range []struct {
		kept  *rejectLog
		title string
		all   int64
		flag  string
		draw  func([]json.RawMessage) (*output.Table, error)
	}{
		{&o.late, "late rows", counts.Late, "--late", lateTable},
		{&o.dead, "dead letters", counts.DeadLettered + counts.FailedPanes, "--dead-letters", deadLetterTable},
	} {
		if len(part.kept.first) == 0 {
			continue
		}
		fmt.Fprintf(s.Err, "%s", part.title)
		if n := int64(len(part.kept.first)); n < part.all {
			fmt.Fprintf(s.Err, ", the first %d of %s", n, usertext.Thousands(part.all))
			if part.kept.file == nil && !o.onNode {
				fmt.Fprintf(s.Err, "; %s FILE writes all", part.flag)
			}
		}
		fmt.Fprintln(s.Err)
		g, err := part.draw(part.kept.first)
		if err != nil {
			return err
		}
		g.Indent = "  "
		if err := g.Write(s.Err); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(s.Err, "%s in %s\n", formatRowCounts(client.RowCounts{
		In: counts.In, Used: counts.Used, Filtered: counts.Filtered, Late: counts.Late, Dead: counts.DeadLettered,
		Out: counts.Out, FailedPanes: counts.FailedPanes,
	}), took.Round(time.Millisecond))
	return err
}
