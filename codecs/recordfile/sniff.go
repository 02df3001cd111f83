package recordfile

import (
	"bytes"
	"strings"

	"leat/codecs/avrocodec/container"
	"leat/codecs/parquetfile"
	"leat/internal/usertext"
)

// sniffBytes is how much of a text Sniff looks at.
const sniffBytes = 2 << 10

// Sniff recognizes the files whose lines are not their records: Avro, Parquet, and tables with a header. It returns a
// description and the extension with which Open reads the file, or "" for other content. It is cheap enough to be
// called for each request.
func Sniff(content []byte) (kind, extension string) {
	switch {
	case len(content) == 0 || content[0] == '{':
		return "", ""
	case bytes.HasPrefix(content, []byte(container.Magic)):
		return "an Avro container file", ".avro"
	case bytes.HasPrefix(content, []byte(parquetfile.Magic)) && bytes.HasSuffix(content, []byte(parquetfile.Magic)):
		return "a Parquet file", ".parquet"
	case len(content) > sniffBytes:
		content = content[:bytes.LastIndexAny(content[:sniffBytes], "\r\n")+1]
	}
	content = usertext.WithLF(content)
	first, rest, _ := bytes.Cut(content, []byte{'\n'})
	if len(rest) == 0 || !mayBeHeader(first) {
		return "", ""
	}
	if line, _ := findHeader(content, 1); line == 0 {
		return "", ""
	}
	return "CSV with a header", ".csv"
}

// mayBeHeader reports whether a line of text has separators, and no cell that begins with a digit. That rules out most
// rows of data without parsing them.
func mayBeHeader(line []byte) bool {
	cells := 1
	begins := true
	for _, c := range line {
		if begins && c >= '0' && c <= '9' || c < '\t' {
			return false
		}
		if begins = strings.IndexByte(separators, c) >= 0; begins {
			cells++
		}
	}
	return cells > 1
}
