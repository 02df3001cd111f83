// Package protocodec implements Protocol Buffers. It compiles schemas (.proto files with proto2, proto3 or editions) at
// run time, and encodes and decodes binary messages. To decode messages, it compiles a program for the requested
// fields. This program validates every byte of a record, and its time and memory are limited in proportion to the
// length of the record.
package protocodec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
	"leat/codecs/internal/typename"
)

// The limits for schemas. Schemas that exceed them are refused before they are compiled.
const (
	// MaxSchemaBytes is the maximum length of the texts of a schema and its references together.
	MaxSchemaBytes = 1 << 20
	// MaxSchemaFiles is the maximum number of references of a schema.
	MaxSchemaFiles = 128
	// MaxSchemaDepth is the maximum nesting depth of brackets.
	MaxSchemaDepth = 48
	// MaxNameBytes is the maximum length of an identifier or dotted name.
	MaxNameBytes = 1024
	// MaxExpandedBytes is the maximum length of all full names in a file, plus the length of all options, which count
	// once for each range to which they apply.
	MaxExpandedBytes = 32 << 20
	// MaxChoices is the maximum number of oneofs and optional fields in a file.
	MaxChoices = 16384
)

// mainFile is the file name of a schema in error messages.
const mainFile = "schema.proto"

// standardPrefix is the prefix of the names of built-in files that references cannot replace.
const standardPrefix = "google/protobuf/"

func isStandard(name string) bool { return strings.HasPrefix(name, standardPrefix) }

// Schema is a compiled file with all its imports. Immutable; safe for concurrent use.
type Schema struct {
	file  protoreflect.FileDescriptor
	built *builder // creates the types of its messages
	flaw  error    // see Flaw

	imports []*importedFile

	declarations func() *declarations
	views        *[Unpacked + 1]Schema // by Expansion
}

// SchemaError is the error for an invalid schema.
type SchemaError struct {
	File         string // name of the reference; "schema.proto" for the schema itself
	Line, Column int    // from 1; 0 if the error concerns the whole file
	Reason       string
}

// Error returns one line in the usual format of compilers: file:line:column: reason.
func (e *SchemaError) Error() string {
	if e.Line == 0 {
		return e.File + ": " + e.Reason
	}
	return fmt.Sprintf("%s:%d:%d: %s", e.File, e.Line, e.Column, e.Reason)
}

// ParseSchema compiles the text of a .proto file. It finds imported files by name in references. Files below
// google/protobuf/ are built in, and so are those below google/type/ and confluent/ unless there is a reference with
// the same name. No files are opened. The error is a *SchemaError, or wraps the cause of ctx if that ends first.
func ParseSchema(ctx context.Context, text string, references []codecs.NamedSchema) (*Schema, error) {
	return new(Compiler).ParseSchema(ctx, text, references)
}

// ParseSchema is like the function ParseSchema.
func (c *Compiler) ParseSchema(ctx context.Context, text string, references []codecs.NamedSchema) (*Schema, error) {
	texts, err := checkTexts(text, references)
	if err != nil {
		return nil, err
	}
	return c.compile(ctx, texts)
}

// compile compiles the main file in texts. It looks for imported files in texts, and then among the built-in files.
func (c *Compiler) compile(ctx context.Context, texts map[string]string) (*Schema, error) {
	imports := importSet{compiler: c, texts: texts, byName: map[string]*importedFile{}}
	imports.findAll()
	var shares atomic.Bool
	file, flaw := compileWith(ctx, texts, func(name, text string) (protocompile.SearchResult, error) {
		if f := imports.byName[name]; f != nil {
			shares.Store(true)
			return protocompile.SearchResult{Desc: f.file}, nil
		}
		return fromSource(name, text)
	})
	if flaw != nil && shares.Load() { // the error may need a position in an import
		file, flaw = compileWith(ctx, texts, fromSource)
	}
	if flaw == nil {
		return newSchema(file, imports.share(file), nil), nil
	}
	file, err := compileWith(ctx, texts, fromDialect)
	switch {
	case err == nil:
		imports.compiler = new(Compiler) // a schema that used these files would not notice their flaws
		return newSchema(file, imports.share(file), flaw), nil
	case ctx.Err() != nil:
		return nil, err
	}
	return nil, flaw // only this error has a position
}

// findText returns the text of a file in texts, or else that of a built-in one.
func findText(texts map[string]string, name string) (text string, found bool) {
	if text, found = texts[name]; found {
		return text, true
	}
	return builtinText(name)
}

// frontEnd prepares the text of a file for the compiler.
type frontEnd func(name, text string) (protocompile.SearchResult, error)

func fromSource(_, text string) (protocompile.SearchResult, error) {
	return protocompile.SearchResult{Source: strings.NewReader(text)}, nil
}

func compileWith(ctx context.Context, texts map[string]string, prepare frontEnd) (protoreflect.FileDescriptor, error) {
	find := func(name string) (protocompile.SearchResult, error) {
		text, known := findText(texts, name)
		if !known {
			return protocompile.SearchResult{}, errors.New("there is no reference with this name")
		}
		return prepare(name, text)
	}
	compiler := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(protocompile.ResolverFunc(find)),
		MaxParallelism: 1,
	}
	files, err := compiler.Compile(ctx, mainFile)
	if err != nil {
		return nil, schemaError(ctx, err)
	}
	return files[0], nil
}

// checkTexts checks the limits for a schema and its references before they are compiled, and returns their texts by
// name.
func checkTexts(text string, references []codecs.NamedSchema) (map[string]string, error) {
	if len(references) > MaxSchemaFiles {
		return nil, &SchemaError{File: mainFile, Reason: fmt.Sprintf("%d references, more than %d", len(references),
			MaxSchemaFiles)}
	}
	texts := map[string]string{mainFile: text}
	size := len(text)
	for _, r := range references {
		size += len(r.Text)
		_, double := texts[r.Name]
		switch {
		case double:
			return nil, &SchemaError{File: r.Name, Reason: "two references have this name"}
		case isStandard(r.Name):
			continue // the built-in file is used instead
		}
		texts[r.Name] = r.Text
	}
	if size > MaxSchemaBytes {
		return nil, &SchemaError{File: mainFile, Reason: fmt.Sprintf("%d bytes with its references, more than %d", size,
			MaxSchemaBytes)}
	}
	for _, name := range append([]string{mainFile}, referenceNames(references)...) {
		if err := measure(name, texts[name]); err != nil {
			return nil, err
		}
	}
	return texts, nil
}

func referenceNames(references []codecs.NamedSchema) []string {
	names := make([]string, len(references))
	for i, r := range references {
		names[i] = r.Name
	}
	return names
}

// schemaError converts an error of the compiler. It removes all parts of it that can differ from run to run.
func schemaError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("compile the Protobuf schema: %w", context.Cause(ctx))
	}
	if at, ok := errors.AsType[reporter.ErrorWithPos](err); ok {
		pos := at.GetPosition()
		return &SchemaError{File: pos.Filename, Line: pos.Line, Column: pos.Col, Reason: oneLine(at.Unwrap().Error())}
	}
	if panicked, ok := errors.AsType[protocompile.PanicError](err); ok {
		return &SchemaError{File: panicked.File, Reason: "the compiler cannot read this file"}
	}
	return &SchemaError{File: mainFile, Reason: oneLine(err.Error())}
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// Message is a message type of a schema. Immutable; safe for concurrent use.
type Message struct {
	descriptor protoreflect.MessageDescriptor
	root       *message
	built      *builder
	generated  bool // see Generated
}

// Message returns the message type with a full name, or with a name that lacks leading parts and is unambiguous. The
// types of the file itself take precedence over those of its imports. An empty name selects the first message.
func (s *Schema) Message(name string) (*Message, error) {
	if name == "" {
		if s.file.Messages().Len() == 0 {
			return nil, errors.New("the Protobuf schema has no message")
		}
		return s.built.message(s.file.Messages().Get(0)), nil
	}
	declared := s.declarations()
	for _, full := range []string{strings.TrimPrefix(name, "."), string(s.file.Package()) + "." + name} {
		if d := declared.messages[full]; d != nil && d.ParentFile().Path() == mainFile {
			return s.built.message(d), nil
		}
	}
	names := declared.own
	if declared.messages[name] != nil || typename.Matches(name, names) == nil {
		names = s.AllNames()
	}
	full, err := typename.Resolve(name, names, "the Protobuf schema has no message")
	if err != nil {
		return nil, err
	}
	return s.built.message(declared.messages[full]), nil
}

// Names returns the full names of the messages that the file itself defines, top-level ones first. Callers must not
// modify the result.
func (s *Schema) Names() []string { return s.declarations().own }

// AllNames returns Names, followed by the messages of the imports that are not built in.
func (s *Schema) AllNames() []string { return slices.Concat(s.Names(), s.declarations().imported) }

// Import returns the name of the imported file that defines the type, "" if the schema itself does.
func (m *Message) Import() string {
	if path := m.descriptor.ParentFile().Path(); path != mainFile {
		return path
	}
	return ""
}

// MessageAt returns the message type for a message index of Confluent framing. The entry types of maps count as
// messages. If there is no such message, it tries again without counting them, because Confluent's clients for Java and
// JavaScript do not count them.
func (s *Schema) MessageAt(index []int) (*Message, error) {
	for _, entries := range []bool{true, false} {
		if found := messageAt(s.file.Messages(), index, entries); found != nil {
			return s.built.message(found), nil
		}
	}
	return nil, fmt.Errorf("the Protobuf schema has no message at index %v", index)
}

// messageAt returns the message at an index, or nil if there is none. entries says whether the entry types of maps
// count.
func messageAt(in protoreflect.MessageDescriptors, index []int, entries bool) (found protoreflect.MessageDescriptor) {
	for _, place := range index {
		found = nil
		for i := 0; i < in.Len() && place >= 0; i++ {
			if !entries && in.Get(i).IsMapEntry() {
				continue
			}
			if place == 0 {
				found = in.Get(i)
			}
			place--
		}
		if found == nil || found.IsMapEntry() {
			return nil
		}
		in = found.Messages()
	}
	return found
}

// Name returns the full name of the type.
func (m *Message) Name() string { return string(m.descriptor.FullName()) }

// Index returns the message index of the type for Confluent framing.
func (m *Message) Index() []int {
	var index []int
	for d := protoreflect.Descriptor(m.descriptor); ; d = d.Parent() {
		if _, isFile := d.(protoreflect.FileDescriptor); isFile {
			break
		}
		index = append([]int{d.Index()}, index...)
	}
	return index
}
