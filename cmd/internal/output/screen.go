package output

import (
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// Screen shows a text in a terminal and replaces it in place.
type Screen struct {
	W    io.Writer
	Size func() (width, height int) // of the terminal

	drawn bool
}

// Draw replaces the text that is shown. Text that does not fit in the terminal is cut off. Control characters in the
// text become escapes.
func (s *Screen) Draw(shown string) error {
	var out strings.Builder
	if !s.drawn {
		out.WriteString("\x1b[?25l\x1b[2J") // hide the cursor, clear
		s.drawn = true
	}
	out.WriteString("\x1b[H")
	width, height := s.Size()
	lines := strings.Split(strings.TrimSuffix(shown, "\n"), "\n")
	for i, line := range lines[:min(len(lines), max(1, height-1))] {
		if i > 0 {
			out.WriteString("\r\n")
		}
		out.WriteString(text.Trim(Printable(line), width) + "\x1b[K")
	}
	out.WriteString("\x1b[J")
	_, err := io.WriteString(s.W, out.String())
	return err
}

// Close restores the terminal and leaves the last text visible.
func (s *Screen) Close() {
	if s.drawn {
		_, _ = io.WriteString(s.W, "\x1b[?25h\r\n") // the terminal may be gone
	}
}
