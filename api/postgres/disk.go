package postgres

import (
	"context"
	"net"

	"leat/api/gate"
	"leat/internal/tick"
	"leat/queries/sql/sqlstate"
)

// watchDisk ends all sessions when the disk hangs, so that their clients connect to another node. It returns when ctx
// ends. A session that is blocked cannot send its last message, and its socket is closed after Limits.Drain.
func (s *Server) watchDisk(ctx context.Context, listener *gate.Listener[net.Conn]) {
	s.config.Gate.OnDiskHang(ctx, 0, func(cause error) {
		sockets := listener.All()
		for _, c := range s.sessions.Range {
			c.(*conn).end(sqlstate.Errorf(sqlstate.ConnectionFailure, "terminating connection because %v", cause))
		}
		_ = tick.Sleep(ctx, s.config.Limits.Drain)
		for _, socket := range sockets {
			_ = socket.Close()
		}
	})
}
