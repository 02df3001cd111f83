package rows

import (
	"context"
	"fmt"
	"strconv"

	"leat/client"
	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/jsoncodec"
	"leat/codecs/protocodec"
)

// maxSchemas limits the number of schemas that a schema may refer to. The server has the same limit.
const maxSchemas = 200

// references returns the schemas that s refers to, each after the ones that it refers to itself.
func references(ctx context.Context, c client.Schemas, s *client.Schema,
	known map[string]bool) (list []codecs.NamedSchema, err error) {
	for _, r := range s.References {
		if known[r.Name] {
			continue
		}
		known[r.Name] = true
		if len(known) > maxSchemas {
			return nil, fmt.Errorf("the schema refers to more than %d others", maxSchemas)
		}
		// A referenced schema may have been deleted; records still have its id.
		other, err := c.Version(ctx, r.Subject, strconv.Itoa(r.Version), true)
		if err != nil {
			return nil, fmt.Errorf("the reference %q: %w", r.Name, err)
		}
		below, err := references(ctx, c, &other, known)
		if err != nil {
			return nil, err
		}
		list = append(append(list, below...), codecs.NamedSchema{Name: r.Name, Text: other.Text})
	}
	return list, nil
}

// Registered returns the format of a registered schema, whose records start with a frame.
func Registered(ctx context.Context, c client.Schemas, s client.Schema, message string) (*Format, error) {
	references, err := references(ctx, c, &s, map[string]bool{})
	if err != nil {
		return nil, err
	}
	frame := codecs.AppendConfluent(nil, s.ID)
	switch s.Type {
	case "", "AVRO":
		schema, err := avrocodec.ParseSchema(s.Text, references)
		if err != nil {
			return nil, err
		}
		r := avroFormat(schema, s.Text)
		r.frame = frame
		return r, nil
	case "PROTOBUF":
		schema, err := protocodec.ParseSchema(ctx, s.Text, references)
		if err != nil {
			return nil, err
		}
		m, err := schema.Message(message)
		if err != nil {
			return nil, err
		}
		r := protobufFormat(m)
		r.frame = protocodec.AppendIndex(frame, m.Index())
		r.types = schema
		return r, nil
	}
	return &Format{name: JSON, frame: frame, decode: jsoncodec.New([]codecs.Path{{}})}, nil
}
