// Package pgtext converts values from the text that Postgres writes to JSON. The copy of a table and the stream of its
// changes both use it, so they cannot disagree.
package pgtext

import "leat/queries/source/store"

// Settings returns the settings of the session that the text depends on. Every connection that reads rows has to have
// them, whatever the server, the database and the role have by default.
func Settings() map[string]string {
	return map[string]string{
		"client_encoding": "UTF8", "DateStyle": "ISO, YMD", "TimeZone": "UTC", "IntervalStyle": "iso_8601",
		"extra_float_digits": "3", "bytea_output": "hex", "lc_monetary": "C", "search_path": "pg_catalog",
		"standard_conforming_strings": "on", "row_security": "off", "quote_all_identifiers": "off", "array_nulls": "on",
	}
}

// Type has what the conversion has to know about the type of a column. Domains are resolved to their base types.
type Type struct {
	store.Type
	Array     bool
	Delimiter byte // between the elements of an array
	// Money means that the type is money. MoneyShift is the number of its decimal places, minus MoneyPlaces.
	Money      bool `json:",omitempty"`
	MoneyShift int8 `json:",omitempty"`
}

// EncodingSQL returns a statement that a session has to run before it reads rows, or "" if it needs none. encoding is
// the parameter server_encoding. A database in SQL_ASCII stores any bytes, but refuses to send those that are not valid
// in the client's encoding, so one such row would stop the stream for good.
func EncodingSQL(encoding string) string {
	if encoding == "SQL_ASCII" {
		return "SET client_encoding = 'SQL_ASCII'"
	}
	return ""
}
