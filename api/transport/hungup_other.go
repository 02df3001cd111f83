//go:build !linux

package transport

import (
	"net"
)

// socketOf is only implemented on Linux. Elsewhere a request whose client has disconnected runs until its deadline.
func socketOf(net.Conn) (socket int32, ok bool) { return 0, false }

func cancelHungUp([]*connected) {}

func limitUnsent(int32, int) {}
