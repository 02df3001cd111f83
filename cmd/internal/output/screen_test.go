package output

import (
	"strings"
	"testing"
)

// TestScreen: texts take each other's place, fit the terminal, and cannot steer it.
func TestScreen(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	s := Screen{W: &out, Size: func() (width, height int) { return 12, 4 }}
	for _, shown := range []string{"name\nlonger than the terminal\n3\n4\n5\n", "a\x1b[2Jb\n"} {
		if err := s.Draw(shown); err != nil {
			t.Fatal(err)
		}
	}
	s.Close()
	const want = "\x1b[?25l\x1b[2J\x1b[Hname\x1b[K\r\nlonger than \x1b[K\r\n3\x1b[K\x1b[J" +
		"\x1b[Ha\\x1b[2Jb\x1b[K\x1b[J" + "\x1b[?25h\r\n"
	if got := out.String(); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
