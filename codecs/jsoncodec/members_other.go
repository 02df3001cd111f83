//go:build !amd64

package jsoncodec

const hasVectors = false

func readMembers(b []byte, i int, o *order, at int, found *found) (n, next, place int, end ending) {
	return readMembersAnywhere(b, i, o, at, found)
}

func readOpenings(*[together]opening, *place, int) (n, at int) { return 0, 0 }
