//go:build !linux

package server

import "golang.org/x/sys/unix"

// uptimeClock counts sleep on macOS. Where it does not, a node takes sleep for a jump of the wall clock.
const uptimeClock = unix.CLOCK_MONOTONIC
