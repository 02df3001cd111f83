package sqltime

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// The classes of characters in a text that has been converted to lower case.
const (
	digits  = "0123456789"
	letters = "abcdefghijklmnopqrstuvwxyz"
	spaces  = " \t\n\r\f\v"
)

// maxTextBytes limits the text of a time or an interval, without the white space around it.
const maxTextBytes = 256

func cutWhile(text, class string) (run, rest string) {
	rest = strings.TrimLeft(text, class)
	return text[:len(text)-len(rest)], rest
}

func startsWith(text, class string) bool { return text != "" && strings.IndexByte(class, text[0]) >= 0 }

func cutSign(text string) (sign int64, rest string) {
	if rest, negative := strings.CutPrefix(text, "-"); negative {
		return -1, rest
	}
	return 1, strings.TrimPrefix(text, "+")
}

// number reads digits. A number that is too large for any field is reduced to one that still is.
func number(text string) (n int64, ok bool) {
	for i := range len(text) {
		if text[i]-'0' > 9 {
			return 0, false
		}
		n = min(n*10+int64(text[i]-'0'), 1<<32)
	}
	return n, text != ""
}

// numbers reads one to three numbers with a separator between them.
func numbers(text, separator string) (n [3]int64, ok bool) {
	for i := range n {
		part, rest, more := strings.Cut(text, separator)
		if n[i], ok = number(part); !ok || !more {
			return n, ok
		}
		text = rest
	}
	return n, false
}

// clock is a time of day, or a length that is written like one.
type clock struct{ hour, minute, second, micros int64 }

// readClock reads h:m, h:m:s, h:m:s.f or m:s.f. With short, two numbers are always minutes and seconds.
func readClock(text string, short bool) (c clock, ok bool) {
	whole, fraction, _ := strings.Cut(text, ".")
	n, ok := numbers(whole, ":")
	if strings.Count(whole, ":") == 1 && (short || whole != text) {
		n = [3]int64{0, n[0], n[1]}
	}
	c = clock{hour: n[0], minute: n[1], second: n[2]}
	if fraction != "" {
		f, err := strconv.ParseFloat(text[len(whole):], 64)
		c.micros, ok = int64(math.RoundToEven(f*Second)), ok && err == nil
	}
	return c, ok
}

// length returns the microseconds. ok is false if a field is out of range. A minute may have a leap second.
func (c clock) length() (micros int64, ok bool) {
	micros = c.hour*Hour + c.minute*Minute + c.second*Second + c.micros
	return micros, c.hour <= math.MaxInt64/Hour && c.minute < 60 && c.second <= 60 && micros >= 0
}

func isName(word, name string) bool {
	return strings.EqualFold(word, name) || strings.EqualFold(word, name[:3])
}

// monthNamed returns the number of a month, 0 if the word is none.
func monthNamed(word string) int64 {
	for m := time.January; m <= time.December; m++ {
		if isName(word, m.String()) || m == time.September && word == "sept" {
			return int64(m)
		}
	}
	return 0
}

func isWeekday(word string) bool {
	for d := time.Sunday; d <= time.Saturday; d++ {
		if isName(word, d.String()) {
			return true
		}
	}
	return word == "tues" || word == "weds" || word == "thur" || word == "thurs"
}
