//go:build !linux

package gate

import (
	"net"
	"time"
)

// socketOf is only implemented on Linux. Elsewhere a request whose client has disconnected runs until its deadline.
func socketOf(net.Conn) (socket int32, ok bool) { return 0, false }

func pollSockets([]*Hangup) {}

// kernelLastReceived is only implemented on Linux. Elsewhere a request counts as having arrived when it is read.
func kernelLastReceived(net.Conn) (idle time.Duration, closed bool) { return 0, false }

func kernelHasUnread(net.Conn) bool { return false }

// LimitUnsent is only implemented on Linux.
func LimitUnsent(net.Conn, int) {}
