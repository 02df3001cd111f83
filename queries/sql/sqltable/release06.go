package sqltable

import (
	"slices"

	"leat/dataflow"
)

// Lack06 names a feature of the table that release 0.6 does not have; "" if that release can read it.
func (d *Definition) Lack06() string {
	switch {
	case d.Options["max_delay"] != nil:
		return "max_delay"
	case slices.ContainsFunc(d.RecordParts(), dataflow.MetaColumn.DecodesKeys):
		return "record_decoded_key()"
	case d.Options["message"] != nil:
		return "message"
	case d.readsRecordType():
		return "record_type()"
	case slices.ContainsFunc(d.RecordParts(), func(m dataflow.MetaColumn) bool { return m.Of == dataflow.AppendTime }):
		return "record_append_time()"
	}
	return ""
}
