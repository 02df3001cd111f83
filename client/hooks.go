package client

import (
	"context"
	"net/http"
)

// Delivered is the result of a webhook.
type Delivered struct {
	Answer
	Records   int  `json:"count"`
	Duplicate bool `json:"duplicate"` // the records had been appended before, with the same ID
}

// Deliver sends a webhook to the hook of a topic. header has the sender's signature, which the node checks instead of
// the client's token.
func (c *Client) Deliver(ctx context.Context, topic string, header http.Header, body []byte) (Delivered, error) {
	r := Request{Method: http.MethodPost, Path: Path("hooks", topic), Header: header, Body: body}
	return call[Delivered](ctx, c, r)
}
