// Package proposal encodes the contents of raft entries: the commands that a shard applies, and their results.
package proposal

import (
	"encoding/binary"
	"errors"
	"fmt"

	"leat/cluster/internal/wire"
	"leat/internal/fault"
)

// A proposal is the contents of one raft entry, little endian:
//
//	0        1                 9
//	+--------+-----------------+----------------- - - -
//	| 1      | time, ms (i64)  | commands
//	+--------+-----------------+----------------- - - -
//
// The commands follow each other directly. A command is:
//
//	0        1                 5
//	+--------+-----------------+----------------- - - -
//	| kind   | length (u32)    | body
//	+--------+-----------------+----------------- - - -
//
// The body's integers are uvarints, its strings and bytes preceded by their
// length. The answer to a proposal is an answer per command, in order, each
// `code u8 | length uvarint | body`.
const (
	version = 1
	// HeaderBytes is the size of a proposal without commands.
	HeaderBytes = 9
	// CommandHeaderBytes is the size of a command without a body.
	CommandHeaderBytes = 5
)

// ErrMalformed is the error for a proposal that cannot be decoded.
var ErrMalformed = errors.New("raft: malformed proposal")

// Begin appends the header of a proposal, without its time.
func Begin(dst []byte) []byte { return append(dst, version, 0, 0, 0, 0, 0, 0, 0, 0) }

// SetTime sets the log time of a proposal.
func SetTime(proposal []byte, timeMs int64) {
	binary.LittleEndian.PutUint64(proposal[1:], uint64(timeMs))
}

// Visit calls setTime with the time of a proposal, then visit with each of its commands. A body refers to the memory of
// the proposal. The returned error is that of visit, or wraps ErrMalformed.
func Visit(proposal []byte, setTime func(timeMs int64), visit func(kind Kind, body []byte) error) error {
	if len(proposal) < HeaderBytes {
		return fmt.Errorf("%d bytes: %w", len(proposal), ErrMalformed)
	}
	if proposal[0] != version {
		return fmt.Errorf("version %d: %w", proposal[0], ErrMalformed)
	}
	setTime(int64(binary.LittleEndian.Uint64(proposal[1:])))
	rest := proposal[HeaderBytes:]
	for len(rest) > 0 {
		if len(rest) < CommandHeaderBytes {
			return fmt.Errorf("a command header of %d bytes: %w", len(rest), ErrMalformed)
		}
		n := int(binary.LittleEndian.Uint32(rest[1:]))
		if n > len(rest)-CommandHeaderBytes {
			return fmt.Errorf("a command of %d bytes in %d: %w", n, len(rest)-CommandHeaderBytes, ErrMalformed)
		}
		if err := visit(Kind(rest[0]), rest[CommandHeaderBytes:CommandHeaderBytes+n]); err != nil {
			return err
		}
		rest = rest[CommandHeaderBytes+n:]
	}
	return nil
}

// Code is the outcome of a command. If it is not OK, the command has changed nothing.
type Code uint8

const (
	OK          Code = 0
	NotOpen     Code = 1 // the partition is not open in this shard
	KeyConflict Code = 2 // the idempotency key was used with another body
	Fenced      Code = 3 // the document of the fence has another version; the body is that version
	TopicExists Code = 4 // the body has the ID of the topic and its number of partitions
	NoTopic     Code = 5 // there is no topic of that name
	Unreadable  Code = 6 // the command cannot be decoded: the proposer has a newer version or a bug
	Postponed   Code = 7 // the other commands of the proposal copy so many records that it has to be proposed again

	OutOfOrder      Code = 8  // a producer's records do not continue its last ones
	UnknownProducer Code = 9  // nothing is remembered of a producer whose first records these are not
	FencedProducer  Code = 10 // the producer has a newer epoch
	Keyless         Code = 11 // a record for a compacted partition has no key
	Moving          Code = 12 // the partition or slot moves to another shard
	TxnState        Code = 13 // the producer's transaction is not open, or a batch outside it came while it is
	TxnLimit        Code = 14 // one of the limits for transactions in package state has been reached
	Changed         Code = 15 // a partition does not end as expected, or has records of an open transaction
	Locked          Code = 16 // a partition has the open transaction of a bus.Lock
	Tiered          Code = 17 // a partition with objects cannot be compacted
)

// SequenceReused is the body of an UnknownProducer answer to a batch whose sequence numbers belong to other records.
// Nodes exchange it in this form, so a Code of its own would need a feature.Feature.
const SequenceReused = "\x01"

// AppendAnswer appends the answer to one command.
func AppendAnswer(dst []byte, code Code, body []byte) []byte {
	return wire.AppendBytes(append(dst, byte(code)), body)
}

// ReadAnswer decodes the first of several answers. rest has the other ones.
func ReadAnswer(answers []byte) (code Code, body, rest []byte, err error) {
	r := wire.Reader{Rest: answers}
	code = Code(r.Byte())
	body = r.View()
	return code, body, r.Rest, r.Err
}

// SplitAnswers splits the answers to a proposal of n commands. Each answer is still encoded.
func SplitAnswers(answers []byte, n int) ([][]byte, error) {
	parts := make([][]byte, 0, n)
	for rest := answers; len(rest) > 0; {
		_, _, after, err := ReadAnswer(rest)
		if err != nil {
			return nil, fault.New(fault.Internal, "internal", "read the answers to a proposal: %w", err)
		}
		parts = append(parts, rest[:len(rest)-len(after)])
		rest = after
	}
	if len(parts) != n {
		return nil, fault.New(fault.Internal, "internal", "a proposal of %d commands has %d answers", n, len(parts))
	}
	return parts, nil
}
