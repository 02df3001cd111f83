package expr

import (
	"errors"
	"slices"

	"leat/codecs"
)

// record_type() is the path codecs.RecordType. Unlike an attribute, it is a column of the decoder.
const recordType = "record_type"

func isRecordType(step codecs.Step) bool { return step == codecs.RecordType.Steps()[0] }

// checkRecordType returns an error if a path calls record_type() where no decoder provides it.
func (f *Fields) checkRecordType(path codecs.Path) error {
	switch at := slices.IndexFunc(path.Steps(), isRecordType); {
	case at > 0:
		return errors.New("record_type() belongs to a record, not to a field")
	case at == 0 && f.Envelope != nil && f.Envelope.Direct:
		return errors.New(`record_type() is not available with an "envelope"`)
	}
	return nil
}

// RequiredType returns the value that record_type() must equal for a condition to hold. It returns "" if there is none,
// or if the condition is invalid.
func RequiredType(condition string) string {
	e, err := ParseTimed(condition, &Fields{WithMeta: true, DecodesKeys: true})
	if err != nil {
		return ""
	}
	return e.requiredType()
}

func (e *Expr) requiredType() string {
	for i, arg := range e.args {
		if e.op == opAnd {
			if name := arg.requiredType(); name != "" {
				return name
			}
		} else if e.op == opEq && arg.op == opField && arg.path.Equal(codecs.RecordType) && e.args[1-i].op == opLiteral {
			return e.args[1-i].value.Str
		}
	}
	return ""
}
