// Package schemafile turns the files in which users keep schemas into drafts for the registry.
package schemafile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"strings"

	"leat/codecs/avrocodec/container"
	"leat/codecs/registry"
	"leat/internal/usertext"
)

// File is a file with a schema: text in any encoding of package usertext, or an Avro container file.
type File struct {
	Name    string
	Content []byte
}

// Read returns the schema in a file. The name gives its type: Protobuf for *.proto, JSON Schema for *.json unless the
// file defines a named type of Avro, and otherwise Avro.
func Read(f File) (registry.Draft, error) {
	if bytes.HasPrefix(f.Content, []byte(container.Magic)) {
		records, err := container.NewReader(bytes.NewReader(f.Content))
		if err != nil {
			return registry.Draft{}, fmt.Errorf("%s: %w", f.Name, err)
		}
		return registry.Draft{Type: registry.Avro, Text: records.Text()}, nil
	}
	text, err := usertext.Decode(f.Content)
	if err != nil {
		return registry.Draft{}, fmt.Errorf("%s: %w", f.Name, err)
	}
	d := registry.Draft{Type: registry.Avro, Text: string(usertext.WithLF(text))}
	switch extension := strings.ToLower(path.Ext(f.Name)); {
	case extension == ".proto":
		d.Type = registry.Protobuf
	case extension == ".json" && !definesAvroType(text):
		d.Type = registry.JSON
	}
	return d, nil
}

func definesAvroType(text []byte) bool {
	var schema struct{ Type string }
	_ = json.Unmarshal(usertext.PlainJSON(text), &schema) // the registry reports invalid schemas
	return isNamedType(schema.Type)
}

func isNamedType(kind any) bool {
	return kind == "record" || kind == "error" || kind == "enum" || kind == "fixed"
}
