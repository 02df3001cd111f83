package recordfile

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"leat/codecs"
)

// Hints say how to read a table where its text leaves it open.
type Hints struct {
	Text    []string // names of columns that are text
	Null    []string // words that stand for a missing value
	Decimal byte     // decimal sign of numbers, '.' or ','; 0 = detect it
	// Separator is the character between cells, or NoSeparator; 0 = detect it. HeaderLine is the line with the names of
	// the columns, from 1; 0 = detect it. With either of them, any text except JSON is a table.
	Separator  rune
	HeaderLine int
	SkipLines  []int // lines of a table that are no rows, such as a line of units or of totals
	// Parameters is true if messages show the hints as parameters of a URL, and not as flags.
	Parameters bool
}

// ParseDecimal parses Hints.Decimal.
func ParseDecimal(text string) (sign byte, ok bool) {
	switch text {
	case "":
		return 0, true
	case ".", ",":
		return text[0], true
	}
	return 0, false
}

// NoSeparator is the separator of a table with one column. It is a code point that does not occur in text.
const NoSeparator = '\uffff'

// SeparatorChoices describes the valid arguments of ParseSeparator, for messages.
const SeparatorChoices = `one character such as ";", or comma, semicolon, tab, pipe, or none for a single column`

// separatorNames has the words for separators, which need no quotes in a shell and no escapes in a URL.
var separatorNames = map[rune]string{',': "comma", ';': "semicolon", '\t': "tab", '|': "pipe", NoSeparator: "none"}

// ParseSeparator parses Hints.Separator.
func ParseSeparator(text string) (separator rune, ok bool) {
	for separator, name := range separatorNames {
		if strings.EqualFold(text, name) {
			return separator, true
		}
	}
	switch runes := []rune(text); {
	case text == "":
		return 0, true
	case text == `\t`:
		return '\t', true
	case len(runes) == 1 && !strings.ContainsAny(text, "\" \r\n\x00"):
		return runes[0], true
	}
	return 0, false
}

func (h *Hints) separatorOption(separator rune) string {
	return h.option("separator", cmp.Or(separatorNames[separator], string(separator)))
}

func (h *Hints) headerOption(line int) string { return h.option("header-line", strconv.Itoa(line)) }

func (h *Hints) skipOption(line int) string { return h.option("skip-line", strconv.Itoa(line)) }

// keepPunctuation undoes the escapes that a query string does not need. It writes a space as any part of a URL has it.
var keepPunctuation = strings.NewReplacer("%2C", ",", "%2F", "/", "+", "%20")

// option returns how to set a hint, for messages.
func (h *Hints) option(name, value string) string {
	switch {
	case h.Parameters:
		return strings.ReplaceAll(name, "-", "_") + "=" + keepPunctuation.Replace(url.QueryEscape(value))
	case value == "" || strings.ContainsFunc(value, needsQuotes):
		return fmt.Sprintf("--%s '%s'", name, value)
	}
	return fmt.Sprintf("--%s %s", name, value)
}

func needsQuotes(r rune) bool { return r <= ' ' || strings.ContainsRune("\"'`$&*?#;|<>()!\\~[]{}", r) }

// Check returns an error if none of the files has one of the columns in Text.
func (h *Hints) Check(files ...*Reader) error {
	for _, name := range h.Text {
		has := func(r *Reader) bool { return r.column(name) != nil || slices.Contains(r.folderColumns, name) }
		if !slices.ContainsFunc(files, has) {
			return fmt.Errorf("%s: there is no table with this column%s", h.option("text", name), meant(name, files))
		}
	}
	return nil
}

// meant returns the columns with similar names, for a message.
func meant(name string, files []*Reader) string {
	var names []string
	for _, file := range files {
		if t, ok := file.records.(*table); ok {
			for i := range t.columns {
				names = append(names, t.columns[i].name)
			}
		}
	}
	return codecs.Meant(name, names)
}

// contradiction returns the error for a row that changes how a column is read, after cells of it have been returned.
func (t *table) contradiction(c *column, next reading, f form) error {
	wholeText := t.hints.option("text", c.name)
	switch {
	case next.kind == c.reading.kind:
		return fmt.Errorf("line %d: some numbers have a decimal point and others a decimal comma, so numbers like 1.234 "+
			"are ambiguous: choose the decimal separator with %s", t.at(), t.hints.option("decimal", string(next.decimal)))
	case next.kind == asText && f == isWord:
		remedy := fmt.Sprintf("%s reads the whole column as text", wholeText)
		if !strings.ContainsAny(c.word.cell, "0123456789") {
			remedy += fmt.Sprintf(", %s reads %q as a missing value", t.hints.option("null", c.word.cell), c.word.cell)
		}
		return fmt.Errorf("line %d: the column %q has %q, which is not a number, but earlier rows were already read as "+
			"numbers: %s", t.at(), c.name, c.word.cell, remedy)
	case c.reading.kind == asText && c.passed == isMissing:
		return fmt.Errorf("line %d: the column %q has a number, but earlier rows had only words like %q and were read as "+
			"text: %s reads these words as missing values, and %s reads the numbers as text",
			t.at(), c.name, c.missing.cell, t.hints.option("null", c.missing.cell), wholeText)
	}
	return fmt.Errorf("line %d: the column %q has a value of a different type than earlier rows, which were already "+
		"read: %s reads the whole column as text", t.at(), c.name, wholeText)
}

// maxNotes is the maximum number of notes on a table.
const maxNotes = 10

// notes returns sentences about what may be meant otherwise than it is read.
func (t *table) notes() []string {
	list := slices.Clone(t.doubts)
	// Where the word occurs more often, it is a category.
	if t.totals == 1 && !slices.Contains(t.hints.Text, t.columns[0].name) {
		list = append(list, fmt.Sprintf("line %d is read as a row, although it begins with %q; if it sums up other rows, add %s",
			t.total.line, t.total.cell, t.hints.skipOption(t.total.line)))
	}
	units := false // there is a note on the line below the header
	for i := range t.columns {
		c := &t.columns[i]
		switch {
		case c.text || len(list) >= maxNotes:
		case c.reading.kind != asText:
		case c.words == 1 && c.numbers > 0 && c.word.line == t.second && !strings.ContainsAny(c.word.cell, "0123456789"):
			if !units {
				list = append(list, fmt.Sprintf("line %d: %q is not a number, so the column %q is text; if the line has units, "+
					"add %s, if it is the header, %s, and if the word stands for a missing value, %s", t.second, c.word.cell, c.name,
					t.hints.skipOption(t.second), t.hints.headerOption(t.second), t.hints.option("null", c.word.cell)))
			}
			units = true
		case c.words > 0 && c.numbers > c.words && !strings.ContainsAny(c.word.cell, "0123456789"):
			list = append(list, fmt.Sprintf("line %d: %q is not a number, so the column %q is text; if it stands for a "+
				"missing value, add %s", c.word.line, c.word.cell, c.name, t.hints.option("null", c.word.cell)))
		case c.numbers > 0 && isAccountingNegative(c.word.cell):
			list = append(list, fmt.Sprintf("line %d: %q is not a number, so the column %q is text; if it is a negative "+
				"amount, save the file with a minus sign in front of such numbers", c.word.line, c.word.cell, c.name))
		case c.words > 0 && c.numbers > c.words && strings.ContainsFunc(c.word.cell, unicode.IsLetter):
			list = append(list, fmt.Sprintf("line %d: %q is not a number, so the column %q is text; if it has codes, add %s",
				c.word.line, c.word.cell, c.name, t.hints.option("text", c.name)))
		}
	}
	if note := t.doubtUnits(); note != "" && !units {
		list = append(list, note)
	}
	return list
}
