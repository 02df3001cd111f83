package raftfault

import "leat/internal/fault"

// Refusal is the form in which a fault is sent to another node. If Code is "", there is no error.
type Refusal struct {
	Kind    uint8
	Code    string
	Message string
}

// Err returns the fault, or nil if there is none.
func (r *Refusal) Err() error {
	if r.Code == "" {
		return nil
	}
	return fault.New(fault.Kind(r.Kind), r.Code, "%s", r.Message)
}

// RefusalOf converts an error for sending. An error that is not a fault becomes an internal one.
func RefusalOf(err error) Refusal {
	f := fault.As(err)
	if f == nil {
		f = fault.New(fault.Internal, "internal", "%w", err)
	}
	return Refusal{Kind: uint8(f.Kind), Code: f.Code, Message: f.Message}
}
