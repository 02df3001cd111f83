package hook

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"leat/codecs"
	"leat/codecs/jsoncodec"
)

// Headers returns the value of a request header, "" if it is missing. Those of a repeated one are joined by commas.
type Headers func(name string) string

// place is where a request has a value: in a header, perhaps after a prefix, or in a field of its body. The zero place
// has no value.
type place struct {
	header, prefix string
	field          *codecs.Path
}

// separators end the values in a header.
const separators = ", "

var headerName = regexp.MustCompile("^[0-9A-Za-z!#%&'*+.^_`|~-]+$")

// parsePlace reads "HEADER", "HEADER PREFIX" or "$.FIELD".
func parsePlace(text string) (p place, _ error) {
	if field, found := strings.CutPrefix(text, "$."); found {
		path, err := codecs.ParsePath(field)
		if err != nil {
			return p, fmt.Errorf("names no field: %w", err)
		}
		return place{field: &path}, nil
	}
	p.header, p.prefix, _ = strings.Cut(text, " ")
	p.prefix = strings.TrimSpace(p.prefix)
	if text != "" && !headerName.MatchString(p.header) {
		return p, errors.New(`has to be like "HEADER", "HEADER PREFIX" or "$.field"`)
	}
	return p, nil
}

func (p place) isSet() bool { return p != place{} }

func (p place) String() string {
	switch {
	case p.field != nil:
		return fmt.Sprintf("the field %q", p.field)
	case p.prefix != "":
		return fmt.Sprintf("%q in the header %s", p.prefix, p.header)
	}
	return "the header " + p.header
}

// values returns the values in the header that follow the prefix. None of them is empty.
func (p place) values(headers Headers) (all []string) {
	for rest := headers(p.header); rest != ""; {
		value, found := strings.CutPrefix(rest, p.prefix)
		if found {
			value = strings.TrimLeft(value, " ")
		}
		end := strings.IndexAny(value, separators)
		if end < 0 {
			end = len(value)
		}
		if found && end > 0 {
			all = append(all, value[:end])
		}
		rest = strings.TrimLeft(value[end:], separators)
	}
	return all
}

// value returns the only value, "" if there is none. A header without a prefix counts as a whole, or IDs with a space
// could be mistaken for each other.
func (p place) value(headers Headers, body []byte) string {
	switch {
	case p.field != nil:
		return fieldOf(body, *p.field)
	case p.header == "":
		return ""
	case p.prefix == "":
		return headers(p.header)
	}
	if all := p.values(headers); len(all) > 0 {
		return all[0]
	}
	return ""
}

// fieldOf returns the text of a string or a number in a JSON object, and "" for anything else.
func fieldOf(object []byte, path codecs.Path) string {
	var columns codecs.Columns
	if problems := jsoncodec.New([]codecs.Path{path}).Decode([][]byte{object}, &columns); len(problems) > 0 {
		return ""
	}
	switch v := columns.Cols[0].Value(0); v.Kind {
	case codecs.String:
		return strings.Clone(v.Str)
	case codecs.Int, codecs.Uint, codecs.Float, codecs.Decimal:
		return string(codecs.AppendJSON(nil, v))
	}
	return ""
}
