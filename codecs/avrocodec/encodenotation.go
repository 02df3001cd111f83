package avrocodec

import (
	"bytes"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// Avro's JSON encoding differs from the notation of rows. The value of a union is tagged, {"type": value}. Bytes and
// decimals have a character for each byte, and a time counts the unit of its type. Only a tag shows that a row has this
// encoding, which then applies to all of it. With PreferPlain it applies only inside the tags, because a query may have
// put such values beside others.

// observed is what an Encoder has met in a row.
type observed struct {
	tagged, untagged bool // values of unions, other than null
	differs          bool // a value outside of tags that the two notations read differently
	loss             loss // only complete during a trial
}

func (o *observed) lose(l loss) { o.loss = max(o.loss, l) }

// readsNatively is called for a value that the notations read differently. It reports whether Avro's applies.
func (e *Encoder) readsNatively() bool {
	e.seen.differs = e.seen.differs || !e.native
	return e.native
}

// inNotation encodes a row in the notation that it has.
func (e *Encoder) inNotation(dst []byte, row datum.Node) ([]byte, *codecs.MemberError) {
	e.native, e.seen, e.chosen = false, observed{}, nil
	out, err := e.part(dst, e.root, row)
	first := e.seen
	if e.plain || !first.differs || err == nil && !first.tagged { // after an error, a tag may still follow
		return out, err
	}
	e.native, e.seen = true, observed{}
	native, nativeErr := e.part(nil, e.root, row)
	switch {
	case !first.tagged && !e.seen.tagged, e.seen.untagged && nativeErr != nil:
		return out, err
	case nativeErr != nil:
		return nil, nativeErr
	case e.seen.untagged && err == nil && !bytes.Equal(out[len(dst):], native):
		return nil, wrong(`only some unions name their branch, so bytes and times are ambiguous: write {"TYPE": value} ` +
			`in all unions for Avro's JSON encoding, or in none`)
	}
	return append(dst, native...), nil
}

// tagged encodes the only member of an object as the branch that it names.
func (e *Encoder) tagged(dst []byte, branch *node, object datum.Node) ([]byte, *codecs.MemberError) {
	outer := e.native
	e.native, e.seen.tagged = true, true
	dst, err := e.part(dst, branch, e.row.First(object))
	e.native = outer
	return dst, err
}

// latin1 returns a byte for each character of text. ok is false if one is above U+00FF.
func latin1(text string) (raw []byte, ok bool) {
	raw = make([]byte, 0, len(text))
	for _, c := range text {
		if c > 0xFF {
			return nil, false
		}
		raw = append(raw, byte(c))
	}
	return raw, true
}
