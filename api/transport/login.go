package transport

import (
	"bytes"

	"leat/api/access"
	"leat/api/gate"
)

// login notices when the head of a request with a valid token has arrived on a connection. Without tokens, any head
// will do. Only the goroutine of the connection uses it.
//
// A handler would notice too late, because fasthttp calls it only when a small body has arrived as well, for which a
// client has the whole read timeout.
type login struct {
	gate  *gate.Gate
	slot  *gate.Slot
	done  bool
	line  []byte        // the part of the current line that has arrived
	token access.Digest // of the last Authorization header
}

// scan looks at the next bytes from the client. It returns false if the client has logged in too late.
func (l *login) scan(received []byte) bool {
	for part := range bytes.Lines(received) {
		l.line = append(l.line, part[:min(len(part), headerBytes-len(l.line))]...)
		if part[len(part)-1] != '\n' {
			break
		}
		line := bytes.TrimSpace(l.line)
		l.line = l.line[:0]
		if name, value, _ := bytes.Cut(line, []byte{':'}); bytes.EqualFold(name, []byte("Authorization")) {
			l.token = access.Sent(bytes.TrimSpace(value))
		}
		if len(line) > 0 {
			continue
		}
		if _, valid := l.gate.Credentials().Login(l.token); valid {
			return l.accept()
		}
	}
	return true
}

// accept logs the client in. It returns false if that is too late.
func (l *login) accept() bool {
	l.done, l.line = true, nil
	return l.slot.LogIn()
}
