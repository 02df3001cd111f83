package session

import (
	"context"
	"strings"

	"leat/codecs"
	"leat/queries/adhoc/statements"
	"leat/queries/sql"
)

// A write always runs to its end, even if the message Execute asks for only some of its rows. The portal keeps the
// others for later messages.

// returnsWrittenRows reports whether a portal with a command has RETURNING.
func (p *Portal) returnsWrittenRows(command any) bool {
	switch command.(type) {
	case *sql.Insert, *sql.Update, *sql.Delete:
		return p.Columns != nil
	}
	return false
}

// runReturning executes a write, and sends at most limit of its rows.
func (s *Session) runReturning(
	ctx context.Context, p *Portal, prepared *statements.Prepared, limit int64,
) (tag string, suspended bool, err error) {
	client := &limitedClient{Client: s.config.Client, session: s, portal: p, left: limit}
	s.stream.Client = client
	defer func() { s.stream.Client = s.config.Client }()
	tag, err = s.run(ctx, prepared, p.Params)
	p.verb = tag[:strings.LastIndexByte(tag, ' ')+1]
	return tag, client.left == 0, err
}

// limitedClient passes on some rows, and stores the rest in a portal.
type limitedClient struct {
	Client
	session *Session
	portal  *Portal
	left    int64
}

func (c *limitedClient) Row(values []codecs.Value) error {
	if c.left > 0 {
		c.left--
		return c.Client.Row(values)
	}
	const valueBytes = 32
	row, bytes := make([]codecs.Value, len(values)), int64(valueBytes)
	for i, v := range values {
		row[i] = v.Clone()
		bytes += int64(valueBytes + len(v.Str))
	}
	if err := c.session.keep(bytes); err != nil {
		return err
	}
	c.portal.bytes += bytes
	c.portal.unsent = append(c.portal.unsent, row)
	return nil
}

// sendUnsent is like Session.advance for a portal whose statement has ended.
func (p *Portal) sendUnsent(limit int64, to statements.Stream) (count int64, ended bool, _ error) {
	err := to.Columns(p.Columns)
	for ; err == nil && count < limit && len(p.unsent) > 0; count++ {
		err = to.Row(p.unsent[0])
		p.unsent = p.unsent[1:]
	}
	return count, count < limit, err
}
