package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/rows"
	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/protocodec"
	"leat/internal/usertext"
)

// formatFlags are the flags for the format and schema of records.
type formatFlags struct {
	format  string
	schema  string // file
	subject string
	message string
	folders string // further folders for the imports of the schema, separated as in PATH
}

func (f *formatFlags) register(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.schema, "schema", "", "file with the schema of the records, Avro (JSON) or Protobuf (.proto)")
	addProtoPath(c, &f.folders)
	flags.StringVar(&f.subject, "subject", "", "registered schema of the records: SUBJECT or SUBJECT:VERSION")
	flags.StringVar(&f.message, "message", "", "message of a Protobuf schema; the first by default")
}

func addProtoPath(c *cobra.Command, folders *string) {
	c.Flags().StringVar(folders, "proto-path", "",
		"additional folder in which to look for imported .proto files; can be repeated")
	addsUp(c.Flags(), pathSeparator, "proto-path")
}

// load returns the format that the flags select. It uses c to read registered schemas.
func (f *formatFlags) load(ctx context.Context, c *client.Client) (*formats.Codec, error) {
	switch {
	case f.schema != "" && f.subject != "":
		return nil, usage("take --schema or --subject, not both")
	case f.subject != "":
		return f.registered(ctx, c)
	case f.schema == "" && (f.format == codecs.FormatAvro || f.format == codecs.FormatProtobuf):
		return nil, usage("--format %s needs --schema FILE or --subject SUBJECT", f.format)
	case f.schema == "" && f.message != "":
		return nil, usage("--message needs --schema FILE or --subject SUBJECT")
	case f.schema == "" && f.folders != "":
		return nil, usage("--proto-path needs --schema FILE")
	case f.schema == "":
		return formats.JSONCodec(), nil
	case f.format == codecs.FormatJSON:
		return nil, usage("--format json takes no --schema")
	}
	return f.read()
}

// read reads the file with the schema.
func (f *formatFlags) read() (*formats.Codec, error) {
	text, err := readTextFile(f.schema)
	if errors.Is(err, os.ErrNotExist) {
		return nil, &failure{exit: exitNotFound, code: "no_such_file", text: err.Error()}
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
		if imports, err = protoImports(f.schema, string(text), filepath.SplitList(f.folders)); err == nil {
			r, err = formats.ProtobufCodec(string(text), f.message, imports...)
		}
	}
	if err != nil {
		return nil, &failure{exit: exitFailure, code: "invalid_schema", text: fmt.Sprintf("%s: %v", f.schema, err)}
	}
	return r, nil
}

// known returns an error if --format is not one of names.
func (f *formatFlags) known(names ...string) error {
	if f.format == "" || slices.Contains(names, f.format) {
		return nil
	}
	return usage("--format is %s, not %q", strings.Join(names, ", "), f.format)
}

// registered reads the schema of --subject from the schema registry.
func (f *formatFlags) registered(ctx context.Context, c *client.Client) (*formats.Codec, error) {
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
		return nil, usage("--format is %s, and the schema of %q is one of %s", f.format, f.subject, r.Name())
	}
	return r, nil
}

// importFolder is a folder that is searched for imports. No files outside of it are read, not even through symbolic
// links.
type importFolder struct {
	name string
	root *os.Root
}

// protoImports reads the direct and indirect imports of a .proto file, from the folder of the file and from others.
func protoImports(file, text string, others []string) ([]codecs.NamedSchema, error) {
	var folders []importFolder
	for _, name := range append([]string{filepath.Dir(file)}, others...) {
		root, err := os.OpenRoot(name)
		if err != nil {
			return nil, fmt.Errorf("the folder of imports: %w", err)
		}
		defer root.Close()
		folders = append(folders, importFolder{name, root})
	}
	var list []codecs.NamedSchema
	known := map[string]bool{}
	texts := []string{text}
	for len(texts) > 0 && len(list) <= protocodec.MaxSchemaFiles {
		imports := protocodec.Imports(texts[0])
		texts = texts[1:]
		for _, name := range imports {
			if known[name] {
				continue
			}
			known[name] = true
			found, err := readImport(folders, name)
			switch {
			case errors.Is(err, fs.ErrNotExist) && protocodec.BuiltIn(name):
				continue
			case errors.Is(err, fs.ErrNotExist):
				return nil, fmt.Errorf("the import %q is neither in the folder of the file nor below it; name the folder that has it with --proto-path", name)
			case err != nil:
				return nil, fmt.Errorf("the import %q: %w", name, err)
			}
			list = append(list, codecs.NamedSchema{Name: name, Text: found})
			texts = append(texts, found)
		}
	}
	return list, nil
}

func readImport(folders []importFolder, name string) (string, error) {
	if !filepath.IsLocal(filepath.FromSlash(name)) {
		return "", fs.ErrNotExist
	}
	for _, folder := range folders {
		for _, path := range folder.paths(name) {
			text, err := folder.root.ReadFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err == nil {
				text, err = decodeText(filepath.Join(folder.name, path), text)
			}
			return string(text), err
		}
	}
	return "", fs.ErrNotExist
}

// paths returns the possible paths of an import in the folder: its name, and its name without leading parts that match
// the end of the folder's own path. For example, a/b/x.proto may be x.proto in the folder a/b.
func (f *importFolder) paths(name string) []string {
	paths := []string{name}
	full, err := filepath.Abs(f.name)
	if err != nil {
		return paths
	}
	parts := strings.Split(name, "/")
	for i := 1; i < len(parts); i++ {
		if strings.HasSuffix(filepath.ToSlash(full), "/"+strings.Join(parts[:i], "/")) {
			paths = append(paths, strings.Join(parts[i:], "/"))
		}
	}
	return paths
}
