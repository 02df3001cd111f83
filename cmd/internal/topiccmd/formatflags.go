package topiccmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/rows"
	"leat/codecs"
	"leat/codecs/formats"
	"leat/internal/usertext"
)

// formatFlags are the flags for the format and schema of records.
type formatFlags struct {
	format  string
	schema  string // the path of the schema file
	subject string
	message string
	folders string // additional folders to search for imported schemas, separated as in $PATH
}

func (f *formatFlags) register(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.schema, "schema", "", "file with the schema of the records, Avro (JSON) or Protobuf (.proto)")
	input.ProtoPathFlag(c, &f.folders)
	flags.StringVar(&f.subject, "subject", "", "registered schema of the records: SUBJECT or SUBJECT:VERSION")
	flags.StringVar(&f.message, "message", "", "message of a Protobuf schema; the first by default")
}

// load returns the format that the flags select. It uses c to read registered schemas.
func (f *formatFlags) load(ctx context.Context, c *client.Client) (*formats.Codec, error) {
	switch {
	case f.schema != "" && f.subject != "":
		return nil, cli.Usagef("take --schema or --subject, not both")
	case f.subject != "":
		return f.loadSubject(ctx, c)
	case f.schema == "" && (f.format == codecs.FormatAvro || f.format == codecs.FormatProtobuf):
		return nil, cli.Usagef("--format %s needs --schema FILE or --subject SUBJECT", f.format)
	case f.schema == "" && f.message != "":
		return nil, cli.Usagef("--message needs --schema FILE or --subject SUBJECT")
	case f.schema == "" && f.folders != "":
		return nil, cli.Usagef("--proto-path needs --schema FILE")
	case f.schema == "":
		return formats.JSONCodec(), nil
	case f.format == codecs.FormatJSON:
		return nil, cli.Usagef("--format json takes no --schema")
	}
	return f.read()
}

// read reads the file with the schema.
func (f *formatFlags) read() (*formats.Codec, error) {
	text, err := input.ReadText(f.schema)
	if errors.Is(err, os.ErrNotExist) {
		return nil, &cli.Error{Exit: cli.ExitNotFound, Code: "no_such_file", Text: err.Error()}
	}
	if err != nil {
		return nil, err
	}
	format := f.format
	if format == "" {
		format = codecs.FormatAvro
		if strings.EqualFold(filepath.Ext(f.schema), ".proto") {
			format = codecs.FormatProtobuf
		}
	}
	var r *formats.Codec
	if format == codecs.FormatAvro {
		r, err = formats.AvroCodec(string(usertext.PlainJSON(text)))
	} else {
		var imports []codecs.NamedSchema
		if imports, err = input.ProtoImports(f.schema, string(text), filepath.SplitList(f.folders)); err == nil {
			r, err = formats.ProtobufCodec(string(text), f.message, imports...)
		}
	}
	if err != nil {
		return nil, &cli.Error{Exit: cli.ExitFailure, Code: "invalid_schema", Text: fmt.Sprintf("%s: %v", f.schema, err)}
	}
	return r, nil
}

// checkFormat returns an error if --format is not one of names.
func (f *formatFlags) checkFormat(names ...string) error {
	if f.format == "" || slices.Contains(names, f.format) {
		return nil
	}
	return cli.Usagef("--format is %s, not %q", strings.Join(names, ", "), f.format)
}

// loadSubject reads the schema of --subject from the schema registry.
func (f *formatFlags) loadSubject(ctx context.Context, c *client.Client) (*formats.Codec, error) {
	subject, version := f.subject, "latest"
	if i := strings.LastIndexByte(subject, ':'); i >= 0 {
		subject, version = subject[:i], subject[i+1:]
	}
	s, err := c.Schemas().Version(ctx, subject, version, false)
	if err != nil {
		return nil, err
	}
	r, err := rows.Registered(ctx, c.Schemas(), s, f.message)
	if err != nil {
		return nil, fmt.Errorf("the schema of %q: %w", f.subject, err)
	}
	if f.format != "" && f.format != r.Name() {
		return nil, cli.Usagef("--format is %s, and the schema of %q is one of %s", f.format, f.subject, r.Name())
	}
	return r, nil
}
