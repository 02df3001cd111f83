// Package timepattern writes and reads times by patterns such as "yyyy-MM-dd HH:mm". The letters are those of Java's
// DateTimeFormatter, with the names and weeks of American English.
package timepattern

import (
	"errors"
	"fmt"
	"strings"
)

// Pattern is a compiled pattern. It is immutable.
type Pattern struct {
	items []item
	has   [fields]bool // the fields that occur in it
}

// item is a part of a pattern.
type item struct {
	kind   itemKind
	letter byte
	count  int    // how often the letter is repeated
	pad    int    // the width to which it is filled with spaces in front; 0 = none
	text   string // literal
	inside []item // section

	field       field
	least, most int      // number, fraction: how many digits
	names       []string // name: by the value of the field, from its lowest
	// reserved is the number of digits that belong to the numbers of fixed width that follow without a separator.
	reserved int
}

type itemKind uint8

const (
	literal itemKind = iota
	section          // optional when reading
	number
	fraction // of a second
	name     // of a month, for example
	offset   // from UTC
	zone     // its identifier or its short name
)

// Compile parses a pattern.
func Compile(pattern string) (*Pattern, error) {
	c := compiler{Pattern: &Pattern{}, rest: pattern}
	var err error
	if c.items, err = c.list(0); err != nil {
		return nil, err
	}
	return c.Pattern, nil
}

type compiler struct {
	*Pattern
	rest string
}

// list parses items up to the end of the pattern or, within depth sections, of the innermost one.
func (c *compiler) list(depth int) (items []item, err error) {
	for c.rest != "" && err == nil {
		var it item
		switch first := c.rest[0]; {
		case isLetter(first):
			it, err = c.letters()
		case first == '\'':
			it.text, err = c.quoted()
		case first == '[':
			c.rest, it.kind = c.rest[1:], section
			it.inside, err = c.list(depth + 1)
		case first == ']' && depth > 0:
			c.rest = c.rest[1:]
			return reserve(items), nil
		default:
			it.text, c.rest = c.rest[:1], c.rest[1:]
		}
		if last := len(items) - 1; last >= 0 && it.kind == literal && items[last].kind == literal {
			items[last].text += it.text
		} else {
			items = append(items, it)
		}
	}
	return reserve(items), err
}

// reserve sets item.reserved, by which "Hmm" reads 930 as 9:30.
func reserve(items []item) []item {
	digits := 0
	for i := len(items) - 1; i >= 0; i-- {
		it := &items[i]
		switch {
		case it.kind != number && it.kind != fraction || it.pad > 0:
			digits = 0
		case it.least == it.most:
			digits += it.most
		default:
			it.reserved, digits = digits, 0
		}
	}
	return items
}

// quoted parses text in single quotes. Two quotes in a row stand for one, inside and outside of such text.
func (c *compiler) quoted() (string, error) {
	for i := 1; i < len(c.rest); i++ {
		switch {
		case c.rest[i] != '\'':
		case strings.HasPrefix(c.rest[i:], "''"):
			i++
		default:
			text := strings.ReplaceAll(c.rest[1:i], "''", "'")
			c.rest = c.rest[i+1:]
			if text == "" {
				return "'", nil
			}
			return text, nil
		}
	}
	return "", errors.New("the format has an unclosed '")
}

// letters parses a run of the same letter, with the run of p before it.
func (c *compiler) letters() (item, error) {
	pad := 0
	if c.rest[0] == 'p' {
		pad = c.run()
		if c.rest == "" || !isLetter(c.rest[0]) {
			return item{}, errors.New("p in a time format pads the letters after it, as in ppH; a plain letter is written 'p'")
		}
	}
	letter := c.rest[0]
	count := c.run()
	it, err := itemOf(letter, count)
	if err != nil {
		return it, fmt.Errorf("%s %w", strings.Repeat(string(letter), count), err)
	}
	it.letter, it.count, it.pad = letter, count, pad
	c.has[it.field] = true
	return it, nil
}

// run skips the first character and its repetitions, and returns how many there are.
func (c *compiler) run() int {
	before := len(c.rest)
	c.rest = strings.TrimLeft(c.rest, c.rest[:1])
	return before - len(c.rest)
}

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

func isDigit(c byte) bool { return c >= '0' && c <= '9' }
