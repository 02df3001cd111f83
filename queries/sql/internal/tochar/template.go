// Package tochar writes and reads times and numbers by the templates of Postgres's to_char, in the locale C. Errors
// have a SQLSTATE.
package tochar

import (
	"strings"
	"unicode/utf8"

	"leat/queries/sql/sqlstate"
)

// maxTemplateBytes limits a template, and with it the work and the result of a call.
const maxTemplateBytes = 1024

// item is a keyword of a template, or one other character.
type item struct {
	key    string // in upper case; "" for a character
	text   string // as it is written
	quoted bool
	fill   bool   // a keyword of times has the prefix FM, so it is not padded
	suffix string // TH or th after a keyword of times
}

// split returns the items of a template. keyword reads one at the beginning of a text, and returns what follows.
func split(template string, keyword func(string) (item, string)) (items []item, err error) {
	if len(template) > maxTemplateBytes {
		return nil, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a template can have at most %d bytes", maxTemplateBytes)
	}
	for quoted := false; template != ""; {
		if !quoted {
			var it item
			if it, template = keyword(template); it.key != "" {
				items = append(items, it)
				continue
			}
		}
		switch {
		case template == "":
			continue
		case template[0] == '"':
			quoted, template = !quoted, template[1:]
			continue
		case template[0] == '\\' && len(template) > 1 && (quoted || template[1] == '"'):
			template = template[1:]
		}
		_, size := utf8.DecodeRuneInString(template)
		items, template = append(items, item{text: template[:size], quoted: quoted}), template[size:]
	}
	return items, nil
}

// cutKeyword reads the first of some keywords with which a text begins, as it is listed or in lower case.
func cutKeyword(text string, keywords ...string) (it item, rest string) {
	for _, key := range keywords {
		if hasPrefixFold(text, key) {
			if written := text[:len(key)]; written == key || written == strings.ToLower(key) {
				return item{key: strings.ToUpper(key), text: written}, text[len(key):]
			}
		}
	}
	return it, text
}

func hasPrefixFold(text, prefix string) bool {
	return len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix)
}

// cased gives a word the case of a keyword that is all in upper or in lower case.
func cased(word, keyword string) string {
	switch {
	case keyword[0] >= 'a':
		return strings.ToLower(word)
	case keyword[1] < 'a':
		return strings.ToUpper(word)
	}
	return word
}

// ordinalSuffix returns what follows a number in 1st or 12th.
func ordinalSuffix(number string) string {
	last := len(number) - 1
	if last < 0 || number[last]-'1' > 2 || last > 0 && number[last-1] == '1' {
		return "th"
	}
	return [...]string{"st", "nd", "rd"}[number[last]-'1']
}

func roman(n int64) (text string) {
	for i, worth := range [...]int64{1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1} {
		for ; n >= worth; n -= worth {
			text += [...]string{"M", "CM", "D", "CD", "C", "XC", "L", "XL", "X", "IX", "V", "IV", "I"}[i]
		}
	}
	return text
}

// padding returns the characters that a text lacks to have some width.
func padding(with, text string, width int) string {
	return strings.Repeat(with, max(0, width-len(text)))
}

func startsWith(text, class string) bool { return text != "" && strings.IndexByte(class, text[0]) >= 0 }

func withoutFirst(text string) string {
	_, size := utf8.DecodeRuneInString(text)
	return text[size:]
}

const digits, spaces = "0123456789", " \t\n\r\f\v"
