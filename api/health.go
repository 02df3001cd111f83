package api

import (
	"leat/api/httperror"
	"leat/api/transport"
	"leat/internal/fault"
)

// healthHandler answers whether the node is alive and can serve.
type healthHandler struct {
	readiness Readiness
	server    *transport.Server
}

type aliveAnswer struct {
	OK transport.OK `json:"ok"`
}

// alive answers GET /health. It checks nothing beyond the process itself.
func (h *healthHandler) alive(*transport.Request) (aliveAnswer, error) { return aliveAnswer{}, nil }

type readyAnswer struct {
	Ready transport.OK `json:"ready"`
}

// ready answers GET /ready: whether the node can serve, and why not.
func (h *healthHandler) ready(*transport.Request) (readyAnswer, error) {
	err := h.readiness.Ready()
	if err == nil && !h.server.Stopping() {
		return readyAnswer{}, nil
	}
	f := httperror.ShuttingDown()
	if err != nil {
		f = fault.New(fault.Unavailable, "not_ready", "%s", err.Error())
		if why := fault.As(err); why != nil {
			f.Detail = why.Detail
		}
	}
	return readyAnswer{}, f.With("ready", false)
}
