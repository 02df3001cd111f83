package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A flag that is given twice with different values never loses one of them silently:
//
//   - The values of a list add up. Lists are the flags of a slice type, and those that are marked with Cumulative.
//   - A flag that is marked with SingleValued names what the command works on, so a second value is an error.
//   - For any other flag the last value counts, because aliases and wrappers rely on that. A warning says so.
const (
	separatorAnnotation = "leat-separator" // the annotation that holds the separator of a list-valued flag
	repeatAnnotation    = "leat-repeat"    // the annotation for the effect of repeating a flag: repeatAdds or repeatFails
	repeatAdds          = "adds"
	repeatFails         = "fails"
)

func annotate(f *pflag.Flag, key string, values ...string) {
	if f.Annotations == nil {
		f.Annotations = make(map[string][]string)
	}
	f.Annotations[key] = values
}

func annotation(f *pflag.Flag, key string) string { return strings.Join(f.Annotations[key], "") }

// CommaList marks flags whose value is a comma-separated list. If such a flag is repeated, the last list wins: merging
// the lists could mix the addresses of two clusters.
func CommaList(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		annotate(flags.Lookup(name), separatorAnnotation, ",")
	}
}

// Cumulative marks flags whose value is a list with the given separator. Repeating such a flag appends to the list.
func Cumulative(flags *pflag.FlagSet, separator string, names ...string) {
	for _, name := range names {
		annotate(flags.Lookup(name), separatorAnnotation, separator)
		annotate(flags.Lookup(name), repeatAnnotation, repeatAdds)
	}
}

// SingleValued marks flags that must not be repeated with different values.
func SingleValued(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		annotate(flags.Lookup(name), repeatAnnotation, repeatFails)
	}
}

// ResolveRepeatedFlags handles the flags of c that were given several times with different values. It joins the values
// of a Cumulative flag, fails for a SingleValued flag, and otherwise warns that the last value wins. cobra must have
// parsed the flags already.
func (s *Session) ResolveRepeatedFlags(c *cobra.Command) (err error) {
	given := map[string][]string{} // the distinct values of each flag, in order of last occurrence
	parser := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	parser.AddFlagSet(c.Flags())
	parser.SetOutput(s.Err)
	// A shell that asks for completions may pass unknown flags.
	parser.ParseErrorsAllowlist.UnknownFlags = true
	// Safe to ignore the error: cobra has already parsed the same arguments and reported any errors.
	_ = parser.ParseAll(s.args, func(f *pflag.Flag, value string) error {
		given[f.Name] = append(slices.DeleteFunc(given[f.Name], func(v string) bool { return v == value }), value)
		return nil
	})
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if _, slice := f.Value.(pflag.SliceValue); !slice && len(given[f.Name]) > 1 && err == nil {
			err = s.resolveRepeated(f, given[f.Name])
		}
	})
	return err
}

// resolveRepeated handles the flag f, which was given with several values: it fails, joins the values, or warns. pflag
// has already set f to the last value.
func (s *Session) resolveRepeated(f *pflag.Flag, values []string) error {
	last, rule := values[len(values)-1], annotation(f, repeatAnnotation)
	// The special values "" (none) and "*" (all) cannot be joined with other values.
	whole := slices.Contains(values, "") || slices.Contains(values, "*")
	switch {
	case rule == repeatFails:
		return Usagef("--%s is given more than once, as %q and %q, and takes only one value: run the command once for each",
			f.Name, values[0], last)
	case rule == repeatAdds && !whole:
		return f.Value.Set(strings.Join(values, annotation(f, separatorAnnotation)))
	}
	used := fmt.Sprintf("the last value, %q, is used", last)
	if f.Name == "token" || strings.Contains(last, "@") { // do not print a token, or a URL that may have a password
		used = "the last value is used"
	}
	if annotation(f, separatorAnnotation) != "" && !whole {
		used += "; to name several, separate them by commas"
	}
	s.Warn(fmt.Sprintf("--%s is given more than once: %s", f.Name, used))
	return nil
}

// NormalizeList replaces the line breaks in a list by commas, and removes leading and trailing commas.
func NormalizeList(list string) string {
	var lines []string
	for line := range strings.Lines(strings.ReplaceAll(list, "\r", "\n")) {
		if line = strings.Trim(line, ", \t\r\n"); line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, ",")
}
