package pgvalue

import (
	"leat/queries/sql/copytext"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The data of a binary COPY has rows between a header and a trailer. The header ends with flags, and with the length
// of an extension.
const (
	CopyHeader  = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"
	CopyTrailer = "\xff\xff"
)

// CopyAsText calls write with each row of a binary COPY, as a line in the format text.
func CopyAsText(data []byte, types []sqltype.Type, write func(line []byte) error) error {
	r, w := reader{rest: data}, copytext.NewWriter(copytext.Format{})
	if fixed := CopyHeader[:len(CopyHeader)-4]; string(r.bytes(len(fixed))) != fixed {
		return sqlstate.Errorf(sqlstate.BadCopyFileFormat, "COPY file signature not recognized")
	}
	r.bytes(int(r.int(4)))
	var line []byte
	row := make([]copytext.Field, len(types))
	for r.err == nil && len(r.rest) > 0 && string(r.rest) != CopyTrailer {
		if count := r.int(2); count != int64(len(types)) {
			return sqlstate.Errorf(sqlstate.BadCopyFileFormat, "row field count is %d, expected %d", count, len(types))
		}
		for i, t := range types {
			v := r.field(t)
			row[i].Null = v.IsNull()
			if r.err != nil {
				return r.err
			} else if !row[i].Null {
				row[i].Text = t.Format(v)
			}
		}
		line = w.AppendRow(line[:0], row)
		r.err = write(line)
	}
	return r.err
}
