package recordfile

import "strings"

// form is a set of notations. It describes a cell, or all cells of a column together.
type form uint16

const (
	isWord    form = 1 << iota // neither a number, a truth value nor a word for a missing value
	isMissing                  // a word for a missing value
	isTruth                    // true or false
	isWhole                    // a number without a point and a comma
	hasPoint                   // the point is the decimal sign, as in 1.5 and 1,234.5, or the comma separates thousands
	hasComma                   // the comma is the decimal sign, or the point separates thousands
	mayPoint                   // a number like 1.234, in which the point may be either
	mayComma                   // a number like 1,234, in which the comma may be either
	isGroups                   // digits like 10.100.200.150 and 601 234 567, which may be an address or a phone number
	isRaised                   // a number like 12E5, which may be a name
	hasPlus                    // the number has a plus sign
	hasMinus

	isNumeric = isWhole | hasPoint | hasComma | mayPoint | mayComma | isGroups | isRaised
)

// maxDigits is the number of digits of the largest 64-bit number.
const maxDigits = 20

// formOf returns the notation of a cell without white space around it. It is 0 for an empty cell.
func formOf(cell string) form {
	if cell == "" {
		return 0
	}
	if f := numberForm(cell); f != 0 {
		return f
	}
	switch {
	case truthOf(cell) != "":
		return isTruth
	case isMissingWord(cell):
		return isMissing
	}
	return isWord
}

// truthOf returns a truth value as JSON text, and "" for other text.
func truthOf(cell string) string {
	switch cell {
	case "true", "TRUE", "True":
		return "true"
	case "false", "FALSE", "False":
		return "false"
	}
	return ""
}

// missingWords are the words that stand in place of a number, in lower case. Most mean a missing value.
var missingWords = func() map[string]bool {
	words := map[string]bool{}
	for _, word := range strings.Fields(`na n/a n.a. n.a #n/a #na <na> nan -nan null (null) <null> nil none missing unknown
		undefined nodata n/d n.d. nd tbd tba inf +inf -inf infinity -infinity - -- --- – — . .. ... … ? ?? : *
		#null! #value! #div/0! #ref! #num! #name? #error! #####`) {
		words[word] = true
	}
	words["not available"], words["not applicable"], words["no data"] = true, true, true
	return words
}()

// maxMissingWord is the length of the longest of missingWords.
const maxMissingWord = len("not applicable")

func isMissingWord(cell string) bool {
	return len(cell) <= maxMissingWord && missingWords[strings.ToLower(cell)]
}

// numberForm returns the notation of a number, and 0 for other text. Leading zeros make a text, as in postal codes, and
// so do more digits than a number can have.
func numberForm(cell string) (f form) {
	mantissa := cutSign(cell)
	if mantissa == "" || mantissa[0] > '9' || mantissa[0] < ',' {
		return 0
	}
	if len(mantissa) < len(cell) {
		f = hasMinus
		if cell[0] == '+' {
			f = hasPlus
		}
	}
	if at := strings.IndexAny(mantissa, "eE"); at >= 0 {
		exponent := mantissa[at+1:]
		power := strings.TrimLeft(exponent, "+-")
		mantissa = mantissa[:at]
		if !isDigits(power) || len(power) > 3 || len(exponent)-len(power) > 1 {
			return 0
		}
		if len(power) == len(exponent) && !strings.ContainsAny(mantissa, ".,") {
			f |= isRaised
		}
	}
	m := mantissaForm(mantissa)
	if m == 0 {
		return 0
	}
	return f | m
}

// cutSign returns a number without its sign, which may be the minus sign of typography.
func cutSign(cell string) string {
	if cell != "" && (cell[0] == '-' || cell[0] == '+') {
		return cell[1:]
	}
	return strings.TrimPrefix(cell, "\u2212")
}

// mantissaForm returns the notation of a number without its sign and exponent.
func mantissaForm(text string) form {
	if isDigits(text) {
		if len(text) > maxDigits || len(text) > 1 && text[0] == '0' {
			return 0
		}
		return isWhole
	}
	points, commas := strings.Count(text, "."), strings.Count(text, ",")
	last := strings.LastIndexAny(text, ".,")
	switch {
	case last < 0 && !isGrouped(text, ""):
		return 0
	case last < 0 && text[min(3, len(text)-1)] != ' ':
		return isWhole
	case last < 0:
		return isGroups
	case points+commas == 1 && len(text)-last == len(".000") && isGrouped(text, ".,"):
		return mayPoint*form(points) | mayComma*form(commas)
	case (points == 0 || commas == 0) && points+commas > 1:
		switch {
		case !isGrouped(text, text[last:last+1]):
			return 0
		case points > 2 || strings.IndexAny(text, ".,") == 3:
			return isGroups
		case points == 0:
			return hasPoint
		}
		return hasComma
	}
	whole, fraction := text[:last], text[last+1:]
	others, decimal := ",", hasPoint
	if text[last] == ',' {
		others, decimal = ".", hasComma
	}
	switch {
	case fraction != "" && !isDigits(fraction), fraction == "" && (whole == "" || text[last] == ','):
		return 0
	case whole == "", whole == "0", isDigits(whole) && whole[0] != '0', isGrouped(whole, others):
		return decimal
	}
	return 0
}

// isGrouped reports whether text has digits in groups of three, like 1 234 567. The separator between them is one of
// separators, a space or an apostrophe, and always the same. Before a last group of three, groups may also have two
// digits, as in 12,34,567.
func isGrouped(text, separators string) bool {
	first := strings.IndexFunc(text, func(r rune) bool { return r < '0' || r > '9' })
	if first < 1 || first > 3 || text[0] == '0' {
		return false
	}
	separator := ""
	for _, r := range separators + " '\u2019\u00a0\u2009\u202f" {
		if strings.HasPrefix(text[first:], string(r)) {
			separator = string(r)
		}
	}
	if separator == "" {
		return false
	}
	groups := strings.Split(text[first+len(separator):], separator)
	pairs := len(groups) > 1 && separator == "," && first < 3
	for i, group := range groups {
		if pairs = pairs && (len(group) == 2 || i == len(groups)-1); !isDigits(group) || len(group) != 3 && !pairs {
			return false
		}
	}
	return len(groups[len(groups)-1]) == 3
}

func isDigits(text string) bool {
	for i := range len(text) {
		if text[i] < '0' || text[i] > '9' {
			return false
		}
	}
	return text != ""
}

// appendNumber appends a number in the notation of JSON. decimal is its decimal sign. Its digits stay as they are.
func appendNumber(dst []byte, cell string, decimal byte) []byte {
	digits := cutSign(cell)
	if len(digits) < len(cell) && cell[0] != '+' {
		dst = append(dst, '-')
	}
	for i := range len(digits) {
		switch c := digits[i]; {
		case c >= '0' && c <= '9':
			dst = append(dst, c)
		case c == 'e' || c == 'E':
			return append(dst, digits[i:]...)
		case c == decimal:
			if i == 0 {
				dst = append(dst, '0')
			}
			if i+1 < len(digits) && digits[i+1] >= '0' && digits[i+1] <= '9' {
				dst = append(dst, '.')
			}
		}
	}
	return dst
}

// isNumber reports whether a cell is a number in any notation.
func isNumber(cell string) bool { return numberForm(cell) != 0 }

// isAccountingNegative reports whether a cell is a negative number as accountants write it: (4) or 4-.
func isAccountingNegative(cell string) bool {
	if rest, ok := strings.CutPrefix(cell, "("); ok {
		digits, closed := strings.CutSuffix(rest, ")")
		return closed && isNumber(digits)
	}
	digits, signed := strings.CutSuffix(cell, "-")
	return signed && isNumber(digits)
}

// isYear reports whether text is a year from 1900 to 2099, which may be the name of a column.
func isYear(text string) bool {
	return len(text) == 4 && isDigits(text) && (text[:2] == "19" || text[:2] == "20")
}
