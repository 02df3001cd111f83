package schemacmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/codecs/avrocodec/container"
	"leat/codecs/protocodec"
	"leat/codecs/registry"
	"leat/codecs/schemafile"
)

// schemaFlags are the flags that describe a schema to be sent to the registry.
type schemaFlags struct {
	file       string
	kind       string
	references []string
	imports    []string
	folders    string // additional folders to search for imported schemas, separated as in $PATH
}

func (f *schemaFlags) add(c *cobra.Command) {
	c.Flags().StringVarP(&f.file, "file", "f", "", "file with the schema, - for the standard input")
	cli.SingleValued(c.Flags(), "file")
	c.Flags().StringVar(&f.kind, "type", "",
		"avro, protobuf or json; by default protobuf for *.proto, json for *.json unless it defines an Avro type, else avro")
	c.Flags().StringArrayVar(&f.references, "reference", nil,
		"NAME=SUBJECT:VERSION of a schema that this one uses; may be repeated")
	c.Flags().StringArrayVar(&f.imports, "import", nil, "file with a schema that this one uses; may be repeated")
	input.ProtoPathFlag(c, &f.folders)
}

// read reads the schema with its references or imports.
func (f *schemaFlags) read(s *cli.Session, cmd *cobra.Command) (d localSchema, err error) {
	if f.file == "" {
		return d, cli.Usagef("%q needs the schema: -f FILE", cmd.CommandPath())
	}
	main, err := readSchema(s, f.file)
	if err != nil {
		return d, err
	}
	d.name = filepath.Base(f.file)
	d.Definition = client.Definition{Text: main.Text, Type: cmp.Or(strings.ToUpper(f.kind), string(main.Type))}
	if len(f.references) == 0 && d.Type == string(main.Type) {
		d.imports, err = f.readImports(s, main)
		return d, err
	}
	if len(f.imports) > 0 || f.folders != "" {
		return d, cli.Usagef("--import and --proto-path do not go with --reference and --type")
	}
	for _, given := range f.references {
		name, target, ok := strings.Cut(given, "=")
		colon := strings.LastIndexByte(target, ':')
		if !ok || colon < 0 {
			return d, cli.Usagef("--reference has to be NAME=SUBJECT:VERSION, not %q", given)
		}
		version, err := strconv.Atoi(target[colon+1:])
		if err != nil {
			return d, cli.Usagef("--reference has to end with the number of a version, not %q", target[colon+1:])
		}
		d.References = append(d.References, client.Reference{Name: name, Subject: target[:colon], Version: version})
	}
	return d, nil
}

// readImports reads the files that --import names. If that flag is absent and root is a Protobuf schema, it instead
// finds and reads the files that root imports.
func (f *schemaFlags) readImports(s *cli.Session, root registry.Draft) (files []client.SchemaFile, _ error) {
	for _, name := range f.imports {
		d, err := readSchema(s, name)
		if err != nil {
			return nil, err
		}
		files = append(files, client.SchemaFile{Name: filepath.Base(name), Content: []byte(d.Text)})
	}
	if files != nil || root.Type != registry.Protobuf {
		return files, nil
	}
	if !slices.ContainsFunc(protocodec.Imports(root.Text), func(name string) bool { return !protocodec.BuiltIn(name) }) {
		return nil, nil
	}
	found, err := input.ProtoImports(s.ExpandPath(f.file), root.Text, filepath.SplitList(s.ExpandPath(f.folders)))
	if err != nil {
		return nil, &cli.Error{Exit: cli.ExitFailure, Code: "invalid_schema", Text: fmt.Sprintf("%s: %v", f.file, err)}
	}
	for _, i := range found {
		files = append(files, client.SchemaFile{Name: i.Name, Content: []byte(i.Text)})
	}
	return files, nil
}

// readSchema reads a schema file of at most input.MaxBytes. An Avro container file may be larger, because only the
// schema in its header is needed.
func readSchema(s *cli.Session, name string) (d registry.Draft, _ error) {
	in, _, err := input.Open(s, name)
	if err != nil {
		return d, err
	}
	defer in.Close()
	content, err := io.ReadAll(io.LimitReader(in, input.MaxBytes+1))
	if err != nil {
		return d, fmt.Errorf("read the schema: %w", err)
	}
	if len(content) > input.MaxBytes && !bytes.HasPrefix(content, []byte(container.Magic)) {
		return d, cli.Usagef("%s is over %d bytes", name, input.MaxBytes)
	}
	if d, err = schemafile.Read(schemafile.File{Name: name, Content: content}); err != nil {
		return d, &cli.Error{Exit: cli.ExitFailure, Code: "invalid_text", Text: err.Error()}
	}
	return d, nil
}

// localSchema is a schema that has been read from files. Without imports it is sent as JSON, which nodes of all
// releases accept.
type localSchema struct {
	client.Definition
	name    string
	imports []client.SchemaFile
}

func (l *localSchema) file() client.SchemaFile {
	return client.SchemaFile{Name: l.name, Content: []byte(l.Text)}
}

func (l *localSchema) register(ctx context.Context, c client.Schemas, subject string) (client.Schema, error) {
	if l.imports == nil {
		return c.Register(ctx, subject, l.Definition)
	}
	return c.RegisterFiles(ctx, subject, l.file(), l.imports...)
}

func (l *localSchema) check(
	ctx context.Context, c client.Schemas, subject, version string,
) (client.Compatibility, error) {
	if l.imports == nil {
		return c.Check(ctx, subject, version, l.Definition)
	}
	return c.CheckFiles(ctx, subject, version, l.file(), l.imports...)
}
