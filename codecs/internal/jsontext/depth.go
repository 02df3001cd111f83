package jsontext

// These functions read valid JSON text of any depth. They do not recurse.

// SkipNested returns the index after the array or object that starts at b[i].
func SkipNested(b []byte, i int) int {
	for depth := 0; i < len(b); {
		switch i++; b[i-1] {
		case '"':
			i = closingQuote(b, i)
		case '[', '{':
			depth++
		case ']', '}':
			if depth--; depth == 0 {
				return i
			}
		}
	}
	return len(b)
}

// FindDeeper returns the index of the first array or object that is nested more than most deep, or -1 if there is none.
// It starts at b[i], which is outside of strings and within depth arrays and objects.
func FindDeeper(b []byte, i, depth, most int) int {
	for i < len(b) {
		switch i++; b[i-1] {
		case '"':
			i = closingQuote(b, i)
		case '[', '{':
			if depth++; depth > most {
				return i - 1
			}
		case ']', '}':
			depth--
		}
	}
	return -1
}
