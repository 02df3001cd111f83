package codecs

import "leat/codecs/internal/jsontext"

// EachPart calls part with the text of each member of an object, or of each element of an array. text has to be valid
// JSON that begins with a bracket. The name has no escapes, and is nil in an array.
func EachPart(text []byte, part func(name, value []byte)) {
	eachPartAt(text, func(name []byte, from, to int) { part(name, text[from:to]) })
}

func eachPartAt(text []byte, part func(name []byte, from, to int)) {
	var none jsontext.Fault
	jsontext.Each(text, 0, 0, &none, func(name []byte, _, at int) int {
		end := jsontext.Skip(text, at, 0, &none)
		if end < 0 { // it is nested deeper than a record may be
			end = jsontext.SkipNested(text, at)
		}
		part(name, at, end)
		return end
	})
}
