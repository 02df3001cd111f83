package history

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
)

// MaxRecordBytes is the size of the largest record.
const MaxRecordBytes = 64 << 10

// payload returns a record of about size bytes. It has the id, the size, and random letters that depend on the id.
func payload(id uint64, size int) string {
	text := fmt.Appendf(make([]byte, 0, size+8), "%d %d ", id, size)
	size = max(size, len(text)+1)
	for r := rand.NewPCG(id, 0); len(text) < size; {
		text = binary.LittleEndian.AppendUint64(text, r.Uint64()&0x0f0f0f0f0f0f0f0f+0x6161616161616161)
	}
	return string(text[:size])
}

// readPayload returns the id of a record, or an error if any byte is wrong.
func readPayload(text string) (uint64, error) {
	parts := strings.SplitN(text, " ", 3)
	if len(parts) == 3 {
		id, err := strconv.ParseUint(parts[0], 10, 64)
		size, err2 := strconv.Atoi(parts[1])
		if err == nil && err2 == nil && size >= 0 && size <= MaxRecordBytes && payload(id, size) == text {
			return id, nil
		}
	}
	return 0, fmt.Errorf("a record that nobody sent: %.60q, %d bytes", text, len(text))
}
