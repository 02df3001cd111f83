package output

import (
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"leat/internal/usertext"
)

// Plural returns a number with a noun, such as "1 row" or "2 rows".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%s %ss", usertext.Thousands(int64(n)), noun)
}

// Line returns a function that prints one line of text.
func Line(format string, args ...any) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := fmt.Fprintf(w, format+"\n", args...)
		return err
	}
}

// NoteLimit tells the user that the output was cut off at the default of --limit.
func NoteLimit(w io.Writer, noun string, limit int) {
	fmt.Fprintf(w, "leat: printed the first %s; --limit 0 prints all\n", Plural(limit, noun))
}

// Time formats epoch milliseconds as a time in UTC.
func Time(ms int64) string {
	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}

// WasOrWere returns "was" if n is 1, and "were" otherwise.
func WasOrWere(n int64) string {
	if n == 1 {
		return "was"
	}
	return "were"
}

// Optional returns *v for a cell of a Table, or nil if v is nil.
func Optional[T any](v *T) any {
	if v == nil {
		return nil
	}
	return *v
}

// IsTerminal reports whether a stream is a terminal. It looks through a TextWriter.
func IsTerminal(stream any) bool {
	if text, ok := stream.(TextWriter); ok {
		stream = text.W
	}
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
