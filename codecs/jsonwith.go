package codecs

import "leat/codecs/internal/jsontext"

// AppendJSONWith appends an Object as AppendJSON does, with an additional member at the end. Existing members with the
// same name are left out.
func AppendJSONWith(dst []byte, object Value, name string, v Value) []byte {
	src := viewBytes(object.Str)
	var none jsontext.Fault // the text of an Object is valid, but may be nested deeper than a record
	dst = append(dst, '{')
	jsontext.Each(src, jsontext.SkipSpace(src, 0), 0, &none, func(own []byte, from, at int) int {
		end := jsontext.Skip(src, at, 0, &none)
		if end < 0 {
			end = jsontext.SkipNested(src, at)
		}
		if string(own) != name {
			dst = append(jsontext.Compact(dst, src[from:end]), ',')
		}
		return end
	})
	dst = append(AppendJSONString(dst, name), ':')
	return append(AppendJSON(dst, v), '}')
}
