package sources

import (
	"bytes"
	"encoding/json"

	"leat/api/transport"
	"leat/internal/fault"
)

// Spec describes the spec of a source in the OpenAPI document.
type Spec struct{}

// JSONSchema returns the schema of a spec. It needs "postgres" with "tables" or "schemas", or "kafka" with "topics".
func (Spec) JSONSchema() map[string]any {
	text := map[string]any{"type": "string"}
	names := map[string]any{"type": "array", "items": text}
	table := map[string]any{
		"type": "object", "required": []any{"table"}, "properties": map[string]any{
			"table": text, "as": text, "columns": names, "exclude": names, "insert_only": map[string]any{"type": "boolean"},
		},
	}
	integer := map[string]any{"type": "integer"}
	start := map[string]any{"anyOf": []any{
		map[string]any{"type": "string", "enum": []any{"earliest", "latest"}},
		map[string]any{"type": "object", "required": []any{"timestamp"}, "properties": map[string]any{
			"timestamp": map[string]any{"anyOf": []any{text, integer}},
		}},
	}}
	topic := map[string]any{
		"type": "object", "required": []any{"topic"}, "properties": map[string]any{
			"topic": text, "as": text, "start": start, "ttl_ms": integer, "max_bytes": integer,
			"registry": map[string]any{"type": "boolean"},
		},
	}
	return map[string]any{
		"type": "object", "additionalProperties": true,
		"properties": map[string]any{
			"name": text, "postgres": text, "kafka": text, "publication": text, "schemas": names, "except": names,
			"tables": map[string]any{"type": "array", "items": map[string]any{"anyOf": []any{text, table}}},
			"topics": map[string]any{"type": "array", "items": map[string]any{"anyOf": []any{text, topic}}},
		},
	}
}

// CopyRequest is the body of a request for a copy. Without tables, or without a body, all tables are copied.
type CopyRequest struct {
	Tables []string `json:"tables,omitempty"`
}

// readTables returns the tables that a request for a copy names, in its parameters and its body.
func readTables(req *transport.Request) ([]string, error) {
	_, plain, err := req.ReadText(transport.JSONBytes)
	if err != nil || len(bytes.TrimSpace(plain)) == 0 {
		return req.Params.List, err
	}
	var body CopyRequest
	in := json.NewDecoder(bytes.NewReader(plain))
	in.DisallowUnknownFields()
	// An empty list is refused, because a program that has selected no table does not mean all of them.
	if !json.Valid(plain) || in.Decode(&body) != nil || body.Tables != nil && len(body.Tables) == 0 {
		return nil, fault.New(fault.Invalid, "invalid_member",
			`The body has to be like {"tables":["orders"]}; leave it out to copy all tables`).With("pointer", "/tables")
	}
	return append(body.Tables, req.Params.List...), nil
}
