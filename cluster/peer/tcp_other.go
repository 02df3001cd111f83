//go:build !linux

package peer

import (
	"net"
	"time"
)

// setSocketTimeout does nothing: the kernel decides when to close a connection whose data is not acknowledged.
func setSocketTimeout(net.Conn, time.Duration) {}
