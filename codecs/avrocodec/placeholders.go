package avrocodec

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"leat/codecs"
)

// placeholders are names such as __0000012, which stand for parts of a schema that hamba/avro would refuse or change.
// They sort in the order in which they were added, and before lower-case letters. The zero value is ready to use.
type placeholders struct {
	contents []content
	byName   map[string]string
}

// content is the JSON value for which a placeholder stands.
type content struct {
	text   []byte
	nested bool // text may have placeholders itself
}

const placeholderPrefix = "__"

func (p *placeholders) add(c content) string {
	p.contents = append(p.contents, c)
	return fmt.Sprintf("%s%07d", placeholderPrefix, len(p.contents)-1)
}

// name returns name itself if hamba accepts it in every position, and otherwise a placeholder. Names may have $ and
// letters beyond ASCII, which hamba allows only with a setting for the whole process.
func (p *placeholders) name(name string) string {
	if isPortableName(name) && !strings.HasPrefix(name, placeholderPrefix) {
		return name
	}
	if p.byName == nil {
		p.byName = map[string]string{}
	}
	if p.byName[name] == "" {
		p.byName[name] = p.add(content{text: codecs.AppendJSONString(nil, name)})
	}
	return p.byName[name]
}

// isPortableName reports whether the specification allows name for a field or a symbol.
func isPortableName(name string) bool { return name != "" && codecs.FieldName(name) == name }

// fill appends JSON text, with the contents in place of the placeholders.
func (p *placeholders) fill(dst, text []byte) []byte {
	for {
		before, rest, found := bytes.Cut(text, []byte(`"`+placeholderPrefix))
		dst = append(dst, before...)
		if !found {
			return dst
		}
		var digits []byte
		digits, text, _ = bytes.Cut(rest, []byte{'"'})
		index, _ := strconv.Atoi(string(digits)) // only placeholders have the prefix
		if c := p.contents[index]; c.nested {
			dst = p.fill(dst, c.text)
		} else {
			dst = append(dst, c.text...)
		}
	}
}
