package operators

import (
	"bytes"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/log"
)

// DetailsHeader is the header of an output row that lists the details of its values, see codecs.SplitDetails. Only the
// sink reads it, so the row itself is the same with and without that header.
const DetailsHeader = "\x02"

// maxDetailedBytes limits a row together with its DetailsHeader, so that they fit in an epoch with its key and
// maxKeptBytes.
const maxDetailedBytes = MaxRowBytes * 3 / 2

// maxText returns the limit for the text of a batch, which must have room for one row. In that text, a detail is less
// than six times as long as in the header.
func (p *Project) maxText() int {
	if p.details {
		return 6 * maxDetailedBytes
	}
	return maxProjected
}

// KeepDetails gives the output rows Headers with a DetailsHeader, if their values have any codecs.Detail.
func (p *Project) KeepDetails() { p.details, p.detailsHeader = true, true }

// WriteFractions gives the times that have a codecs.Detail a fraction of a millisecond, unless isCut returns true.
func (p *Project) WriteFractions(isCut func() bool) { p.details, p.cutsTimes = true, isCut }

// appendValue appends a value to the text of a row.
func (p *Project) appendValue(dst []byte, v codecs.Value) []byte {
	if p.details {
		return codecs.AppendDetailed(dst, v)
	}
	return codecs.AppendJSON(dst, v)
}

// appendValueWith appends an object with an additional member to the text of a row.
func (p *Project) appendValueWith(dst []byte, object codecs.Value, name string, v codecs.Value) []byte {
	if p.details {
		return codecs.AppendDetailedWith(dst, object, name, v)
	}
	return codecs.AppendJSONWith(dst, object, name, v)
}

// checkDetails applies maxDetailedBytes to the text of a row, and returns a copy without its details.
func (p *Project) checkDetails(text []byte) (plain []byte, err error) {
	details, plain := codecs.SplitDetails(nil, slices.Clone(text))
	if p.cutsTimes != nil {
		plain = codecs.AppendFractions(nil, text)
	}
	if size := len(plain) + len(details); size > maxDetailedBytes && len(plain) <= MaxRowBytes {
		err = fmt.Errorf("with the microseconds, NaNs and union branches that its sink needs, the output row has %d "+
			"bytes, more than %d", size, maxDetailedBytes)
	}
	return plain, err
}

// splitDetails moves the details from the texts of the output rows to their fractions and headers.
func (o *projection) splitDetails(p *Project) {
	var all log.Headers // when it grows, earlier rows keep the old memory
	var list, detailed []byte
	fractions := p.cutsTimes != nil && !p.cutsTimes()
	kept := o.out.Headers // empty without Project.Keep
	if p.detailsHeader {
		o.out.Headers = o.out.Headers[:0]
	}
	for row, text := range o.out.Values {
		list = list[:0]
		if bytes.IndexByte(text, '\n') >= 0 {
			detailed = append(detailed[:0], text...)
			list, o.out.Values[row] = codecs.SplitDetails(list, text)
			if fractions {
				o.out.Values[row] = codecs.AppendFractions(text[:0], detailed) // a fraction is shorter than its detail
			}
		}
		if !p.detailsHeader {
			continue
		}
		from := len(all)
		if len(kept) > 0 {
			all = append(all, kept[row]...)
		}
		if len(list) > 0 {
			all = all.Append([]byte(DetailsHeader), list)
		}
		o.out.Headers = append(o.out.Headers, all[from:])
	}
}
