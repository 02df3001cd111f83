package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/internal/fault"
	"leat/log/bus"
)

// sequencer is a partition with one producer, whose batches have one record each.
type sequencer struct {
	stored []int32
	lone   bool
	inTxn  bool
	terms  uint64 // that have passed in a cluster
	failed failedBatches
}

// send returns the error code for a batch. If failure is not nil, the batch does not reach the partition.
func (s *sequencer) send(sequence int32, failure error) int16 {
	sender, p := batchSender{"t", 0, 7}, &bus.Producer{ID: 7, Sequence: sequence, Transactional: s.inTxn}
	now := tenure{shard: 2, term: 1 + s.terms}
	if s.lone {
		now = tenure{}
	}
	p.Resumes = s.failed.isOldest(sender, p, now)
	switch n := len(s.stored); {
	case failure != nil, slices.Contains(s.stored, sequence):
	case n == 0 && sequence != 0 && !p.Resumes:
		failure = fault.New(fault.Conflict, "unknown_producer", "unknown")
	case n > 0 && sequence != (s.stored[n-1]+1)&math.MaxInt32:
		failure = fault.New(fault.Conflict, "out_of_order_sequence", "gap")
	default:
		s.stored = append(s.stored, sequence)
	}
	return produceCode(s.failed.settle(sender, p, now, failure), 9)
}

// remembersFailure reports whether the node knows of a batch that has yet to be repeated.
func (s *sequencer) remembersFailure() bool {
	failed, ok := s.failed.find(batchSender{"t", 0, 7}, 0)
	return ok && failed.isFailure()
}

// retried reports whether Java's client, librdkafka, franz-go and sarama all repeat a batch after an error code, with
// the same sequence.
func retried(code int16) bool {
	return slices.Contains([]error{
		kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.NotEnoughReplicas, kerr.KafkaStorageError,
		kerr.UnknownTopicOrPartition,
	}, kerr.ErrorForCode(code))
}

// TestBatchesAfterFailure fails the first of five batches in flight, repeatedly. No batch gets a fatal error, and all
// are stored in order when they are repeated.
func TestBatchesAfterFailure(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]error{
		"unknown outcome":  fault.New(fault.Timeout, "unknown_outcome", "failed"),
		"no majority":      fault.New(fault.Unavailable, "no_quorum", "failed"),
		"another leader":   errNotLeader,
		"moving partition": fault.New(fault.Unavailable, bus.CodeMoving, "failed"),
		"shutdown":         fault.New(fault.Unavailable, "shutting_down", "failed"),
		"full disk":        fault.New(fault.DiskFull, "disk_full", "failed"),
		"damaged disk":     fault.New(fault.Corrupt, "corrupt", "failed"),
		"busy node":        fault.New(fault.Exhausted, "busy", "failed"),
		"new topic":        fault.New(fault.NotFound, "unknown_topic", "failed"),
		"deadline":         context.DeadlineExceeded,
		"unclassified":     errors.New("failed"),
	} {
		for _, start := range []struct {
			stored []int32
			first  int32
		}{{nil, 0}, {nil, 40}, {[]int32{0}, 1}, {[]int32{math.MaxInt32 - 2}, math.MaxInt32 - 1}} {
			for _, lone := range []bool{true, false} {
				what := fmt.Sprintf("%s at %d after %v, lone=%t", name, start.first, start.stored, lone)
				s, want := &sequencer{stored: slices.Clone(start.stored), lone: lone}, slices.Clone(start.stored)
				for i := range int32(5) {
					want = append(want, (start.first+i)&math.MaxInt32)
				}
				inFlight := want[len(start.stored):]
				for range 2 * maxDeferrals {
					codes := []int16{s.send(inFlight[0], failure)}
					for _, sequence := range inFlight[1:] {
						codes = append(codes, s.send(sequence, nil))
					}
					if slices.ContainsFunc(codes, func(code int16) bool { return !retried(code) }) {
						t.Fatalf("%s: the codes are %v", what, codes)
					}
				}
				for _, sequence := range inFlight {
					if code := s.send(sequence, nil); code != 0 {
						t.Errorf("%s: repeated batch %d gets code %d", what, sequence, code)
					}
				}
				if !slices.Equal(s.stored, want) || s.remembersFailure() {
					t.Errorf("%s: stored %v, want %v; remembered %v", what, s.stored, want, s.failed.oldest)
				}
			}
		}
	}
}

// TestRealGap reports a gap that no failure explains, and one that the client does not close.
func TestRealGap(t *testing.T) {
	t.Parallel()
	gap, s := kerr.OutOfOrderSequenceNumber.Code, &sequencer{stored: []int32{0}, lone: true}
	if codes := []int16{s.send(2, nil), s.send(3, nil)}; codes[0] != gap || codes[1] != gap {
		t.Errorf("without a failure the codes are %v", codes)
	}
	s.send(1, context.DeadlineExceeded)
	for i := range maxDeferrals + 1 {
		if code := s.send(2, nil); (code == gap) != (i == maxDeferrals) {
			t.Errorf("attempt %d after a failure gets code %d", i, code)
		}
	}
	s = &sequencer{stored: []int32{0}} // in a cluster, batch 1 may have failed at the former leader
	if codes := []int16{s.send(2, nil), s.send(2, nil)}; !retried(codes[0]) || codes[1] != gap {
		t.Errorf("in a cluster the codes are %v", codes)
	}
	if codes := []int16{s.send(1, nil), s.send(3, nil)}; codes[0] != 0 || codes[1] != gap {
		t.Errorf("after a batch that this leader has stored, the codes are %v", codes)
	}
	s.send(2, nil)
	s.terms += 2 // another node has led in between
	if code := s.send(4, nil); !retried(code) {
		t.Errorf("after a change of leaders the code is %d", code)
	}
}

// TestGapInATransaction reports the gap at once if the missing batch will not be repeated.
func TestGapInATransaction(t *testing.T) {
	t.Parallel()
	tooLarge := refuse(kerr.MessageTooLarge.Code, "too large")
	for _, inTxn := range []bool{true, false} {
		s := &sequencer{stored: []int32{0}, inTxn: inTxn}
		for _, failure := range []error{errNotLeader, tooLarge, context.DeadlineExceeded} {
			want := kerr.NotEnoughReplicas.Code
			if inTxn && failure == tooLarge {
				want = kerr.OutOfOrderSequenceNumber.Code
			}
			s.send(1, failure)
			if codes := []int16{s.send(2, nil), s.send(3, nil)}; codes[0] != want || codes[1] != want {
				t.Errorf("after %q, transactional=%t: the codes are %v, want %d", failure, inTxn, codes, want)
			}
		}
	}
}

// TestNoImplicitAcknowledgementInATransaction has batches that continue an aborted one, while the batch before them has
// failed. They are acknowledged only after the client has had the chance to repeat that batch.
func TestNoImplicitAcknowledgementInATransaction(t *testing.T) {
	t.Parallel()
	reused := (&bus.Producer{}).ReusedError()
	for _, lone := range []bool{true, false} {
		for _, repeatsFirst := range []bool{true, false} {
			s := &sequencer{stored: []int32{0, 1}, inTxn: true, lone: lone}
			if codes := []int16{s.send(1, errNotLeader), s.send(2, nil), s.send(3, nil)}; slices.Contains(codes, 0) ||
				!retried(codes[1]) || !retried(codes[2]) {
				t.Errorf("lone=%t: the codes after a failure are %v", lone, codes)
			}
			if repeatsFirst && s.send(1, reused) != kerr.UnknownProducerID.Code {
				t.Errorf("lone=%t: the client does not hear of the reused sequence", lone)
			}
			if codes := []int16{s.send(2, nil), s.send(3, nil)}; codes[0] != 0 || codes[1] != 0 || s.remembersFailure() {
				t.Errorf("lone=%t: the repeated batches get the codes %v", lone, codes)
			}
		}
	}
}

// TestUnknownProducer lets a producer go on in a partition that does not know it. In a cluster its second batch may
// arrive while the first is in flight to the former leader, and must not be stored before that.
func TestUnknownProducer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		lone         bool
		sent, stored []int32
	}{
		{true, []int32{40, 41}, []int32{40, 41}},
		{false, []int32{40, 41, 40, 41}, []int32{40, 41}},
		{false, []int32{1, 2, 0, 1, 2}, []int32{0, 1, 2}},
		{false, []int32{41, 40, 41, 40, 41}, []int32{40, 41}},
	} {
		s := &sequencer{lone: c.lone}
		for _, sequence := range c.sent {
			if code := s.send(sequence, nil); code != 0 && !retried(code) {
				t.Errorf("%+v: batch %d gets code %d", c, sequence, code)
			}
		}
		if !slices.Equal(s.stored, c.stored) {
			t.Errorf("%+v: stored %v", c, s.stored)
		}
	}
}

func TestFailedBatchesAreBounded(t *testing.T) {
	t.Parallel()
	var f failedBatches
	for id := range int64(maxFailures + 100) {
		sender, p := batchSender{"t", 0, id}, &bus.Producer{ID: id}
		_ = f.settle(sender, p, tenure{2, 1}, errNotLeader)
		if !f.isOldest(sender, p, tenure{2, 1}) || len(f.oldest) > maxFailures {
			t.Fatalf("failure %d is not remembered, or too many are: %d", id, len(f.oldest))
		}
	}
}
