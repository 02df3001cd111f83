// Package avrocodec reads and writes Avro (specification 1.12): schemas and binary records. Records are decoded by
// programs that are compiled for the requested fields. They check every byte of a record, and their time and memory are
// bounded by its length.
package avrocodec

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hamba/avro/v2/pkg/crc64"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// The limits of a schema. A schema beyond them is refused.
const (
	// MaxSchemaBytes is the maximum size of a schema's text, including its references.
	MaxSchemaBytes = 1 << 20
	// MaxSchemaDepth is the maximum nesting depth of type definitions.
	MaxSchemaDepth = 64
	// MaxSchemaTypes is the maximum number of types, fields and symbols in a schema. MaxExpandedTypes is the maximum
	// number of types if every use of a named type is counted separately.
	MaxSchemaTypes   = 20_000
	MaxExpandedTypes = 100_000
	// MaxNameBytes is the maximum length of a name including its namespace.
	MaxNameBytes = 1024
)

// Schema is a parsed schema. Immutable; safe for concurrent use.
type Schema struct {
	root        *node
	canonical   string
	fingerprint uint64
	unfit       error // see UnfitDefault
	flaw        error // see Flaw
	exact       bool  // see ParseExact
}

// ParseSchema reads the JSON text of a schema. It can use the named types of the references, and each reference can use
// those of the previous ones. The error is one line, with the names of the types and fields that lead to the problem.
func ParseSchema(text string, references []codecs.NamedSchema) (*Schema, error) {
	return parseSchema(text, references, false)
}

func parseSchema(text string, references []codecs.NamedSchema, exact bool) (*Schema, error) {
	size := len(text)
	for _, r := range references {
		size += len(r.Text)
	}
	if size > MaxSchemaBytes {
		return nil, fmt.Errorf("an Avro schema of %d bytes with its references, more than %d", size, MaxSchemaBytes)
	}
	p := newParser()
	p.exact = exact
	for _, r := range references {
		if _, err := p.schema(r.Text); err != nil {
			return nil, fmt.Errorf("reference %q: %w", r.Name, err)
		}
	}
	others := len(p.records)
	root, err := p.schema(text)
	if err != nil {
		return nil, err
	}
	if expanded := expandedSize(root); expanded > MaxExpandedTypes {
		return nil, fmt.Errorf("the Avro schema is too complex: it expands to more than %d types", MaxExpandedTypes)
	}
	if err := p.checkDefaults(); err != nil {
		return nil, err
	}
	s := &Schema{root: root, unfit: unfitDefault(p.records[others:]), flaw: p.flaw, exact: exact}
	if s.canonical, err = canonicalForm.format(root); err != nil {
		return nil, fmt.Errorf("the canonical form of the Avro schema: %w", err)
	}
	s.fingerprint = fingerprint(s.canonical)
	return s, nil
}

// Canonical returns the Parsing Canonical Form. Types of references are defined at their first use.
func (s *Schema) Canonical() string { return s.canonical }

// Bytes estimates the memory of the schema and its Type, without defaults.
func (s *Schema) Bytes() int64 {
	const nodeBytes, fieldBytes, symbolBytes = 450, 200, 64
	bytes, seen := len(s.canonical), map[*node]bool{nil: true}
	for pending := []*node{s.root}; len(pending) > 0; pending = pending[1:] {
		n := pending[0]
		if seen[n] {
			continue
		}
		seen[n] = true
		bytes += nodeBytes + fieldBytes*len(n.fields) + symbolBytes*len(n.symbols)
		pending = append(append(pending, n.items), n.branches...)
		for i := range n.fields {
			pending = append(pending, n.fields[i].node)
		}
	}
	return int64(bytes)
}

// Fingerprint returns the CRC-64-AVRO of the canonical form.
func (s *Schema) Fingerprint() uint64 { return s.fingerprint }

func fingerprint(text string) uint64 {
	sum := crc64.Sum([]byte(text))
	return binary.BigEndian.Uint64(sum[:])
}

// SameEncoding reports whether a record of s is also one of other, with the same meaning. The canonical form is not
// enough for that, because it leaves out logical types.
func (s *Schema) SameEncoding(other *Schema) bool {
	a, errA := logicalForm.format(s.root)
	b, errB := logicalForm.format(other.root)
	return errA == nil && errB == nil && a == b
}

// UnfitDefault returns an error that names a field whose default does not fit its type, nil if there is none. Such a
// schema can be used as long as nobody needs the default. Fields of the references are ignored.
func (s *Schema) UnfitDefault() error { return s.unfit }

// Flaw returns an error if a namespace has a hyphen or a part that begins with a digit, which Avro forbids.
func (s *Schema) Flaw() error { return s.flaw }

// checkJSON returns an error if text is not exactly one valid JSON value.
func checkJSON(text string) error {
	var fault jsontext.Fault
	if jsontext.Validate([]byte(text), &fault) >= 0 {
		return nil
	}
	if len(text) == 0 {
		return errors.New("the Avro schema is empty")
	}
	return fmt.Errorf("the Avro schema is not JSON: offset %d: %s", fault.Offset, fault.Reason)
}
