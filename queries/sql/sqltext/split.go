package sqltext

import (
	"iter"
	"strings"
)

// Piece is the part of a script that belongs to one statement.
type Piece struct {
	Text   string // from its first token to its last, without the semicolon
	Offset int    // of Text in the script
	// Data has the lines that follow COPY … FROM STDIN, up to a line `\.` or the end of the script, as in psql.
	Data string
	// LacksData is set for a COPY … FROM STDIN that is not followed by any line.
	LacksData bool
	End       int // the offset after the semicolon and the data
}

// Split returns the statements of a script. It skips empty statements and a byte order mark.
func Split(script string) iter.Seq[Piece] { return split(script, true) }

// SplitWithoutData is like Split, for a script in which the lines after a COPY are statements.
func SplitWithoutData(script string) iter.Seq[Piece] { return split(script, false) }

func split(script string, withData bool) iter.Seq[Piece] {
	return func(yield func(Piece) bool) {
		for at := len(script) - len(strings.TrimPrefix(script, "\ufeff")); at < len(script); {
			piece := nextPiece(script, at, withData)
			if piece.Text != "" && !yield(piece) {
				return
			}
			at = piece.End
		}
	}
}

func nextPiece(script string, at int, withData bool) Piece {
	var first, last Token
	end, hasData := len(script), false
	for t := range Tokens(script, at) {
		if t.Text == ";" {
			end = t.End()
			break
		}
		if first.Text == "" {
			first = t
		}
		hasData = hasData || first.Is("copy") && last.Is("from") && t.Is("stdin")
		last = t
	}
	piece := Piece{Text: script[first.Offset:last.End()], Offset: first.Offset, End: end}
	if hasData && withData {
		piece.Data, piece.End = copyData(script, end)
		piece.LacksData = piece.Data == "" && !strings.Contains(script[end:piece.End], `\.`)
	}
	return piece
}

// copyData returns the data of a COPY whose semicolon ends at the offset at, and the offset after the data. There is no
// data if another statement follows on the same line.
func copyData(script string, at int) (data string, end int) {
	start := span(script, at, func(c byte) bool { return c == ' ' || c == '\t' })
	if strings.HasPrefix(script[start:], "--") {
		start = span(script, start, func(c byte) bool { return c != '\n' && c != '\r' })
	}
	lineEnd := "\n"
	switch lf := span(script, start, func(c byte) bool { return c == ' ' || c == '\t' || c == '\r' }); {
	case strings.HasPrefix(script[lf:], "\n"):
		start = lf
	case strings.HasPrefix(script[start:], "\r"):
		lineEnd = "\r"
	default:
		return "", at
	}
	start++
	end = start
	for line := range strings.SplitAfterSeq(script[start:], lineEnd) {
		if strings.TrimRight(line, "\r\n") == `\.` {
			return script[start:end], end + len(line)
		}
		end += len(line)
	}
	return script[start:], end
}
