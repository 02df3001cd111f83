package records

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// Rules apply the settings enforce_schema and key_field of a topic to the records of one request.
type Rules struct {
	// ctx is for lookups of schemas. It begins with the first record, because the body may take long to arrive.
	ctx func() context.Context

	enforcer *formats.Enforcer // nil unless the schema is enforced
	schema   *Encoding         // of its newest version

	keys     *formats.FieldReader // nil without keyField
	keyField string
	key      []byte
}

// NewRules returns the rules of a topic. deadline makes a context for a call. admit and memory are as in Encoding.
func NewRules(
	deadline func() context.Context, schemas *formats.Library, topic string, in bus.Intake, admit func(int) error,
	memory Memory,
) (r *Rules, err error) {
	ctx := deadline()
	r = &Rules{ctx: sync.OnceValue(deadline), keyField: in.KeyField, key: []byte{}} // nil is no key
	if in.EnforceSchema {
		if r.enforcer, err = schemas.Enforcer(ctx, topic); err != nil {
			return nil, err
		}
		r.schema = &Encoding{
			Subject: r.enforcer.Subject(), Codec: r.enforcer.Codec(), Admit: admit, Memory: memory, isEnforced: true,
		}
	}
	if in.KeyField != "" {
		path, err := codecs.ParsePath(in.KeyField)
		if err != nil {
			return nil, err
		}
		if r.keys, err = schemas.FieldReader(ctx, topic, path); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// Encoding returns the schema with which the topic encodes JSON, nil if it does not. r may be nil.
func (r *Rules) Encoding() *Encoding {
	if r == nil || r.schema == nil || r.schema.Codec.RowType() == nil {
		return nil
	}
	return r.schema
}

// DerivesKeys reports whether the records of the request get their keys from their values.
func (c *Common) DerivesKeys() bool { return c.Rules != nil && c.Rules.keys != nil && c.Key == nil }

// Put adds a record after Apply. key is nil for none, and headers are all that the record has.
func (c *Common) Put(block *log.Block, line int, headers log.Headers, key, value []byte) error {
	key, value, err := c.Apply(line, headers, key, value)
	if err == nil {
		block.AddWithHeaders(headers, key, value)
	}
	return err
}

// Apply is the step that every record takes before it is appended: it applies the topic's schema, derives the key, and
// checks the size. If the request has an Encoding, the value is already encoded. The results are valid until the next
// call. line counts from 1, and is for errors.
func (c *Common) Apply(line int, headers log.Headers, key, value []byte) (_, _ []byte, err error) {
	r := c.Rules
	fits := func() bool { return len(key)+len(headers)+len(value) <= c.Limit }
	if r != nil && r.enforcer != nil && len(value) <= TextPerRecord*c.Limit {
		if value, err = r.enforce(line, key, value, c.Encoding != nil); err != nil {
			return nil, nil, err
		}
	}
	if r != nil && r.keys != nil && key == nil && fits() {
		if key, err = r.keyOf(line, value); err != nil {
			return nil, nil, err
		}
	}
	if !fits() {
		return nil, nil, c.TooLarge().With("line", line)
	}
	return key, value, nil
}

// enforce returns the value to store.
func (r *Rules) enforce(line int, key, value []byte, isEncoded bool) (stored []byte, err error) {
	if !isEncoded || r.Encoding() == nil {
		if err := r.schema.reserveIndex(value); err != nil {
			return nil, err
		}
	}
	if isEncoded {
		stored, err = value, r.enforcer.CheckWritten(r.ctx(), key, value)
	} else {
		stored, err = r.enforcer.Fit(r.ctx(), key, value)
	}
	if _, isMisfit := errors.AsType[*codecs.MemberError](err); isMisfit {
		return nil, r.schema.misfit("Line", line, err)
	}
	if err != nil {
		return nil, err
	}
	return stored, r.schema.admit(max(0, len(stored)-len(value)))
}

// keyOf returns the key of a value as it is stored, so that the key does not depend on how the value was sent.
func (r *Rules) keyOf(line int, value []byte) ([]byte, error) {
	v, err := r.keys.Read(r.ctx(), value)
	var reason string
	switch misfit, isMisfit := errors.AsType[*codecs.MemberError](err); {
	case isMisfit:
		reason = "the record cannot be read: " + misfit.Reason
	case err != nil:
		return nil, err
	case v.IsNull():
		reason = "it is missing or null"
	case v.Kind != codecs.String && !(v.IsNumber() && v.IsFinite()):
		reason = "it is neither a string nor a number"
	default:
		if r.key = appendText(r.key[:0], v); len(r.key) <= MaxKeyBytes {
			return r.key, nil
		}
		reason = fmt.Sprintf("it is longer than %d bytes", MaxKeyBytes)
	}
	return nil, fault.New(fault.Unprocessable, "invalid_row", "Line %d has no key in %q, the key_field of the topic: %s",
		line, r.keyField, fault.Clip(reason, maxReason)).With("line", line).With("field", r.keyField)
}
