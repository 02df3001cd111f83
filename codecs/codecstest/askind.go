package codecstest

import "leat/codecs"

// AsKind derives a Bool, an Int or a String from any value. It returns v itself if that is null or already has the
// kind, or if the kind is another one.
func AsKind(v codecs.Value, kind codecs.Kind) codecs.Value {
	switch {
	case v.IsNull(), v.Kind == kind:
	case kind == codecs.Bool:
		return codecs.BoolValue(v.Num%2 == 1)
	case kind == codecs.Int:
		return codecs.IntValue(v.Int())
	case kind == codecs.String:
		return codecs.StringValue(string(codecs.AppendJSON(nil, v)))
	}
	return v
}
