package recordfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// unitsRow detects a row of units between the header of a table and its data.
type unitsRow struct {
	line  int
	cells []string // of the first row, trimmed
	below []form   // of the cells in the following rows, by column
	rows  int
}

// unitsSample is the number of rows that show which columns have numbers.
const unitsSample = 20

// unitPattern matches words, and units with a factor such as 1/min, 10^3 or "1000 t".
var unitPattern = regexp.MustCompile(`^([^0-9+.(-]|\([^0-9]|\(?10*[/^ ])`)

// add is called for each row in order.
func (u *unitsRow) add(cells []string, line int) {
	u.rows++
	switch {
	case u.rows == 1:
		u.line, u.below = line, make([]form, len(cells))
		for _, cell := range cells {
			u.cells = append(u.cells, strings.TrimSpace(cell))
		}
	case u.rows <= unitsSample:
		for i := range min(len(cells), len(u.below)) {
			u.below[i] |= formOf(strings.TrimSpace(cells[i]))
		}
	}
}

// doubtUnits returns a note if the first row has units or only dashes where the following rows have numbers, else "".
func (t *table) doubtUnits() string {
	u, at := &t.units, -1
	onlyDashes := strings.Trim(strings.Join(u.cells, ""), "-–—") == ""
	for i, cell := range u.cells[:min(len(u.cells), len(t.columns))] {
		switch {
		case u.below[i]&isNumeric == 0 || t.isNull(cell) || slices.Contains(t.hints.Text, t.columns[i].name):
		case isNumber(cell) && cell != "1": // which is the unit of a ratio
			return ""
		case at < 0 && u.below[i]&isWord == 0 && (onlyDashes || formOf(cell) == isWord && unitPattern.MatchString(cell)):
			at = i
		}
	}
	if at < 0 {
		return ""
	}
	return fmt.Sprintf("line %d is read as a row, although it has %q above the numbers of the column %q; if the line "+
		"has units, add %s", u.line, u.cells[at], t.columns[at].name, t.hints.skipOption(u.line))
}
