package recordfile

import (
	"strings"
	"testing"
)

func TestRowOfUnits(t *testing.T) {
	t.Parallel()
	for second, isUnits := range map[string]bool{
		",kg,m": true, ",-,-": true, "-,-,-": true, ",m3,m/s2": true, "name,1/min,": true, ",[m3],1": true, ",(m2),": true,
		",1000 t,-": true, ",%,1": true, "Bern,-,-": false, "Bern,NA,": false, "Bern,1,1": false, "Bern,A1,5": false,
	} {
		text := "site,a,b\n" + second + "\nOslo,4,5\nRome,6,7\n"
		_, notes := firstRow(t, text, Options{Name: "a.csv"})
		if warned := strings.Count(notes, "if the line has units, add --skip-line 2") == 1; warned != isUnits {
			t.Errorf("%s: %q", second, notes)
		}
		row, notes := firstRow(t, text, Options{Name: "a.csv", Hints: Hints{SkipLines: []int{2}}})
		if row != `{"site":"Oslo","a":4,"b":5}` || notes != "" {
			t.Errorf("without %s: %s, %q", second, row, notes)
		}
	}
}
