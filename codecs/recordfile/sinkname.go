package recordfile

import (
	"path"
	"regexp"
	"strconv"
)

// SinkName has the parts of the name of a file that a sink has written: QUERY-RUN-OFFSET and an extension.
type SinkName struct {
	Query  string
	Run    string // the time at which it began, an underscore, and a random text
	First  int64  // the offset of the first row
	Format string // "parquet", "ndjson" or "csv"
	// Altered means that no sink gives a file exactly this name, as with a copy whose name ends with ".csv.bak".
	Altered bool
}

var sinkName = regexp.MustCompile(`^(.+)-(\d{8}T\d{6}_[a-z2-7]{8})-(\d{12,18})\.(.*\.)?(parquet|ndjson|csv)\b((?s).*)`)

// maxOffsetDigits is more than the offsets of a sink ever need.
const maxOffsetDigits = 16

// ParseSinkName parses the last element of a path with slashes. ok is false if it is not the name of a sink's file.
func ParseSinkName(file string) (name SinkName, ok bool) {
	m := sinkName.FindStringSubmatch(path.Base(file))
	if m == nil {
		return name, false
	}
	offset, before, after := m[3], m[4], m[6]
	name = SinkName{Query: m[1], Run: m[2], Format: m[5]}
	name.First, _ = strconv.ParseInt(offset, 10, 64) // it has at most 18 digits
	name.Altered = len(offset) > maxOffsetDigits || before != "" || after != "" && after != ".gz" && after != ".zst"
	return name, true
}
