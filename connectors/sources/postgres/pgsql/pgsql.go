// Package pgsql quotes values for SQL statements, and parses the integers, WAL positions and snapshots in their
// results.
package pgsql

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
)

func QuoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// QuoteText returns a literal for a session with standard_conforming_strings.
func QuoteText(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// OIDArray returns the text of an array of OIDs.
func OIDArray(oids []uint32) string {
	return "{" + strings.ReplaceAll(strings.Trim(fmt.Sprint(oids), "[]"), " ", ",") + "}"
}

// ParseInt returns the integer that Postgres has written, or 0 for NULL.
func ParseInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// ParseLSN returns the position that Postgres has written, or 0 for NULL.
func ParseLSN(text string) pglogrepl.LSN {
	at, _ := pglogrepl.ParseLSN(text)
	return at
}
