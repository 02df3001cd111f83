package recordfile

import (
	"fmt"
	"io"
)

// byteLines reads records that are lines of any bytes except LF. Empty lines are skipped.
type byteLines struct {
	in   *lookahead
	line int // line of the last record
}

func (b *byteLines) at() int { return b.line }

func (b *byteLines) next() ([]byte, error) {
	for {
		b.line = b.in.line
		n, err := b.in.peekLine()
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", b.line, err)
		}
		if n == 0 {
			return nil, io.EOF
		}
		if record := b.in.takeLine(n); len(record) > 0 {
			return record, nil
		}
	}
}
