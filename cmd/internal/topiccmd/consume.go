package topiccmd

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/cmd/internal/outputfile"
	"leat/cmd/internal/rows"
	"leat/codecs"
	"leat/codecs/avrocodec/container"
	"leat/codecs/formats"
)

// consumeOptions has the arguments of a consume command.
type consumeOptions struct {
	topic      string
	group      string
	share      bool
	member     string // this consumer's name in the group; used only with --share
	partitions []int  // the partitions to read; empty means all
	offset     int64  // first offset to read; -1 = resume from the group's position, or from the oldest record
	limit      int64  // maximum number of records to read; 0 means no limit
	limitSet   bool   // whether --limit was given
	from       time.Time
	follow     bool
	commit     bool
	decode     bool
	rows       formatFlags
	to         string // the name of the output file; if empty, the rows are printed
	codec      string // compression of an Avro container file
}

// pageRecords is the maximum number of records per request.
const pageRecords = 1000

// maxReported limits how many skipped records --to reports individually, each with its reason.
const maxReported = 5

// memberWait is how long a member of a group waits for records in one request.
const memberWait = 30 * time.Second

func newConsume(s *cli.Session) *cobra.Command {
	r, from := consumeOptions{}, ""
	c := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Read records",
		Long: `Print the records of a topic, one partition after the other, beginning with the oldest record. With
-o json, each record is one line of JSON.

With --group, reading begins after the group's committed offset, and the printed records are
committed. Add --share to divide the partitions among several consumers of the group.

--decode prints each value as a JSON row, or says why it cannot be decoded.
With -o json, a key that has a registered schema is also shown as "decoded_key".
A record that begins with a schema's id is decoded with that schema. Other records get the schema
from --schema or --subject, or else the newest one of the subject TOPIC-value. Without any schema,
they are read as JSON.

--to writes all decoded rows to a file, whose extension chooses the format. The file appears when
the command ends, and only then does --group commit the offsets.

When --to writes an Avro file, it uses the schema from --schema, or else the topic's schema. Without
either, a schema is inferred from the rows. If the topic's records are JSON and the Avro schema is
meant only for the file, add --format json.`,
		Example: `  leat consume flights
  leat consume flights --partition 0 --offset 2 --limit 5 -o json
  leat consume flights --group billing
  leat consume flights --group billing --share
  leat consume flights --from 2026-12-19T00:00:00Z
  leat consume flights --follow
  leat consume flights --decode
  leat consume weather --decode --schema weather.avsc --limit 5 -o json
  leat consume flights --to flights.csv
  leat consume flights --to flights.parquet
  leat consume flights --to flights.avro --codec zstandard
  leat consume weather --limit 5 --to records.ndjson`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
			flags := cmd.Flags()
			r.topic, r.limitSet = args[0], flags.Changed("limit")
			switch {
			case r.limit < 0:
				return cli.Usagef("--limit has to be 0 or above")
			case flags.Changed("offset") && (r.offset < 0 || len(r.partitions) == 0):
				return cli.Usagef("--offset has to be 0 or above and needs --partition")
			case len(r.partitions) > 0 && slices.Min(r.partitions) < 0:
				return cli.Usagef("--partition has to be 0 or above")
			case r.member != "" || r.share:
				r.share = true
				if r.group == "" || len(r.partitions) > 0 || r.to != "" || !r.commit {
					return cli.Usagef("--share and --member need --group, and do not go with --partition, --to or --commit=false")
				}
			}
			switch {
			case !r.decode && r.to == "" && r.rows != (formatFlags{}):
				return cli.Usagef("--schema, --subject, --message and --format need --decode or --to")
			case (r.follow || r.to != "") && !r.limitSet:
				r.limit = 0
			}
			if err := r.checkTo(); err != nil {
				return err
			}
			if r.from, err = cli.ParseTime("--from", from); err != nil {
				return err
			}
			if from != "" && (r.offset >= 0 || r.share) {
				return cli.Usagef("--from does not go with --offset and --share")
			}
			r.decode = r.decode || r.to != ""
			if err := r.rows.checkFormat(codecs.FormatJSON, codecs.FormatAvro, codecs.FormatProtobuf); err != nil {
				return err
			}
			r.rows.schema, r.rows.folders, r.to = s.ExpandPath(r.rows.schema), s.ExpandPath(r.rows.folders), s.ExpandPath(r.to)
			return consume(cmd.Context(), s, c, r)
		}),
	}
	r.register(c, &from)
	s.ClientFlags(c)
	return c
}

func (r *consumeOptions) register(c *cobra.Command, from *string) {
	flags := c.Flags()
	flags.StringVar(&r.group, "group", "", "consumer group to read and commit as")
	flags.BoolVar(&r.share, "share", false, "share the partitions with the other members of --group")
	flags.StringVar(&r.member, "member", "", "name of this member of --group, which implies --share")
	flags.BoolVar(&r.commit, "commit", true, "commit what was printed, with --group")
	flags.IntSliceVar(&r.partitions, "partition", nil, "partition to read, all by default; can be repeated")
	flags.Int64Var(&r.offset, "offset", -1, "offset to start at")
	flags.StringVar(from, "from", "", "append time to start at, like 2026-12-19T00:00:00Z or seconds since 1970")
	flags.Int64Var(&r.limit, "limit", 100, "most records to print, 0 for all there are; no limit with --follow and --to")
	flags.BoolVarP(&r.follow, "follow", "f", false, "wait for more records, until interrupted")
	flags.BoolVar(&r.decode, "decode", false, "print values as rows in JSON")
	flags.StringVar(&r.rows.format, "format", "", "with --decode: json, avro or protobuf; by default that of the schema")
	flags.StringVar(&r.to, "to", "", "file to write the rows to: .parquet, .avro, .ndjson, .csv or .tsv")
	flags.StringVar(&r.codec, "codec", "deflate", "how an Avro container file is compressed: null, deflate, snappy or zstandard")
	cli.SingleValued(flags, "to")
	r.rows.register(c)
}

func consume(ctx context.Context, s *cli.Session, c *client.Client, r consumeOptions) (err error) {
	s.Endless = r.follow
	partitions := slices.Compact(slices.Sorted(slices.Values(r.partitions)))
	// Fetch the topic to list its partitions. With --follow, this also fails early if the server is down.
	if (len(partitions) == 0 || r.follow) && !r.share {
		topic, err := c.Topic(ctx, r.topic)
		if err != nil {
			return err
		}
		if len(partitions) == 0 {
			for _, p := range topic.Partitions {
				partitions = append(partitions, p.Partition)
			}
		}
	}
	finish, cancel := cli.GraceContext(ctx)
	defer cancel()
	p := &recordPrinter{Session: s, client: c, consumeOptions: r, finish: finish, noted: map[int]int64{}}
	switch {
	case r.to != "":
		return p.consumeTo(ctx, partitions)
	case r.decode:
		if p.rows, err = r.reader(finish, c); err != nil {
			return err
		}
	}
	if r.share {
		return p.consumeAsMember(ctx)
	}
	if r.follow {
		return p.follow(ctx, partitions)
	}
	return p.read(ctx, partitions)
}

// start returns the first offset to read in each partition. It returns nil if the server should choose the offset, from
// the consumer group's position or the time in --from.
func (r *consumeOptions) start() *int64 {
	switch {
	case r.offset >= 0:
		return &r.offset
	case r.group == "" && r.from.IsZero():
		// Ask for offset 0 explicitly, so that the server reports how many records have been deleted.
		return new(int64(0))
	}
	return nil
}

// recordPrinter prints the records that "leat consume" reads, or writes them to a file.
type recordPrinter struct {
	*cli.Session
	client *client.Client
	consumeOptions
	// finish outlives an interrupt, so that received records can still be decoded and their offsets committed.
	finish        context.Context
	headerPrinted bool
	rows          rows.Reader      // decodes record values into rows; nil if values are printed undecoded
	file          *outputfile.File // the output file; nil if records go to the standard output
	leftOut       int              // number of records that could not be written to the file
	deletes       bool             // a tombstone record with a key was left out of the file
	last          map[int]int64    // maps each partition to the offset to commit once the file is complete
	// noted maps a partition to the start time of the open transaction that was last reported to the user, so that
	// each transaction is reported only once.
	noted map[int]int64
}

// read prints the existing records, one partition after another.
func (p *recordPrinter) read(ctx context.Context, partitions []int) error {
	left := p.limit
	for _, partition := range partitions {
		next := client.Fetch{Topic: p.topic, Group: p.group, Partition: partition, Offset: p.start(), From: p.from}
		for p.limit == 0 || left > 0 {
			next.Limit = pageRecords
			if p.limit > 0 {
				next.Limit = int(min(left, pageRecords))
			}
			page, err := p.client.Fetch(ctx, next)
			if err != nil {
				return err
			}
			if len(page.Records) == 0 {
				noteHolds(p.Session, page.HeldBy...)
				if page.PastEnd > 0 && p.group != "" {
					warnPastEnd(p.Session, p.group, p.topic, page.PastEnd, partition)
				}
				break
			}
			left -= int64(len(page.Records))
			if err := p.print(page); err != nil {
				return err
			}
			next.Offset = &page.Next
		}
	}
	p.noteLimit(left)
	return nil
}

// noteLimit tells the user that there may be more records, if the default limit has been reached. remaining is the
// limit minus the number of records printed.
func (p *recordPrinter) noteLimit(remaining int64) {
	if p.limit > 0 && remaining == 0 && !p.limitSet {
		output.NoteLimit(p.Err, "record", int(p.limit))
	}
}

// noteNewHolds tells the user about open transactions that hold back records. It reports each transaction only once per
// partition.
func (p *recordPrinter) noteNewHolds(holds []client.Hold) {
	for _, h := range holds {
		if p.noted[h.Partition] != h.StartedMs {
			p.noted[h.Partition] = h.StartedMs
			noteHolds(p.Session, h)
		}
	}
}

// follow prints the existing and new records until ctx ends or the limit is reached. Records of a partition are printed
// in order.
func (p *recordPrinter) follow(ctx context.Context, partitions []int) error {
	if len(p.partitions) == 0 {
		partitions = nil // nil selects all partitions, including those that are added later
	}
	consumer, err := p.client.NewConsumer(ctx, client.ConsumerOptions{Topic: p.topic, Group: p.group,
		Partitions: partitions, Offset: p.start(), From: p.from, Holds: true})
	if err != nil {
		return err
	}
	defer consumer.Close()
	var outage cli.Outage
	for left := p.limit; p.limit == 0 || left > 0; {
		page, err := consumer.Poll(ctx)
		if outage.Retry(ctx, err) {
			continue
		}
		if err != nil {
			return err
		}
		p.noteNewHolds(page.HeldBy)
		if p.limit > 0 && int64(len(page.Records)) > left {
			page.Records = page.Records[:left]
		}
		left -= int64(len(page.Records))
		if err := p.print(page); err != nil {
			return err
		}
	}
	return nil
}

// consumeAsMember prints the records that the consumer receives as a member of the group: the existing ones, and with
// --follow also new ones.
func (p *recordPrinter) consumeAsMember(ctx context.Context) (err error) {
	o := client.MemberOptions{Topic: p.topic, Group: p.group, Name: p.member, Limit: pageRecords}
	if o.Name == "" {
		o.Name = "leat-" + rand.Text()
	}
	joined := false
	defer func() {
		if joined {
			err = errors.Join(err, p.client.NewMember(o).Leave(p.finish))
		}
	}()
	var outage cli.Outage
	wait := time.Duration(0) // the first poll does not wait, so that an unreachable server is reported at once
	warned := false
	for left := p.limit; p.limit == 0 || left > 0; {
		if p.limit > 0 {
			o.Limit = int(min(left, pageRecords))
		}
		member := p.client.NewMember(o)
		batch, err := member.Poll(ctx, wait)
		if joined && p.consumeOptions.follow && outage.Retry(ctx, err) {
			continue
		}
		if err != nil {
			return err
		}
		joined = true
		p.noteNewHolds(batch.HeldBy)
		if len(batch.Records) == 0 {
			wait = memberWait
		}
		if batch.PastEnd > 0 && !warned {
			warnPastEnd(p.Session, p.group, p.topic, batch.PastEnd)
			warned = true
		}
		if len(batch.Records) == 0 && !p.consumeOptions.follow {
			return nil
		}
		left -= int64(len(batch.Records))
		if batch.Skipped > 0 {
			fmt.Fprintf(p.Err, "leat: %s have been deleted: the log begins later\n", output.Plural(int(batch.Skipped), "record"))
		}
		for i := range batch.Records {
			if err := p.printOne(&batch.Records[i]); err != nil {
				return err
			}
		}
		err = member.Commit(p.finish, batch.Records)
		if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Code == "not_assigned" {
			fmt.Fprintf(p.Err, "leat: another member receives some of these records again: %s\n", refusal.Message)
		} else if err != nil {
			return err
		}
	}
	p.noteLimit(0)
	return nil
}

// print prints a page of records. With --group, it then commits the last offset, unless --commit is false. With --to,
// that commit is deferred until the file is complete.
func (p *recordPrinter) print(page client.Page) error {
	if page.Skipped > 0 {
		fmt.Fprintf(p.Err, "leat: %s of partition %d have been deleted: the log begins later\n", output.Plural(int(page.Skipped), "record"),
			page.Partition)
	}
	for i := range page.Records {
		if err := p.printOne(&page.Records[i]); err != nil {
			return err
		}
	}
	if p.group == "" || !p.commit || len(page.Records) == 0 {
		return nil
	}
	last := page.Records[len(page.Records)-1].Offset
	if p.file != nil {
		p.last[page.Partition] = last
		return nil
	}
	_, err := p.client.Commit(p.finish, p.topic, p.group, page.Partition, last)
	return err
}

func (p *recordPrinter) printOne(r *client.Record) error {
	switch {
	case p.rows != nil:
		return p.printRow(r)
	case p.Format == output.FormatTable:
		return p.line(r, string(r.Value))
	}
	text, err := recordJSON(r)
	if err != nil {
		return err
	}
	return output.WriteItem(p.Out, p.Format, text)
}

// recordJSON encodes a record in the server's JSON format, which "leat produce --envelope" also accepts. If the key or
// value is not valid UTF-8, it is also included in base64, as key_b64 or value_b64.
func recordJSON(r *client.Record) ([]byte, error) {
	text := fmt.Appendf(nil, `{"offset":%d,"partition":%d`, r.Offset, r.Partition)
	add := func(name string, value []byte) {
		text = codecs.AppendJSONText(fmt.Appendf(text, `,"%s":`, name), value)
		if !utf8.Valid(value) {
			text = fmt.Appendf(text, `,"%s_b64":"%s"`, name, base64.StdEncoding.EncodeToString(value))
		}
	}
	add("value", r.Value)
	if r.Key != nil {
		add("key", r.Key)
	}
	if !r.Time.IsZero() {
		text = fmt.Appendf(text, `,"time_ms":%d`, r.Time.UnixMilli())
	}
	if r.Headers != nil {
		headers, err := codecs.MarshalJSON(r.Headers)
		if err != nil {
			return nil, err
		}
		text = append(append(text, `,"headers":`...), headers...)
	}
	if r.ExactHeaders != nil {
		headers, _ := codecs.MarshalJSON(r.ExactHeaders) // cannot fail
		text = append(append(text, `,"headers_b64":`...), headers...)
	}
	return append(text, '}'), nil
}

// line prints a record as a line of a table.
func (p *recordPrinter) line(r *client.Record, value string) error {
	if !p.headerPrinted {
		p.headerPrinted = true
		if _, err := fmt.Fprintf(p.Out, "%-9s  %-10s  %-12s  %s\n", "PARTITION", "OFFSET", "KEY", "VALUE"); err != nil {
			return err
		}
	}
	key := "-"
	if r.Key != nil {
		key = string(r.Key)
	}
	_, err := fmt.Fprintf(p.Out, "%-9d  %-10d  %-12s  %s\n", r.Partition, r.Offset, output.Printable(key),
		output.Printable(value))
	return err
}

// printRow decodes a record and prints the resulting row. If decoding fails, it prints the reason instead.
func (p *recordPrinter) printRow(r *client.Record) (err error) {
	row, reason := p.rows.Row(r.Value)
	if reason != "" && len(r.Value) == 0 { // a record without a value is a tombstone record, not a decoding error
		if p.file != nil {
			p.leftOut, p.deletes = p.leftOut+1, p.deletes || r.Key != nil
			return nil
		}
		row, reason = []byte("null"), ""
	}
	if p.file != nil {
		if reason == "" {
			if reason, err = p.file.Add(row); err != nil {
				return err
			}
		}
		if reason != "" {
			if p.leftOut++; p.leftOut <= maxReported {
				fmt.Fprintf(p.Err, "leat: partition %d, offset %d is left out: %s\n", r.Partition, r.Offset, reason)
			}
		}
		return nil
	}
	if p.Format == output.FormatTable {
		if reason != "" {
			return p.line(r, "("+reason+")")
		}
		return p.line(r, string(row))
	}
	shown := struct {
		Offset    int64           `json:"offset"`
		Partition int             `json:"partition"`
		Key       *string         `json:"key,omitempty"`
		KeyB64    []byte          `json:"key_b64,omitempty"`
		KeyRow    json.RawMessage `json:"decoded_key,omitempty"`
		Row       json.RawMessage `json:"row,omitempty"`
		Error     string          `json:"error,omitempty"`
		ValueB64  []byte          `json:"value_b64,omitempty"`

		Headers map[string]string `json:"headers,omitempty"`
		Exact   [][2][]byte       `json:"headers_b64,omitempty"`
	}{Headers: r.Headers, Exact: r.ExactHeaders, Offset: r.Offset, Partition: r.Partition, Row: row, Error: reason}
	if r.Key != nil {
		shown.Key = new(string(r.Key))
		if !utf8.Valid(r.Key) {
			shown.KeyB64 = r.Key
		}
		if framed, ok := p.rows.(*rows.FramedReader); ok {
			shown.KeyRow = framed.Key(r.Key)
		}
	}
	if reason != "" {
		shown.ValueB64 = r.Value
	}
	text, err := codecs.MarshalJSON(&shown)
	if err != nil {
		return fmt.Errorf("encode the record: %w", err)
	}
	return output.WriteItem(p.Out, p.Format, text)
}

// reader returns the reader that decodes the records of the topic to rows.
func (r *consumeOptions) reader(ctx context.Context, c *client.Client) (rows.Reader, error) {
	var bare *formats.Codec
	if r.rows != (formatFlags{}) {
		var err error
		if bare, err = r.rows.load(ctx, c); err != nil {
			return nil, err
		}
	}
	return rows.NewReader(ctx, c.Schemas(), r.topic, bare)
}

// consumeTo writes the rows to the file of --to and then commits the offsets.
func (p *recordPrinter) consumeTo(ctx context.Context, partitions []int) (err error) {
	var schema *formats.Codec
	if p.rows, schema, err = p.fileReader(p.finish, p.client); err != nil {
		return err
	}
	p.file, p.last = outputfile.New(p.Session, p.to), make(map[int]int64)
	defer p.file.Discard()
	newWriter := func(f *os.File) (rows.Writer, error) { return p.newFileWriter(f, schema, p.rows) }
	if err := p.file.Create(newWriter); err != nil {
		return err
	}
	ended := p.read(ctx, partitions)
	if ended != nil && !p.file.KeepPartial(ended) {
		return errors.Join(ended, p.file.CloseWriter())
	}
	if err := p.file.Commit(ctx); err != nil {
		return err
	}
	p.Warn(p.file.Warnings()...)
	p.warnOfChanges()
	for partition, last := range p.last {
		if _, err := p.client.Commit(p.finish, p.topic, p.group, partition, last); err != nil {
			return err
		}
	}
	if ended != nil {
		return p.file.Interrupted()
	}
	note := ""
	if p.leftOut > 0 {
		note = fmt.Sprintf(", %d left out", p.leftOut)
	}
	return p.Print(map[string]any{"ok": true, "file": p.to, "rows": p.file.Written, "left_out": p.leftOut},
		output.Line("%s to %s%s", output.Plural(p.file.Written, "row"), p.to, note))
}

// warnOfChanges warns if the topic is known to be the changelog of a table, because the output file then also contains
// rows that have since been replaced or deleted.
func (p *recordPrinter) warnOfChanges() {
	var settings struct{ Cleanup string }
	topic, err := p.client.Topic(p.finish, p.topic)
	if err == nil {
		_ = json.Unmarshal(topic.JSON(), &settings) // cannot fail: topic was decoded from this JSON
	}
	if p.deletes || topic.Source != "" || strings.Contains(settings.Cleanup, "compact") {
		p.Warn(fmt.Sprintf(`the records of topic %q are changes of a table, so the file may have rows that were replaced `+
			`or deleted since; for the present rows, create the query {"name": "present", "source": {"topic": %[1]q, `+
			`"table": true}} and run "leat query view present --to FILE"`, p.topic))
	}
}

// fileReader returns the decoder for the records that --to writes to a file, and the schema to use if that file is
// Avro. The schema comes from --schema or from the topic's subject in the schema registry, and is nil without either.
func (r *consumeOptions) fileReader(ctx context.Context, c *client.Client) (reader rows.Reader, schema *formats.Codec,
	err error) {
	if r.rows.schema != "" && r.fileKind() == rows.FileAvro {
		file := formatFlags{format: codecs.FormatAvro, schema: r.rows.schema}
		if schema, err = file.read(); err != nil {
			return nil, nil, err
		}
		if r.rows.format == "" || r.rows.format == codecs.FormatAvro {
			reader, err = rows.NewReader(ctx, c.Schemas(), r.topic, schema)
			return reader, schema, err
		}
		source := formatFlags{format: r.rows.format, subject: r.rows.subject}
		reader, err = source.load(ctx, c)
		return reader, schema, err
	}
	if reader, err = r.reader(ctx, c); err != nil {
		return nil, nil, err
	}
	if framed, ok := reader.(*rows.FramedReader); ok {
		schema = framed.FileSchema()
	}
	return reader, schema, nil
}

// fileKind returns the format of the file that --to names, based on its extension. For an unknown extension it returns
// Avro if --schema is given, and "" otherwise.
func (r *consumeOptions) fileKind() string {
	if kind := rows.FileKind(r.to); kind != "" || r.rows.schema == "" {
		return kind
	}
	return rows.FileAvro
}

// checkTo returns an error if --to is used with an unsupported file type, codec or flag.
func (r *consumeOptions) checkTo() error {
	switch {
	case r.to == "":
		return nil
	case r.follow:
		return cli.Usagef("--to writes what there is and does not go with --follow")
	case r.fileKind() == "":
		return cli.Usagef("the name of the file of --to ends with .parquet, .avro, .ndjson, .csv or .tsv, which says how " +
			"it is written")
	case !slices.Contains(container.Codecs(), container.Codec(r.codec)):
		return cli.Usagef("--codec is null, deflate, snappy or zstandard, not %q", r.codec)
	}
	return nil
}

// newFileWriter returns the writer that encodes rows in the format of --to.
func (r *consumeOptions) newFileWriter(f *os.File, schema *formats.Codec, reader rows.Reader) (rows.Writer, error) {
	switch kind := r.fileKind(); {
	case kind == rows.FileNDJSON:
		return rows.NewLines(f), nil
	case kind == rows.FileParquet:
		return rows.NewParquetFileOf(f, reader)
	case kind == rows.FileAvro && schema != nil:
		framed, _ := reader.(*rows.FramedReader)
		return rows.NewAvroFile(f, schema, container.Codec(r.codec), framed)
	default:
		return rows.NewFile(f, kind, r.topic, container.Codec(r.codec))
	}
}
