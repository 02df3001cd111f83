package codecs

import "leat/codecs/internal/jsontext"

// JSONLabel is the text before the value of a member in a JSON object, such as {"a": or ,"b":. It is made once for
// many rows.
type JSONLabel struct {
	text []byte // its capacity is at least labelBytes
}

// labelBytes is the size up to which a label is copied together with its padding, which needs no call.
const labelBytes = 16

// NewJSONLabel returns the label of a member. That of the first member begins the object.
func NewJSONLabel(name string, first bool) JSONLabel {
	text := append(make([]byte, 0, labelBytes), ',')
	if first {
		text[0] = '{'
	}
	return JSONLabel{append(AppendJSONString(text, name), ':')}
}

// Append appends the label. It may overwrite spare capacity of dst after the result.
func (l JSONLabel) Append(dst []byte) []byte {
	if n := len(dst); len(l.text) <= labelBytes && n+labelBytes <= cap(dst) {
		*(*[labelBytes]byte)(dst[n : n+labelBytes]) = [labelBytes]byte(l.text[:labelBytes])
		return dst[:n+len(l.text)]
	}
	return append(dst, l.text...)
}

// AppendColumn appends the label and the cell of rows[i] to each texts[i], as AppendJSON writes it. nested reports
// whether a cell was an object or an array.
//
// It stops, and ok is false, if a text and the Str of its cell together have more than limit bytes.
func (l JSONLabel) AppendColumn(texts [][]byte, c *Column, rows []int32, limit int) (nested, ok bool) {
	for i, row := range rows[:len(texts)] {
		kind, text := c.Kinds[row], c.Strs[row]
		dst := l.Append(texts[i])
		switch {
		case len(dst)+len(text) > limit:
			return nested, false
		case kind == Int && text == "":
			texts[i] = jsontext.AppendInt(dst, int64(c.Nums[row]))
		case kind == String: // AppendJSONString, with one call less
			dst, plain := jsontext.AppendPlain(dst, viewBytes(text))
			if !plain {
				dst = appendSpecialText(append(dst, '"'), text)
			}
			texts[i] = dst
		default:
			nested = nested || kind == Object || kind == Array
			texts[i] = AppendJSON(dst, c.Value(int(row)))
		}
	}
	return nested, true
}
