package jsontext

// copyPlain copies a text of at least 16 bytes to a slice of the same length. The result is 0 if the text is ASCII and
// nothing in it has to be escaped. Otherwise the copy may be incomplete.
//
//go:noescape
func copyPlain(to, text []byte) (special uint64)
