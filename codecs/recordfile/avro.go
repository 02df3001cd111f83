package recordfile

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/avrocodec/container"
)

// containerRecords reads the records of an Avro container file.
type containerRecords struct {
	file   *container.Reader
	number int
	times  []codecs.Path // the dates and timestamps that have no note yet
	decode codecs.Decoder
	cells  codecs.Columns
	notes  []string
}

func newContainerRecords(file *container.Reader) *containerRecords {
	return &containerRecords{file: file, times: timesIn(file.Schema().Type(), nil)}
}

// timesIn returns the paths of the dates and timestamps in a record and in the records that it has, three levels deep.
func timesIn(t *codecs.Type, path []codecs.Step) (paths []codecs.Path) {
	switch t.Logical {
	case codecs.LogicalDate, codecs.LogicalTimestamp, codecs.LogicalLocalTimestamp:
		return []codecs.Path{codecs.NewPath(path...)}
	}
	for i := 0; i < len(t.Fields) && len(path) < 3 && len(paths) < 1000; i++ {
		paths = append(paths, timesIn(t.Fields[i].Type, append(path, codecs.Step{Member: t.Fields[i].Name}))...)
	}
	return paths
}

func (c *containerRecords) next() ([]byte, error) {
	record, err := c.file.Next()
	if err != nil {
		return nil, err
	}
	// The encodings of the extremes of int and long have these bytes, and those of few other values do.
	c.number++
	if len(c.times) > 0 && bytes.Contains(record, []byte("\xff\xff\xff")) {
		c.noteInfinite(record)
	}
	return record, nil
}

func (c *containerRecords) at() int { return c.number }

// noteInfinite adds notes on the times of a record that stand for infinity. Unlike the times of Parquet they are
// numbers in a row, so they cannot say that themselves.
func (c *containerRecords) noteInfinite(record []byte) {
	if c.decode == nil {
		c.decode = avrocodec.NewDecoder(c.file.Schema(), c.times)
	}
	c.decode.Decode([][]byte{record}, &c.cells)
	for i := len(c.times) - 1; i >= 0; i-- {
		if v := c.cells.Cols[i].Value(0); v.Kind == codecs.Int && isExtreme(v.Int()) {
			c.notes = append(c.notes, fmt.Sprintf("field %q has infinite times, which are read as the greatest or least "+
				"number of milliseconds that its type has, such as %d: compare them, but do not compute with them",
				c.times[i], v.Int()))
			c.times, c.decode = slices.Delete(c.times, i, i+1), nil
		}
	}
}

// isExtreme reports whether a time is the greatest or least of days, or of milli-, micro- or nanoseconds.
func isExtreme(ms int64) bool {
	const day = 86_400_000
	for _, most := range [...]int64{math.MaxInt32 * day, math.MaxInt64, math.MaxInt64 / 1000, math.MaxInt64 / 1_000_000} {
		if ms == most || ms == -most || ms == -most-1 {
			return true
		}
	}
	return ms == math.MinInt32*day
}
