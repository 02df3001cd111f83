package operators

import (
	"fmt"

	"leat/dataflow"
)

// The headers of an output row that carry parts of its record to the sink. Clients do not see them.
const (
	KeptKeyHeader       = "\x03" // absent for a null key
	KeptHeadersHeader   = "\x04" // see dataflow.AllHeaders
	KeptKeySchemaHeader = "\x05" // the value of the header that identifies the schema of the key
)

// maxKeptBytes limits the kept columns of a row, so that they fit in an epoch together with the row.
const maxKeptBytes = 256 << 10

// Kept is a column whose bytes become a header of the output rows.
type Kept struct {
	Header string
	Column int
}

// Keep adds a header to the output rows, except to withdrawals and where the column is null.
func (p *Project) Keep(k Kept) { p.kept = append(p.kept, k) }

func (p *Project) checkKept(b *dataflow.Batch, row int) error {
	size := 0
	for _, k := range p.kept {
		size += len(b.Columns.Cols[k.Column].Value(row).Str)
	}
	if size > maxKeptBytes {
		return fmt.Errorf("the key and the headers that the sink keeps have %d bytes, more than %d", size, maxKeptBytes)
	}
	return nil
}

// keep adds the headers of the next output row.
func (o *projection) keep(p *Project, b *dataflow.Batch, row int, withdrawn bool) {
	if p.kept == nil {
		return
	}
	from := len(o.kept)
	for _, k := range p.kept {
		if v := b.Columns.Cols[k.Column].Value(row); !withdrawn && !v.IsNull() {
			o.kept = o.kept.Append([]byte(k.Header), []byte(v.Str))
		}
	}
	o.most -= len(o.kept) - from
	o.out.Headers = append(o.out.Headers, o.kept[from:len(o.kept):len(o.kept)])
}

// withdrawHeadersFirst orders the headers as withdrawFirst is about to order the rows. Withdrawals have none.
func (o *projection) withdrawHeadersFirst() {
	headers, at := o.out.Headers, len(o.out.Headers)
	for i := len(headers) - 1; i >= 0; i-- {
		if o.out.Keys[i][0] != WithdrawnKey {
			at--
			headers[at] = headers[i]
		}
	}
	clear(headers[:at])
}
