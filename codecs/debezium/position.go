package debezium

import (
	"cmp"
	"strconv"
	"strings"

	"leat/codecs"
)

// Position says when a change was made. It orders changes in different partitions of a topic, whose append times depend
// on how the producer has batched them. A part that the change does not have is 0.
type Position struct {
	Micros uint64 // when the connector read the change
	Log    uint64 // where it is in the log of the database
}

// Compare orders two changes, and returns 0 if their positions do not tell. The time comes first, because the log
// starts over when a database is replaced.
func (p Position) Compare(q Position) int {
	known := func(a, b uint64) int {
		if a == 0 || b == 0 {
			return 0
		}
		return cmp.Compare(a, b)
	}
	return cmp.Or(known(p.Micros, q.Micros), known(p.Log, q.Log))
}

// The columns that a Position is read from.
const (
	readMicros = iota
	readMillis
	madeMicros
	madeMillis
	postgresLSN
	mysqlFile
	mysqlOffset
	positionColumns
)

// PositionPaths returns the paths in an envelope that PositionOf needs.
func PositionPaths() (paths []codecs.Path) {
	for _, prefix := range []string{"", "payload."} {
		for _, text := range [positionColumns]string{
			readMicros: "ts_us", readMillis: "ts_ms", madeMillis: "source.ts_ms", postgresLSN: "source.lsn",
			madeMicros: "source.ts_us", mysqlFile: "source.file", mysqlOffset: "source.pos",
		} {
			path, _ := codecs.ParsePath(prefix + text) // all are valid
			paths = append(paths, path)
		}
	}
	return paths
}

// PositionOf returns the position of a change whose envelope has been decoded by PositionPaths.
func PositionOf(envelopes *codecs.Columns, row int) Position {
	e := positionRow{envelopes, row}
	p := Position{
		Micros: cmp.Or(e.number(readMicros), 1000*e.number(readMillis), 1000*e.number(madeMillis)),
		Log:    e.number(postgresLSN),
	}
	if file := e.value(mysqlFile).Str; file != "" { // such as binlog.000003
		n, _ := strconv.ParseUint(file[strings.LastIndexByte(file, '.')+1:], 10, 24)
		p.Log = n<<40 + e.number(mysqlOffset)
	}
	return p
}

// MadeAt is like PositionOf, for the time in milliseconds at which the database made the change; 0 if it is not known.
func MadeAt(envelopes *codecs.Columns, row int) int64 {
	e := positionRow{envelopes, row}
	return int64(cmp.Or(e.number(madeMillis), e.number(readMillis)))
}

// Commit says where the database has a change. Unlike a Position, it is the same when the connector repeats the change.
type Commit struct {
	Micros uint64 // when its transaction was committed
	Log    uint64 // as in Position
}

// CommitOf is like PositionOf, for the Commit.
func CommitOf(envelopes *codecs.Columns, row int) Commit {
	e := positionRow{envelopes, row}
	return Commit{cmp.Or(e.number(madeMicros), 1000*e.number(madeMillis)), PositionOf(envelopes, row).Log}
}

// Before reports whether a change is certain to be older than another one. Neither part tells that alone: Postgres
// interleaves transactions in its log, and clocks may be set back.
func (c Commit) Before(d Commit) bool {
	return c.Micros > 0 && c.Log > 0 && c.Micros <= d.Micros && c.Log < d.Log
}

type positionRow struct {
	*codecs.Columns
	row int
}

func (e positionRow) value(column int) codecs.Value {
	if v := e.Cols[column].Value(e.row); !v.IsNull() {
		return v
	}
	return e.Cols[positionColumns+column].Value(e.row)
}

func (e positionRow) number(column int) uint64 {
	if v := e.value(column); v.Kind == codecs.Int && v.Int() > 0 {
		return v.Num
	}
	return 0
}
