package spec

import (
	"errors"
	"fmt"
	"time"

	"leat/codecs"
)

const msPerDay = 24 * 60 * 60 * 1000

// ParseDuration reads a duration of a spec or a setting, in milliseconds.
func ParseDuration(text string) (ms int64, err error) { return codecs.ParseDuration(text) }

// FormatDuration writes milliseconds so that ParseDuration reads them back.
func FormatDuration(ms int64) string { return codecs.FormatDuration(ms) }

// durationOf reads the duration at n.
func durationOf(n *Node) (int64, error) {
	switch n.Kind {
	case codecs.String:
		return ParseDuration(n.Value.Str)
	case codecs.Int:
		ms := n.Value.Int()
		switch {
		case ms < 0:
			return 0, errors.New("a duration cannot be negative")
		case ms > codecs.MaxDurationMs:
			return 0, codecs.ErrDurationTooLong
		}
		return ms, nil
	}
	return 0, codecs.ErrDuration
}

// looksLikeSeconds reports whether a number of milliseconds was probably meant as seconds, like 60, 300 and 86400.
func looksLikeSeconds(ms int64) bool {
	if ms < 1000 {
		return ms > 0 && (ms%50 != 0 || ms%300 == 0)
	}
	return ms%1800 == 0 && ms%1000 != 0
}

// InstantText formats a time for messages; as milliseconds if its year does not have four digits.
func InstantText(ms int64) string {
	if t := time.UnixMilli(ms).UTC(); t.Year() >= 0 && t.Year() <= 9999 {
		return t.Format(time.RFC3339)
	}
	return fmt.Sprint(ms, " ms")
}
