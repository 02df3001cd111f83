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

// AppendJSONMembers appends each label, followed by its value as AppendJSON writes it. It stops after the member that
// makes dst longer than limit. It may overwrite spare capacity of dst after the result.
func AppendJSONMembers(dst []byte, labels []JSONLabel, values []Value, limit int) []byte {
	for i := 0; i < len(values) && len(dst) <= limit; i++ {
		label, v := labels[i].text, values[i]
		if n := len(dst); len(label) <= labelBytes && n+labelBytes <= cap(dst) {
			*(*[labelBytes]byte)(dst[n : n+labelBytes]) = [labelBytes]byte(label[:labelBytes])
			dst = dst[:n+len(label)]
		} else {
			dst = append(dst, label...)
		}
		switch {
		case v.Kind == Int && v.Str == "":
			dst = jsontext.AppendInt(dst, int64(v.Num))
		case v.Kind == String:
			dst = AppendJSONString(dst, v.Str)
		default:
			dst = AppendJSON(dst, v)
		}
	}
	return dst
}
