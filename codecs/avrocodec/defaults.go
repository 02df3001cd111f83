package avrocodec

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"leat/codecs"
)

// The limits for all defaults of a schema: number of values, bytes and nesting depth. Defaults can become large because
// a record that omits fields contains the defaults of these fields.
const (
	maxDefaultSteps = 50_000
	maxDefaultBytes = 4 * MaxSchemaBytes
	maxDefaultDepth = 256
)

// defaults encodes the defaults of a schema, which its JSON text has, as Avro values.
type defaults struct {
	steps, bytes, depth int
}

// checkDefaults encodes the defaults of all fields as Avro values. If a default does not fit the type of its field, the
// field counts as having no default, and this is not an error: Java's libraries write such schemas, and can read
// records with them that do not need the default.
func (p *parser) checkDefaults() error {
	var d defaults
	for _, n := range p.records {
		for i := range n.fields {
			f := &n.fields[i]
			if !f.hasDefault {
				continue
			}
			binary, err := d.append(nil, f.node, f.written)
			switch {
			case d.exhausted() || errors.Is(err, errTooManyDefaults):
				return fmt.Errorf("the Avro schema, %s.%s: %w", n.name, f.name, errTooManyDefaults)
			case err != nil:
				f.hasDefault, f.unfit = false, err
				continue
			}
			f.binary = slices.Clip(binary)
		}
	}
	return nil
}

// unfitDefault returns an error for the first field whose default does not fit its type.
func unfitDefault(records []*node) error {
	for _, n := range records {
		for i := range n.fields {
			if f := &n.fields[i]; f.unfit != nil {
				return fmt.Errorf("the Avro schema, %s.%s: the default does not fit the type: %w", n.name, f.name, f.unfit)
			}
		}
	}
	return nil
}

func (d *defaults) append(dst []byte, n *node, v any) ([]byte, error) {
	d.steps++
	switch v := v.(type) { // the encoded value has about this size; count it even if it does not fit
	case string:
		d.bytes += len(v)
	case json.Number:
		d.bytes += len(v)
	}
	d.depth++
	dst, err := d.write(dst, n, v)
	d.depth--
	if err == nil && d.exhausted() { // the last keys may have exceeded a limit
		return nil, errTooManyDefaults
	}
	return dst, err
}

var errTooManyDefaults = errors.New("the defaults of the schema are too large in total")

func (d *defaults) exhausted() bool {
	return d.steps > maxDefaultSteps || d.bytes > maxDefaultBytes || d.depth > maxDefaultDepth
}

func (d *defaults) write(dst []byte, n *node, v any) ([]byte, error) {
	if d.exhausted() {
		return nil, errTooManyDefaults
	}
	switch n.kind {
	case null:
		if v == nil {
			return dst, nil
		}
	case boolean:
		if b, ok := v.(bool); ok {
			return appendBool(dst, b), nil
		}
	case intType, long:
		if i, ok := integer(v); ok && (n.kind == long || i == int64(int32(i))) {
			return binary.AppendVarint(dst, i), nil
		}
	case float, double:
		return appendDefaultFloat(dst, n.kind, v)
	case stringType:
		if s, ok := v.(string); ok {
			return append(binary.AppendVarint(dst, int64(len(s))), s...), nil
		}
	case bytesType, fixed:
		return appendDefaultBytes(dst, n, v)
	case enum:
		if s, ok := v.(string); ok {
			if i := slices.Index(n.symbols, s); i >= 0 {
				return binary.AppendVarint(dst, int64(i)), nil
			}
		}
	case array:
		return d.array(dst, n, v)
	case mapType:
		return d.mapping(dst, n, v)
	case record:
		return d.record(dst, n, v)
	case union:
		return d.union(dst, n, v)
	}
	return nil, misfit(n, v)
}

func misfit(n *node, v any) error {
	return fmt.Errorf("%s is not a value of type %s", excerpt(v), n.typeName())
}

// excerpt returns a default in the form used in messages.
func excerpt(v any) string {
	switch v := v.(type) {
	case []any:
		return "an array"
	case map[string]any:
		return "an object"
	case string:
		if len(v) > 60 {
			return fmt.Sprintf("a string of %d bytes", len(v))
		}
		return string(codecs.AppendJSONString(nil, v))
	case json.Number:
		if len(v) > 60 {
			return fmt.Sprintf("a number of %d characters", len(v))
		}
	case nil:
		return "null"
	}
	return fmt.Sprint(v)
}

func appendDefaultFloat(dst []byte, k kind, v any) ([]byte, error) {
	number, ok := v.(json.Number)
	f, err := number.Float64()
	switch {
	case !ok || err != nil || k == float && math.IsInf(float64(float32(f)), 0):
		return nil, misfit(&node{kind: k}, v)
	case k == float:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(f))), nil
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), nil
}

// appendDefaultBytes encodes bytes, which the JSON text of a schema represents as the characters U+0000 to U+00FF.
func appendDefaultBytes(dst []byte, n *node, v any) ([]byte, error) {
	s, ok := v.(string)
	if !ok {
		return nil, misfit(n, v)
	}
	var raw []byte
	for _, r := range s {
		if r > 0xFF {
			return nil, misfit(n, v)
		}
		raw = append(raw, byte(r))
	}
	if n.kind == fixed {
		if len(raw) != n.size {
			return nil, fmt.Errorf("%d bytes for the type %s, whose size is %d", len(raw), n.name, n.size)
		}
		return append(dst, raw...), nil
	}
	if n.logical == decimal && len(raw) > maxDecimalBytes {
		return nil, fmt.Errorf("a decimal of %d bytes, more than %d", len(raw), maxDecimalBytes)
	}
	return append(binary.AppendVarint(dst, int64(len(raw))), raw...), nil
}

func (d *defaults) array(dst []byte, n *node, v any) ([]byte, error) {
	list, ok := v.([]any)
	if !ok {
		return nil, misfit(n, v)
	}
	if len(list) > 0 {
		dst = binary.AppendVarint(dst, int64(len(list)))
	}
	for _, item := range list {
		var err error
		if dst, err = d.append(dst, n.items, item); err != nil {
			return nil, err
		}
	}
	return append(dst, 0), nil
}

func (d *defaults) mapping(dst []byte, n *node, v any) ([]byte, error) {
	members, ok := v.(map[string]any)
	if !ok {
		return nil, misfit(n, v)
	}
	if len(members) > 0 {
		dst = binary.AppendVarint(dst, int64(len(members)))
	}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		d.bytes += len(key)
		dst = append(binary.AppendVarint(dst, int64(len(key))), key...)
		var err error
		if dst, err = d.append(dst, n.items, members[key]); err != nil {
			return nil, err
		}
	}
	return append(dst, 0), nil
}

func (d *defaults) record(dst []byte, n *node, v any) ([]byte, error) {
	members, ok := v.(map[string]any)
	if !ok {
		return nil, misfit(n, v)
	}
	for key := range members {
		if n.child(key) == nil {
			return nil, fmt.Errorf("%s has no field %q", n.name, key)
		}
	}
	for i := range n.fields {
		f := &n.fields[i]
		value, given := members[f.name]
		if !given {
			if !f.hasDefault {
				return nil, fmt.Errorf("the field %q of %s is missing", f.name, n.name)
			}
			value = f.written
		}
		var err error
		if dst, err = d.append(dst, f.node, value); err != nil {
			return nil, err
		}
	}
	return dst, nil
}

// union encodes v as the first branch that it fits. Version 1.12 of the specification allows defaults of any branch,
// earlier versions only of the first one.
func (d *defaults) union(dst []byte, n *node, v any) ([]byte, error) {
	for i, b := range n.branches {
		if out, err := d.append(binary.AppendVarint(dst, int64(i)), b, v); err == nil {
			return out, nil
		}
		if d.exhausted() {
			break
		}
	}
	return nil, misfit(n, v)
}

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}
