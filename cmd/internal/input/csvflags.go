package input

import (
	"github.com/spf13/cobra"

	"leat/cmd/internal/cli"
	"leat/codecs/recordfile"
)

// CSVFlags are the flags that say how to read CSV and TSV files.
type CSVFlags struct {
	text, null []string
	decimal    string
	separator  string
	headerLine int
	skipLines  []int
}

// Register adds the flags to a command.
func (f *CSVFlags) Register(c *cobra.Command) {
	flags := c.Flags()
	flags.StringArrayVar(&f.text, "text", nil, "CSV or TSV column to read as text, like zip; can be repeated")
	flags.StringArrayVar(&f.null, "null", nil, "word for a missing value in CSV or TSV, like NA; can be repeated")
	flags.StringVar(&f.decimal, "decimal", "", "decimal sign of the numbers in CSV or TSV: . or ,")
	flags.StringVar(&f.separator, "separator", "", "cell separator in CSV or TSV: a character, tab, or none for one column")
	flags.IntVar(&f.headerLine, "header-line", 0, "CSV or TSV line with the column names; the lines above are skipped")
	flags.IntSliceVar(&f.skipLines, "skip-line", nil,
		"number of a line to ignore in CSV or TSV, such as one with totals; can be repeated")
}

// Hints validates the flags and converts them to options for parsing CSV and TSV files.
func (f *CSVFlags) Hints() (h recordfile.Hints, err error) {
	sign, ok := recordfile.ParseDecimal(f.decimal)
	if !ok {
		return h, cli.Usagef("--decimal is . or , and not %q", f.decimal)
	}
	separator, ok := recordfile.ParseSeparator(f.separator)
	if !ok {
		return h, cli.Usagef("--separator is %s, not %q", recordfile.SeparatorChoices, f.separator)
	}
	if f.headerLine < 0 {
		return h, cli.Usagef("--header-line has to be 1 or above")
	}
	return recordfile.Hints{
		Text: f.text, Null: f.null, Decimal: sign, Separator: separator, HeaderLine: f.headerLine, SkipLines: f.skipLines,
	}, nil
}
