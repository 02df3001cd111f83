package recordfile

import (
	"math"
	"strconv"
	"strings"

	"leat/codecs"
)

// kind is how the cells of a column are read.
type kind uint8

const (
	asNothing kind = iota // there are only empty cells so far
	asText
	asNumbers
	asTruth
)

// reading is how the cells of a column are read. decimal is the sign that numbers like 1.234 and 1,234 are read with,
// 0 if there are none.
type reading struct {
	kind    kind
	decimal byte
}

// column is a column of a table.
type column struct {
	name   string
	member []byte // JSON text of a member before its value, with the preceding comma
	text   bool   // it has been declared as text
	// typed means that a schema wants numbers or truth values. A word then does not make the other cells text, so that
	// the row with the word is the one that is refused.
	typed bool
	// If typed: the field can hold NaN; it cannot hold null, which Protobuf would turn into 0.
	floats, required bool

	declared Cells
	forms    form // of its cells so far
	passed   form // of the cells that have been returned
	reading  reading
	numbers  int // number of numeric cells in the sample
	words    int // number of words in the sample
	// endsWithZero is true if the sample has a number like 1.200, whose last digit is needless after a decimal point.
	endsWithZero bool
	// The first cells of some forms, for messages.
	word, missing, comma, point example
}

// example is a cell that shows why a column is read as it is.
type example struct {
	cell string
	line int
}

func (e *example) keep(cell string, line int) {
	if e.line == 0 {
		*e = example{strings.Clone(cell), line}
	}
}

// learn adds a cell that stands for a value to the forms of the column.
func (c *column) learn(cell string, line int) {
	f := formOf(cell)
	if f == isWord && c.typed {
		return
	}
	if f&isNumeric != 0 {
		c.numbers++
	}
	c.endsWithZero = c.endsWithZero || f&mayPoint != 0 && strings.HasSuffix(cell, "0")
	if f == isWord {
		c.words++
		c.word.keep(cell, line)
	}
	if f&^c.forms == 0 {
		return
	}
	c.forms |= f
	if f == isMissing {
		c.missing.keep(cell, line)
	}
	if f&mayComma != 0 {
		c.comma.keep(cell, line)
	}
	if f&mayPoint != 0 {
		c.point.keep(cell, line)
	}
}

// isNumber reports whether the cells so far are numbers, whichever decimal sign they have.
func (c *column) isNumber() bool {
	f := c.forms
	switch {
	case c.text || f&(isWord|isTruth) != 0 || f&isNumeric == 0:
		return false
	case f&isNumeric == isGroups:
		return false
	case f&isRaised != 0 && f&(hasPoint|hasComma|mayPoint|mayComma) == 0: // like the names 12E5 and 13E5
		return false
	}
	return f&hasPlus == 0 || f&hasMinus != 0 || f&(hasPoint|hasComma) != 0 // +47 and +1 are calling codes
}

// signs are the decimal signs "." and ",", or 0 where they are unknown.
type signs struct {
	said  byte // by the user
	found byte // in all columns of the table
	usual byte // of numbers like 1,234 in a table with this separator
}

// read returns how the column is read by its cells so far.
func (c *column) read(s signs) reading {
	f := c.forms
	decimal := s.said
	switch {
	case c.declared != DetectedCells:
		return reading{kind: asText}
	case f == 0:
		return reading{kind: asNothing}
	case !c.text && f&^isMissing == isTruth:
		return reading{kind: asTruth}
	case !c.isNumber():
		return reading{kind: asText}
	case f&(mayPoint|mayComma) == 0, s.said != 0:
	case f&(hasPoint|hasComma) == hasPoint:
		decimal = '.'
	case f&(hasPoint|hasComma) == hasComma:
		decimal = ','
	case s.found != 0:
		decimal = s.found
	case f&(hasComma|mayComma) == 0:
		decimal = '.'
	case f&(hasPoint|hasComma|mayPoint) == 0 && s.usual != 0:
		decimal = s.usual
	default:
		return reading{kind: asText}
	}
	return reading{kind: asNumbers, decimal: decimal}
}

// changes reports whether the cells that have been returned would be different with another reading.
func (c *column) changes(next reading) bool {
	switch {
	case c.passed == 0:
		return false
	case next.kind != c.reading.kind:
		return true
	}
	return next.decimal != c.reading.decimal && c.passed&(mayPoint|mayComma) != 0
}

// append appends a cell of the given form as a JSON member.
func (c *column) append(dst []byte, cell string, f form) []byte {
	dst = append(dst, c.member...)
	if f == isWord && c.typed {
		return appendTextCell(dst, cell)
	}
	c.passed |= f
	switch {
	case f == isMissing && (c.typed || c.reading.kind != asText):
		return c.appendMissing(dst, strings.TrimSpace(cell))
	case f == 0:
		return append(dst, "null"...)
	case c.declared == JSONCells:
		return appendJSONCell(dst, cell)
	case c.reading.kind == asText:
		return appendTextCell(dst, cell)
	case c.reading.kind == asTruth:
		return append(dst, truthOf(strings.TrimSpace(cell))...)
	}
	decimal := c.reading.decimal
	switch {
	case f&hasPoint != 0:
		decimal = '.'
	case f&hasComma != 0:
		decimal = ','
	case f&isGroups != 0:
		decimal = 0
	}
	return appendNumber(dst, strings.TrimSpace(cell), decimal)
}

// appendMissing appends one of missingWords that stands beside numbers or truth values. An infinity is a value, and so
// is NaN among numbers, unless a schema has no place for it.
func (c *column) appendMissing(dst []byte, word string) []byte {
	f, err := strconv.ParseFloat(word, 64)
	if strings.EqualFold(word, "-nan") {
		f, err = math.NaN(), nil
	}
	switch {
	case err == nil && (c.floats || !math.IsNaN(f) || !c.typed && c.reading.kind == asNumbers):
		return codecs.AppendJSONString(dst, codecs.FloatName(f))
	case c.required:
		return appendTextCell(dst, word)
	}
	return append(dst, "null"...)
}

func appendTextCell(dst []byte, cell string) []byte {
	if text, ok := textFormula(strings.TrimSpace(cell)); ok {
		return codecs.AppendJSONString(dst, text)
	}
	return codecs.AppendJSONString(dst, plainText(cell))
}

// decimalOf returns the decimal sign that the numbers of a table have, 0 if there is none or both.
func decimalOf(columns []column) byte {
	var all form
	for i := range columns {
		if columns[i].isNumber() {
			all |= columns[i].forms
		}
	}
	switch all & (hasPoint | hasComma) {
	case hasPoint:
		return '.'
	case hasComma:
		return ','
	}
	return 0
}

// textFormula returns the text of a cell like ="001". This notation keeps spreadsheets from changing the text.
func textFormula(cell string) (text string, ok bool) {
	text, ok = strings.CutPrefix(cell, `="`)
	if !ok || !strings.HasSuffix(text, `"`) {
		return "", false
	}
	text = text[:len(text)-1]
	return text, !strings.Contains(text, `"`)
}

// plainText returns a cell without the apostrophe that keeps spreadsheets from evaluating the text as a formula. It is
// the inverse of GuardText.
func plainText(cell string) string {
	if bare := strings.TrimLeft(cell, "'"); len(bare) < len(cell) && isFormula(bare) {
		return cell[1:]
	}
	return cell
}

// GuardText returns text as a cell that spreadsheets do not evaluate as a formula.
func GuardText(text string) string {
	if isFormula(strings.TrimLeft(text, "'")) {
		return "'" + text
	}
	return text
}

func isFormula(text string) bool { return text != "" && strings.IndexByte("=+-@\t\r", text[0]) >= 0 }

// isName reports whether a cell can be the name of a column. It is used for texts that can only be recognized as a
// table by their content.
func isName(cell string) bool {
	return len(cell) <= 64 && (cell == "" || isYear(cell) || strings.IndexByte("0123456789-+.[({<", cell[0]) < 0)
}
