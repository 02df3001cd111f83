package history

import (
	"strings"
	"testing"
)

func TestPayloadSees(t *testing.T) {
	t.Parallel()
	for _, size := range []int{20, 100, MaxRecordBytes} {
		text := payload(77, size)
		if id, err := readPayload(text); err != nil || id != 77 {
			t.Errorf("%d, %v", id, err)
		}
		for _, broken := range []string{"", text[:len(text)-1] + "-", text + "x", "1" + text, strings.Repeat("\x00", len(text))} {
			if _, err := readPayload(broken); err == nil {
				t.Errorf("%.60q passes for a record", broken)
			}
		}
	}
}
