//go:build !linux

package gate

import (
	"net"
)

// socketOf is only implemented on Linux. Elsewhere a request whose client has disconnected runs until its deadline.
func socketOf(net.Conn) (socket int32, ok bool) { return 0, false }

func notifyHungUp([]*Hangup) {}

// LimitUnsent is only implemented on Linux.
func LimitUnsent(net.Conn, int) {}
