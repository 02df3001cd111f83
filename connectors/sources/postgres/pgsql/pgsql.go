// Package pgsql quotes values for SQL statements, and parses integers, WAL positions and snapshots in results.
package pgsql

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
)

// QuoteName returns a quoted identifier.
func QuoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// QuoteText returns a string literal. The session must have standard_conforming_strings on.
func QuoteText(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// OIDArray formats OIDs as an array value, such as {1,2}.
func OIDArray(oids []uint32) string {
	return "{" + strings.ReplaceAll(strings.Trim(fmt.Sprint(oids), "[]"), " ", ",") + "}"
}

// ParseInt parses an integer in a result. It returns 0 for "", which stands for NULL.
func ParseInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// ParseLSN parses a WAL position in a result. It returns 0 for "", which stands for NULL.
func ParseLSN(text string) pglogrepl.LSN {
	at, _ := pglogrepl.ParseLSN(text)
	return at
}
