package transport

import (
	"context"
	"time"
)

// useDisk returns an error if the disk hangs. Otherwise it marks the request as one that may come to wait for it.
func (r *Request) useDisk() error {
	if err := r.server.gate.CheckDisk(); err != nil {
		r.http.Context().SetConnectionClose() // so that a load balancer chooses again
		return err
	}
	if c, ok := r.http.Context().Conn().(*conn); ok {
		c.usesDisk.Store(true)
	}
	return nil
}

// watchDisk closes the connections whose requests or streams are still open well after the disk was found to hang,
// until ctx ends. Their handlers may be blocked, so they cannot be sent an error.
func (s *Server) watchDisk(ctx context.Context, l *listener) {
	s.gate.OnDiskHang(ctx, s.limits.CallTimeout+time.Second, func(error) {
		for _, c := range l.All() {
			if c.usesDisk.Load() {
				c.abort()
			}
		}
	})
}
