// Package promtext writes samples in the text format of Prometheus.
//
// Prometheus's own library makes several objects for each sample, and then checks and sorts them. For the 80,000
// samples of 2,000 topics, that takes more than a second.
package promtext

import "unicode/utf8"

// AppendLabel appends name="value". It replaces NUL and invalid UTF-8 in the value with U+FFFD.
func AppendLabel(dst []byte, name, value string) []byte {
	dst = append(append(dst, name...), `="`...)
	for _, c := range value {
		switch c {
		case '\\', '"':
			dst = append(dst, '\\', byte(c))
		case '\n':
			dst = append(dst, `\n`...)
		case 0:
			dst = utf8.AppendRune(dst, utf8.RuneError)
		default:
			dst = utf8.AppendRune(dst, c)
		}
	}
	return append(dst, '"')
}
