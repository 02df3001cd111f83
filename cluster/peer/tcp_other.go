//go:build !linux

package peer

import (
	"net"
	"time"
)

// setUserTimeout does nothing: the operating system decides when to close a connection whose data is not acknowledged.
func setUserTimeout(net.Conn, time.Duration) {}
