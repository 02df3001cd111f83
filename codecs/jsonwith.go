package codecs

import "leat/codecs/internal/jsontext"

// AppendJSONWith appends an Object as AppendJSON does, with an additional member at the end. Existing members with the
// same name are left out.
func AppendJSONWith(dst []byte, object Value, name string, v Value) []byte {
	return append(AppendJSON(appendUpTo(dst, object, name, jsontext.Compact), v), '}')
}

// AppendDetailedWith is like AppendJSONWith, but keeps the details of the members, see AppendDetailed.
func AppendDetailedWith(dst []byte, object Value, name string, v Value) []byte {
	return append(AppendDetailed(appendUpTo(dst, object, name, jsontext.CompactDetailed), v), '}')
}

// appendUpTo appends the text that precedes the value of the additional member.
func appendUpTo(dst []byte, object Value, name string, compact func(dst, src []byte) []byte) []byte {
	src := viewBytes(object.Str)
	var none jsontext.Fault // the text of an Object is valid, but may be nested deeper than a record
	dst = append(dst, '{')
	jsontext.Each(src, jsontext.SkipSpace(src, 0), 0, &none, func(own []byte, from, at int) int {
		end := jsontext.Skip(src, at, 0, &none)
		if end < 0 {
			end = jsontext.SkipNested(src, at)
		}
		if string(own) != name {
			dst = append(compact(dst, src[from:end]), ',')
		}
		return end
	})
	return append(AppendJSONString(dst, name), ':')
}
