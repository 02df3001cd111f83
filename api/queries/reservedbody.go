package queries

import (
	"bytes"
	"io"

	"leat/api/gate"
	"leat/api/transport"
)

// reservedBody is a JSON answer that is built in memory. The memory of a large one stays reserved until the client has
// read it. The caller has to call send or Close.
type reservedBody struct {
	io.Reader
	out      []byte
	budget   *gate.Budget
	reserved int64
}

// reserve charges the budget for what has been appended to out.
func (b *reservedBody) reserve() error {
	if more := int64(len(b.out)) - b.reserved; more >= partBytes {
		if !b.budget.Take(more) {
			return transport.RefuseAnswer(b.budget)
		}
		b.reserved += more
	}
	return nil
}

func (b *reservedBody) send(req *transport.Request) error {
	if b.reserved == 0 {
		return req.SendJSON(b.out)
	}
	b.Reader = bytes.NewReader(b.out)
	return req.SendReader(b, len(b.out))
}

func (b *reservedBody) Close() error {
	b.budget.Give(b.reserved)
	b.reserved = 0
	return nil
}
