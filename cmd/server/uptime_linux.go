package server

import "golang.org/x/sys/unix"

// uptimeClock counts the time in which the machine sleeps, unlike the monotonic clock of package time.
const uptimeClock = unix.CLOCK_BOOTTIME
