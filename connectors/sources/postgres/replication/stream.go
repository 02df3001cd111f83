// Package replication is a client for the logical replication protocol of Postgres. It receives the messages of the
// plugin pgoutput, decodes them without allocating, and confirms the position that the caller has stored.
package replication

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/internal/lists"
	"leat/internal/tick"
)

const (
	// batchBytes is the size at which Receive delivers a batch of messages even in the middle of a transaction.
	batchBytes = 64 << 10
	// batches is the number of buffers for received messages, including those that the caller is still processing.
	batches = 4
	// confirmInterval is how often the caller's stored WAL position is reported to Postgres, if it has changed.
	confirmInterval = 100 * time.Millisecond
)

// Stream is a replication connection. Receive and Confirm run in separate goroutines, so that Postgres gets status
// updates however long the caller takes to apply a message.
type Stream struct {
	conn   *pgconn.PgConn
	socket socketReader
	input  *bufio.Reader

	// received carries batches of protocol messages to the caller, and free carries the buffers back for reuse. In a
	// batch, each message is preceded by its length in four bytes.
	received, free chan []byte
	asked          chan struct{} // signals that Postgres has requested a status update
	// confirming is true once Confirm may report WAL positions to Postgres. The caller enables it after verifying that
	// the stream resumes at the position that the caller has stored.
	confirming atomic.Bool
}

// socketReader counts reads, so that another goroutine can detect one that is stuck. That is cheaper than setting a
// deadline for each read.
type socketReader struct {
	from  io.Reader
	steps atomic.Uint64 // a counter that is incremented before and after each read, so it is odd during a read
}

func (s *socketReader) Read(p []byte) (int, error) {
	s.steps.Add(1)
	defer s.steps.Add(1)
	return s.from.Read(p)
}

// newStream returns a Stream without a connection. The connection must use buildFrontend.
func newStream() *Stream {
	s := &Stream{
		received: make(chan []byte, batches), free: make(chan []byte, batches), asked: make(chan struct{}, 1),
	}
	for range batches {
		s.free <- nil
	}
	return s
}

func (s *Stream) buildFrontend(r io.Reader, w io.Writer) *pgproto3.Frontend {
	s.socket.from = r
	s.input = bufio.NewReaderSize(&s.socket, batchBytes)
	return pgproto3.NewFrontend(s.input, w)
}

// Open connects for replication. The caller has to close the Stream.
func Open(ctx context.Context, d *pgsession.Dialer, connection string) (_ *Stream, err error) {
	s := newStream()
	s.conn, err = d.Connect(ctx, connection, func(c *pgconn.Config) {
		c.RuntimeParams["replication"] = "database"
		// While Postgres skips changes to unpublished tables, it replies only once every wal_sender_timeout/2.
		c.RuntimeParams["wal_sender_timeout"] = strconv.FormatInt(d.Timeout.Milliseconds(), 10)
		c.BuildFrontend = s.buildFrontend
	})
	if err != nil {
		return nil, fmt.Errorf("connect for replication: %w", err)
	}
	return s, nil
}

// Close closes the connection.
func (s *Stream) Close() { pgsession.Disconnect(s.conn) }

// Batches returns the channel of received batches. Next splits a batch into its messages.
func (s *Stream) Batches() <-chan []byte { return s.received }

// Recycle returns the buffer of a batch for reuse. The caller must call it once for each batch from Batches.
func (s *Stream) Recycle(batch []byte) { s.free <- batch }

// EnableConfirming allows Confirm to report the caller's stored position to Postgres. Until then, Confirm reports none.
func (s *Stream) EnableConfirming() { s.confirming.Store(true) }

// Start begins streaming: Postgres sends the transactions whose commit records begin at or after startLSN. If the
// slot's confirmed position is later than startLSN, Postgres silently starts at the confirmed position instead.
func (s *Stream) Start(ctx context.Context, slot string, publications []string, startLSN pglogrepl.LSN) error {
	names := lists.Join(publications, ",", pgsql.QuoteName)
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{
		"proto_version '1'", "messages 'true'", "publication_names " + pgsql.QuoteText(names),
	}}
	if err := pglogrepl.StartReplication(ctx, s.conn, slot, startLSN, options); err != nil {
		return fmt.Errorf("start to read the slot %s: %w", slot, err)
	}
	return nil
}

// StreamError is an error with which Postgres has ended the stream.
type StreamError struct{ Cause *pgconn.PgError }

func (e StreamError) Error() string { return "read the changes: " + e.Cause.Error() }
func (e StreamError) Unwrap() error { return e.Cause }

// IsPermanent reports whether retrying is useless, because decoding the slot would always fail at the same change.
// Postgres decodes each change with a historical snapshot of the catalogs, so a later fix to the data or the schema
// does not help.
func (e StreamError) IsPermanent() bool {
	const badData, tooLarge = "22", "54" // SQLSTATE classes
	code := e.Cause.Code
	return strings.HasPrefix(code, badData) || strings.HasPrefix(code, tooLarge) || code == pgerror.UndefinedObject
}

// Receive reads messages into batches until ctx ends or there is an error. It delivers a batch when it is full, or when
// it contains a commit or a keepalive and no further input is buffered.
func (s *Stream) Receive(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = s.conn.Conn().SetDeadline(time.Now()) })()
	frontend := s.conn.Frontend()
	for {
		var batch []byte
		select {
		case batch = <-s.free:
		case <-ctx.Done():
			return nil
		}
		if batch = batch[:0]; cap(batch) > 4*batchBytes {
			batch = nil
		}
		for flush := false; len(batch) < batchBytes && (!flush || frontend.ReadBufferLen()+s.input.Buffered() > 0); {
			message, err := frontend.Receive()
			if err != nil {
				return fmt.Errorf("read the changes: %w", err)
			}
			switch m := message.(type) {
			case *pgproto3.CopyData:
				batch = append(binary.BigEndian.AppendUint32(batch, uint32(len(m.Data))), m.Data...)
				flush = s.inspect(m.Data) || flush
			case *pgproto3.ErrorResponse:
				return StreamError{pgconn.ErrorResponseToPgError(m)}
			case *pgproto3.CopyDone, *pgproto3.CommandComplete:
				return errors.New("the server has ended the stream of changes, as it does when it shuts down")
			}
		}
		s.received <- batch // this send never blocks, because the channel has room for all batches
	}
}

// inspect reports whether a message should be delivered without waiting for more. If the message requests a reply, it
// also notifies Confirm.
func (s *Stream) inspect(message []byte) (flush bool) {
	if len(message) == keepaliveBytes && message[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
		if message[keepaliveBytes-1] != 0 {
			tick.Signal(s.asked)
		}
		return true
	}
	return len(message) > dataHeaderBytes && pglogrepl.MessageType(message[dataHeaderBytes]) == pglogrepl.MessageTypeCommit
}

// Confirm sends standby status updates to Postgres until ctx ends or there is an error. It calls stored to get the WAL
// position to report. Confirm also requests a keepalive once per tick, and fails if a read from the connection blocks
// for longer than timeout.
func (s *Stream) Confirm(ctx context.Context, tick, timeout time.Duration, stored func() (pglogrepl.LSN, bool)) error {
	ticker := time.NewTicker(min(confirmInterval, tick))
	defer ticker.Stop()
	var (
		sent          pglogrepl.LSN // the WAL position last reported to Postgres; initially 0, which Postgres ignores
		steps         uint64
		heard, pinged time.Time
	)
	for {
		asked := false
		select {
		case <-ticker.C:
		case <-s.asked:
			asked = true
		case <-ctx.Done():
			return nil
		}
		now := time.Now()
		if n := s.socket.steps.Load(); n != steps || n%2 == 0 {
			steps, heard = n, now
		} else if now.Sub(heard) > timeout {
			return fmt.Errorf("the server has sent nothing for %s, so the connection is considered lost", timeout)
		}
		update := pglogrepl.StandbyStatusUpdate{WALWritePosition: sent, ReplyRequested: now.Sub(pinged) >= tick}
		if at, ok := stored(); ok && s.confirming.Load() {
			update.WALWritePosition = at
		}
		if update.ReplyRequested {
			pinged = now
		} else if !asked && update.WALWritePosition == sent {
			continue
		}
		// SetWriteDeadline fails only on a closed connection, and the write below reports that.
		_ = s.conn.Conn().SetWriteDeadline(now.Add(timeout))
		if ctx.Err() != nil {
			// Skip the write, which could block: SetWriteDeadline above may have overwritten the immediate deadline that Receive
			// sets when ctx is canceled.
			return nil
		}
		if err := pglogrepl.SendStandbyStatusUpdate(ctx, s.conn, update); err != nil {
			return fmt.Errorf("confirm the stored position: %w", err)
		}
		sent = update.WALWritePosition
	}
}
