package topiccmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
	"leat/cmd/internal/rows"
	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/formats"
	"leat/codecs/recordfile"
	"leat/internal/usertext"
)

// produceOptions has the arguments of a produce command.
type produceOptions struct {
	topic          string
	files          []string // the values of -f; "-" is the standard input
	key            string
	idempotencyKey string
	delay          time.Duration
	headers        []string // record headers from the command line, each of the form NAME=VALUE
	envelope       bool
	repartition    bool
	ignoreUnknown  bool
	partition      int // the partition to append to; -1 lets the server choose
	rows           formatFlags
	tables         input.CSVFlags
	format         *formats.Codec // the codec that encodes the records; nil if they are stored unchanged
}

func newProduce(s *cli.Session) *cobra.Command {
	p := produceOptions{}
	c := &cobra.Command{
		Use:   "produce TOPIC [VALUE]",
		Short: "Append one record, or each line of a file",
		Long: `Append VALUE to a topic as one record, or send a whole file with -f. Each line of a text file
becomes a record, and so does each element of a JSON array. Each row of a CSV, TSV or Parquet file
becomes a JSON record.

Text may be UTF-8 or UTF-16, and files may be compressed with gzip or zstd. The layout and the
column types of CSV and TSV are detected. If they are ambiguous, a message says which flag to set.
Columns that CREATE TABLE has declared as text or jsonb are read as such. A table with the format
text gets the lines unchanged. One with the format csv gets rows of CSV, matched by their header.

-f also accepts a folder, or a quoted pattern such as 'lake/**/*.parquet'. A subfolder with a name
like city=York adds the column city to the rows of its files.

A file is sent in atomic batches of at most 1000 records and 4 MiB. With --idempotency-key KEY, you
can repeat the command after a failure, and it writes only the missing batches. The batches get the
idempotency keys KEY/0, KEY/1 and so on, counted across all files.

Without --idempotency-key, each line from a pipe is sent within a second, so you can follow a
growing log. On Ctrl-C, the complete lines that have been read are still sent.

With --envelope, each line gives a record its own key, headers and partition, in the format that
"leat consume -o json" prints. Add --repartition if the lines come from a topic with a different
number of partitions. For example:

  {"key":"UA","value":{"dep_delay":4},"headers":{"source":"web"}}

To encode JSON rows as Avro or Protobuf, name a schema file with --schema, or a registered schema
with --subject. With --subject, each record begins with the schema's id. The command stops at the
first row that does not fit the schema. With --ignore-unknown, fields that the schema lacks are left
out instead.

The records of an Avro container file are sent unchanged, unless you convert them with --format,
--schema or --subject.`,
		Example: `  leat produce flights '{"carrier":"UA","origin":"EWR","dep_delay":4}'
  leat produce flights -f flights.ndjson
  leat produce flights -f flights.ndjson.gz --partition 0 --idempotency-key load-1
  printf 'one\ntwo\n' | leat produce flights -f -
  tail -f app.log | leat produce log -f -
  leat produce flights '{"dep_delay":4}' --key UA --header source=web
  leat consume flights --limit 0 -o json | leat produce copy -f - --envelope
  leat produce weather '{"origin":"JFK","wind":12.5}' --format protobuf --schema weather.proto
  leat produce weather -f weather.ndjson --schema weather.avsc
  leat produce weather -f weather.avro --format json`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			fromFile := cmd.Flags().Changed("file")
			if fromFile == (len(args) == 2) {
				return cli.Usagef("%q takes TOPIC and either VALUE or -f FILE, or -f - for standard input", cmd.CommandPath())
			}
			p.topic = args[0]
			if cmd.Flags().Changed("partition") && p.partition < 0 {
				return cli.Usagef("--partition has to be 0 or above")
			}
			if p.envelope && (!fromFile || p.rows != (formatFlags{subject: p.rows.subject, message: p.rows.message})) {
				return cli.Usagef("--envelope needs -f, and does not go with --schema and --format")
			}
			if p.ignoreUnknown && p.rows.schema == "" && p.rows.subject == "" {
				return cli.Usagef("--ignore-unknown needs --schema FILE or --subject SUBJECT")
			}
			if err := p.rows.checkFormat(codecs.FormatJSON, codecs.FormatAvro, codecs.FormatProtobuf); err != nil {
				return err
			}
			if err := checkHeaders(s, p.headers); err != nil {
				return err
			}
			if err := p.loadFormat(cmd.Context(), s, c); err != nil {
				return err
			}
			if fromFile {
				return produceFile(cmd.Context(), s, c, p)
			}
			return produceOne(cmd.Context(), s, c, p, args[1])
		}),
	}
	p.register(c)
	s.ClientFlags(c)
	return c
}

func (p *produceOptions) register(c *cobra.Command) {
	flags := c.Flags()
	flags.StringArrayVarP(&p.files, "file", "f", nil, "file, folder or pattern to send, - for the standard input; can be repeated")
	flags.StringVar(&p.key, "key", "", "key of the records; it also chooses the partition")
	flags.StringVar(&p.idempotencyKey, "idempotency-key", "", "make the command safe to repeat")
	cli.DurationVar(flags, &p.delay, "delay", 0, "time before work queues hand out the records")
	flags.StringArrayVar(&p.headers, "header", nil, "header of the records, like source=web; can be repeated")
	flags.BoolVar(&p.envelope, "envelope", false, "the lines have keys, headers and partitions of their records")
	flags.BoolVar(&p.repartition, "repartition", false, "with --envelope: ignore the partitions of the lines, and choose them by key")
	flags.IntVar(&p.partition, "partition", -1, "partition to append to; the server chooses by default")
	flags.StringVar(&p.rows.format, "format", "", "write rows as json, avro or protobuf; by default that of the schema")
	flags.BoolVar(&p.ignoreUnknown, "ignore-unknown", false, "leave out the fields that the schema lacks")
	p.rows.register(c)
	p.tables.Register(c)
}

// loadFormat sets p.format, unless the records are stored unchanged or encoded by the node.
func (p *produceOptions) loadFormat(ctx context.Context, s *cli.Session, c *client.Client) (err error) {
	if p.rows == (formatFlags{}) || p.envelope && p.rows.subject != "" {
		return nil
	}
	p.rows.schema, p.rows.folders = s.ExpandPath(p.rows.schema), s.ExpandPath(p.rows.folders)
	if p.format, err = p.rows.load(ctx, c); err != nil {
		return err
	}
	p.format.Strict()
	if p.ignoreUnknown {
		p.format.IgnoreUnknown()
	}
	return nil
}

// checkHeaders checks the values of --header, and warns if one header has different values.
func checkHeaders(s *cli.Session, headers []string) error {
	values := map[string]string{}
	for _, h := range headers {
		name, value := splitHeader(h)
		if name == "" {
			return cli.Usagef("--header is NAME=VALUE, not %q", h)
		}
		if before, given := values[name]; given && before != value {
			s.Warn(fmt.Sprintf("--header is given more than once for %q: the later value, %q, is used", name, value))
		}
		values[name] = value
	}
	return nil
}

// splitHeader splits NAME=VALUE, or NAME:VALUE as with curl. name is "" for other text.
func splitHeader(header string) (name, value string) {
	at := strings.IndexAny(header, "=:")
	if at < 0 {
		return "", ""
	}
	return strings.TrimSpace(header[:at]), strings.TrimSpace(header[at+1:])
}

// options returns the options for one produce request. batch is the batch's sequence number across all files, which is
// appended to the idempotency key. It is -1 when a single record is sent.
func (p *produceOptions) options(batch int) client.ProduceOptions {
	o := client.ProduceOptions{IdempotencyKey: p.idempotencyKey, Envelope: p.envelope, Repartition: p.repartition}
	o.Delay = p.delay
	for _, h := range p.headers {
		name, value := splitHeader(h)
		if o.Headers == nil {
			o.Headers = make(map[string]string)
		}
		o.Headers[name] = value
	}
	// With --envelope, the values are nested in JSON lines that only the node parses, so the node must encode them.
	if p.envelope {
		o.Subject = p.rows.subject
		o.Message = p.rows.message
		o.IgnoreUnknown = p.ignoreUnknown
	}
	if p.partition >= 0 {
		o.Partition = &p.partition
	}
	if p.key != "" {
		o.Key = []byte(p.key)
	}
	if p.idempotencyKey != "" && batch >= 0 {
		o.IdempotencyKey += "/" + strconv.Itoa(batch)
	}
	return o
}

func produceOne(ctx context.Context, s *cli.Session, c *client.Client, p produceOptions, value string) error {
	record := []byte(value)
	if !p.format.IsPlain() {
		var err error
		if record, err = p.format.AppendRecord(nil, record); err != nil {
			return err
		}
	}
	done, err := c.Produce(ctx, p.topic, record, p.options(-1))
	where := ", queued: not durable yet"
	switch {
	case done.Offset != nil && done.Duplicate:
		where = fmt.Sprintf(" at offset %d, written before", *done.Offset)
	case done.Offset != nil:
		where = fmt.Sprintf(" at offset %d", *done.Offset)
	}
	return s.PrintResponse(done.JSON(), err, func(w io.Writer) error {
		s.Warn(done.Warnings()...)
		return output.Line("%s/%d%s", p.topic, done.Partition, where)(w)
	})
}

// lingerTime is the longest time that a line from a pipe waits for its batch to fill.
const lingerTime = 500 * time.Millisecond

// produceSummary is the summary of the records that were appended from files.
type produceSummary struct {
	OK         bool   `json:"ok"`
	Topic      string `json:"topic"`
	Records    int64  `json:"records"`
	Duplicates int64  `json:"duplicates"` // how many of the counted records an earlier request had already appended
	Batches    int64  `json:"batches"`
	Bytes      int64  `json:"bytes"`
	ElapsedMs  int64  `json:"elapsed_ms"`

	Warnings []string `json:"warnings,omitempty"`
}

// uploadInput is the file, folder or pattern that one -f flag names.
type uploadInput struct {
	name, path string
	file       io.Reader         // the opened input; nil if the flag names a folder or a pattern
	files      []recordfile.File // the files of a folder or a pattern
	isPipe     bool              // the input's size is unknown, as for a pipe
}

func produceFile(ctx context.Context, s *cli.Session, c *client.Client, p produceOptions) (err error) {
	inputs, size := make([]uploadInput, len(p.files)), int64(0)
	for i, name := range p.files { // open all inputs first, so that nothing is sent if one cannot be opened
		in := &inputs[i]
		in.name, in.path = name, input.FullPath(s, name)
		if in.files, err = input.Find(s, name); err != nil {
			return err
		}
		for _, file := range in.files {
			size += file.Size
		}
		if in.files == nil {
			file, bytes, err := input.Open(s, name)
			if err != nil {
				return err
			}
			defer file.Close()
			in.file, in.isPipe, size = file, bytes == 0, size+bytes
		}
	}
	u := upload{produceOptions: p, client: c, total: produceSummary{OK: true, Topic: p.topic}}
	if s.Format == output.FormatTable {
		u.show = s.Warn
	}
	u.bar = output.NewProgress(s.Err, size, "records")
	started := time.Now()
	for i := 0; i < len(inputs) && err == nil; i++ {
		err = u.send(ctx, inputs[i])
	}
	u.bar.Finish()
	total := u.total
	total.ElapsedMs = time.Since(started).Milliseconds()
	if errors.Is(err, context.Canceled) && p.idempotencyKey != "" {
		err = fmt.Errorf("%w; the lines of the unfinished batch are not sent, so that repeating the command with the "+
			"same --idempotency-key writes exactly what is missing", context.Canceled)
	} else if errors.Is(err, context.Canceled) && ctx.Err() != nil && !u.batchFailed {
		err = ctx.Err() // omit the line number, which is of no use after an interrupt
	}
	if err != nil && total.Records > 0 {
		return fmt.Errorf("after %s %s written: %w", output.Plural(int(total.Records), "record"),
			output.WasOrWere(total.Records), err)
	}
	if err != nil {
		return err
	}
	note := ""
	if total.Duplicates > 0 {
		note = fmt.Sprintf(", %s of them written before", usertext.Thousands(total.Duplicates))
	}
	return s.Print(total, output.Line("%s to %s in %s%s", output.Plural(int(total.Records), "record"), p.topic,
		time.Duration(total.ElapsedMs)*time.Millisecond, note))
}

// upload sends the records of files to a topic.
type upload struct {
	produceOptions
	show        func(warnings ...string) // prints warnings; if nil, they are only collected in the summary
	client      *client.Client
	bar         *output.Progress
	read        atomic.Int64 // bytes read so far from all files
	total       produceSummary
	declared    *declaredColumns // the columns of the SQL tables declared on the topic; set by upload.open
	batchFailed bool             // sending a batch failed, so the server may or may not have stored it
}

// Load appends the records of a file to a topic as "leat produce -f" does, and returns how many it appended. If
// partition is -1, the server chooses the partitions. format encodes the records; if nil, they are not re-encoded.
func Load(
	ctx context.Context, c *client.Client, topic string, partition int, format *formats.Codec, file io.Reader,
) (records int64, _ error) {
	u := upload{produceOptions: produceOptions{topic: topic, partition: partition, format: format}, client: c}
	err := u.send(ctx, uploadInput{file: file})
	return u.total.Records, err
}

// open returns the records of an input.
func (u *upload) open(ctx context.Context, in uploadInput, hints recordfile.Hints) (*recordfile.Reader, error) {
	o := recordfile.Options{Name: in.name, Hints: hints}.For(u.format)
	if u.declared == nil {
		u.declared = newDeclaredColumns(ctx, u.client, u.topic)
	}
	// Without a schema, take the column types from the SQL tables that are declared on the topic.
	if u.format.IsPlain() && !u.envelope {
		o.Declared, o.LineTables = u.declared.cells, u.declared.lines
	}
	// With --envelope, do not add columns from Hive-style partition folders such as city=York.
	if u.envelope {
		in.path = ""
	}
	o.Path, o.Prompt = in.path, in.isPipe && u.idempotencyKey == ""
	if in.files == nil {
		return recordfile.Open(&countingReader{ctx: ctx, r: in.file, n: &u.read}, o)
	}
	files := slices.Clone(in.files)
	for i, file := range in.files {
		if u.envelope {
			files[i].Path = path.Base(file.Path)
		}
		files[i].Open = func() (io.ReadCloser, error) {
			opened, err := file.Open()
			return &countedFile{countingReader{ctx: ctx, r: opened, n: &u.read}, opened}, err
		}
	}
	o.MarkDeletions = o.Fits == nil || o.Fits(debezium.DeletedMember)
	return recordfile.OpenAll(files, o)
}

// send appends every record of an input. If an error occurs, the previous batches have already been written.
func (u *upload) send(ctx context.Context, in uploadInput) error {
	hints, err := u.tables.Hints()
	if err != nil {
		return err
	}
	file, err := u.open(ctx, in, hints)
	if err != nil {
		return err
	}
	b, binary, err := rows.NewBatches(file, u.format, hints)
	if err != nil {
		file.Close()
		return err
	}
	name := in.name
	u.warn(name, b.Notes())
	if file.Schema() != "" && u.format == nil {
		u.warn(name, unregisteredSchema(ctx, u.client.Schemas(), u.topic, file.Schema()))
	}
	next := b.Next
	if in.files != nil { // regular files never block, so partial batches need no flush timer
		defer file.Close()
	} else if u.idempotencyKey == "" {
		// Send partial batches on a timer, but only without an idempotency key. With a key, a retry has to send
		// identical batches, so their boundaries must not depend on timing.
		var stop func()
		next, stop = b.Prompt(lingerTime)
		defer stop()
	}
	sending, cancel := cli.GraceContext(ctx)
	defer cancel()
	for {
		lines, ok, err := next()
		if err := cmp.Or(u.declared.err(), err); err != nil {
			return err
		}
		if !ok {
			u.warn(name, b.Notes())
			return nil
		}
		if err := u.sendBatch(sending, name, lines, binary); err != nil {
			u.batchFailed = true
			err = fmt.Errorf("lines from %d on: %w", lines.Line, adviseOnKeys(err))
			if lines.File != "" {
				err = fmt.Errorf("%s: %w", lines.File, err)
			}
			return err
		}
		u.bar.Update(u.read.Load(), u.total.Records)
	}
}

// unregisteredSchema returns a warning if the topic's subject lacks the schema of an Avro file. The file's records are
// sent without a schema ID, so queries could not decode them.
func unregisteredSchema(ctx context.Context, c client.Schemas, topic, fileSchema string) []string {
	const lost = "the records are stored without the schema of the Avro file, "
	subject := topic + "-value"
	latest, err := c.Version(ctx, subject, "latest", false)
	if err != nil {
		return []string{fmt.Sprintf(lost+`so queries cannot read them until you run "leat schema register %s -f FILE" with `+
			`that file; --format json stores them as JSON instead`, subject)}
	}
	registered, err := rows.Registered(ctx, c, latest, "")
	written, invalid := formats.AvroCodec(fileSchema)
	if err == nil && invalid == nil && registered.SameEncoding(written) {
		return nil
	}
	return []string{fmt.Sprintf(lost+"and queries read topic %q with another one; to convert them, send the file with "+
		"--subject %s", topic, subject)}
}

// adviseOnKeys adds advice to a missing_key error. It does not suggest --key, because that flag gives all records the
// same key, and compaction would then keep only the last record.
func adviseOnKeys(err error) error {
	if refused, ok := errors.AsType[*client.Error](err); !ok || refused.Code != "missing_key" {
		return err
	}
	return fmt.Errorf(`%w
  send lines like {"key":"17","value":{"id":17}} with --envelope
  or, if this is a SQL table with a PRIMARY KEY, load CSV with: leat sql 'COPY NAME FROM STDIN CSV HEADER' <FILE
  docs/sql/tables.md#load-a-file covers other formats and large files`, err)
}

func (u *upload) sendBatch(ctx context.Context, name string, lines rows.Batch, binary bool) error {
	o := u.options(int(u.total.Batches))
	o.Base64 = binary
	// Turn off the server's warning about a CSV header line: package recordfile has already checked for one.
	o.Text = !u.envelope
	done, err := u.client.ProduceLines(ctx, u.topic, lines.Bytes, o)
	if err != nil {
		return err
	}
	if done.Records == 0 { // the response to a deduplicated request may lack the record count
		done.Records = lines.Lines
	}
	u.warn(name, done.Warnings())
	u.total.Records += int64(done.Records)
	u.total.Batches++
	u.total.Bytes += int64(len(lines.Bytes))
	if done.Duplicate {
		u.total.Duplicates += int64(done.Records)
	}
	return nil
}

// warn adds warnings about the named file to the summary, without duplicates. With table output it also prints them at
// once, because a pipe may never end.
func (u *upload) warn(name string, warnings []string) {
	for _, warning := range warnings {
		if len(u.files) > 1 {
			warning = name + ": " + warning
		}
		if slices.Contains(u.total.Warnings, warning) {
			continue
		}
		u.total.Warnings = append(u.total.Warnings, warning)
		if u.show != nil {
			u.bar.Finish()
			u.show(warning)
		}
	}
}

// countingReader counts the bytes that are read through it, and stops reading when ctx ends.
type countingReader struct {
	ctx context.Context
	r   io.Reader
	n   *atomic.Int64
}

type countedFile struct {
	countingReader
	io.Closer
}

func (c *countingReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := c.r.Read(p)
	c.n.Add(int64(n))
	return n, err
}

// Stat returns the FileInfo of the underlying reader, or errors.ErrUnsupported if that reader is not a file.
func (c *countingReader) Stat() (os.FileInfo, error) {
	if file, ok := c.r.(interface{ Stat() (os.FileInfo, error) }); ok {
		return file.Stat()
	}
	return nil, errors.ErrUnsupported
}

func (c *countingReader) ReadAt(p []byte, offset int64) (int, error) {
	file, ok := c.r.(io.ReaderAt)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := file.ReadAt(p, offset)
	c.n.Add(int64(n))
	return n, err
}
