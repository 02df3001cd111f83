package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/codecs/recordbatch"
	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log/bus"
)

// refusal is an error that only this protocol has.
type refusal struct {
	code int16
	text string
}

func (r *refusal) Error() string { return r.text }

func refuse(code int16, format string, args ...any) error {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

// codeOf returns the error code for an error of the node; 0 for nil.
func codeOf(err error) int16 {
	if err == nil {
		return 0
	}
	if r := new(refusal); errors.As(err, &r) {
		return r.code
	}
	f := fault.As(err)
	if f == nil {
		return kerr.UnknownServerError.Code
	}
	switch f.Code {
	case "unknown_topic", "invalid_partition":
		return kerr.UnknownTopicOrPartition.Code
	case "invalid_topic":
		return kerr.InvalidTopicException.Code
	case "topic_exists":
		return kerr.TopicAlreadyExists.Code
	case "out_of_order_sequence":
		return kerr.OutOfOrderSequenceNumber.Code
	// After this code, clients can abort and continue in a new epoch. OUT_OF_ORDER_SEQUENCE_NUMBER is fatal to
	// librdkafka and franz-go. After most other codes, librdkafka keeps its epoch and its wrong sequence numbers.
	case "unknown_producer", bus.CodeSequenceReused:
		return kerr.UnknownProducerID.Code
	case bus.CodeProducerFenced:
		return kerr.InvalidProducerEpoch.Code
	case bus.CodeProducerMismatch:
		return kerr.InvalidProducerIDMapping.Code
	case bus.CodeTransactionEnding:
		return kerr.ConcurrentTransactions.Code
	case bus.CodeTransactionState:
		return kerr.InvalidTxnState.Code
	case bus.CodeTransactionTimeout:
		return kerr.InvalidTransactionTimeout.Code
	case "unknown_transaction":
		return kerr.TransactionalIDNotFound.Code
	case "fenced":
		return kerr.IllegalGeneration.Code
	case "quota_exceeded", bus.CodeOwned, loss.CodeDependents:
		return kerr.PolicyViolation.Code
	case bus.CodeTiered:
		return kerr.InvalidConfig.Code
	case "missing_key":
		return kerr.InvalidRecord.Code
	}
	switch f.Kind {
	case fault.Forbidden: // groups are refused before the node is called
		return kerr.TopicAuthorizationFailed.Code
	case fault.OutOfRange:
		return kerr.OffsetOutOfRange.Code
	case fault.NotLeader:
		return kerr.NotLeaderForPartition.Code
	case fault.Unavailable: // nothing was written, so clients send it again
		return kerr.NotEnoughReplicas.Code
	case fault.Timeout:
		return kerr.RequestTimedOut.Code
	case fault.DiskFull, fault.Corrupt:
		return kerr.KafkaStorageError.Code
	case fault.TooLarge:
		return kerr.MessageTooLarge.Code
	case fault.Invalid:
		return kerr.InvalidRequest.Code
	}
	return kerr.UnknownServerError.Code
}

// batchCode returns the error code for a record batch that was refused.
func batchCode(err error) int16 {
	if r := new(refusal); errors.As(err, &r) {
		return r.code
	}
	for cause, code := range map[error]int16{
		recordbatch.ErrInvalid:     kerr.InvalidRecord.Code,
		recordbatch.ErrTooLarge:    kerr.MessageTooLarge.Code,
		recordbatch.ErrCompression: kerr.UnsupportedCompressionType.Code,
		recordbatch.ErrBusy:        kerr.RequestTimedOut.Code,
	} {
		if errors.Is(err, cause) {
			return code
		}
	}
	return kerr.CorruptMessage.Code
}

// messageOf returns the text of an error for a client, nil for nil.
func messageOf(err error) *string {
	if err == nil {
		return nil
	}
	text := err.Error()
	if f := fault.As(err); f != nil {
		text = f.Message
	}
	return new(fault.Clip(text, maxMessageBytes))
}

// maxMessageBytes bounds the text of an error, which may quote the request.
const maxMessageBytes = 512
