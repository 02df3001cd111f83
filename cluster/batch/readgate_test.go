package batch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"leat/cluster/internal/raftfault"
	"leat/internal/fault"
	"leat/internal/testenv"
)

// TestReadsShareConfirmations: reads that come together share a confirmation, and none takes one that began before it.
func TestReadsShareConfirmations(t *testing.T) { testenv.VirtualTime(t, testReadsShareConfirmations) }
func testReadsShareConfirmations(t *testing.T) {
	began, let := make(chan struct{}), make(chan error)
	g := NewReadGate(func(context.Context) error {
		began <- struct{}{}
		return <-let
	})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); g.Run(ctx) }()
	answers := make(chan error, 20)
	read := func() { answers <- g.Wait(context.Background()) }
	go read()
	<-began
	for range 10 {
		go read()
	}
	synctest.Wait()
	let <- nil
	if err := <-answers; err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-answers:
		t.Fatalf("a read took an older confirmation: %v", err)
	case <-began:
	}
	let <- raftfault.NoQuorum(errors.New("gone"))
	for range 10 {
		kind(t, <-answers, fault.Unavailable, "no_quorum")
	}
	cancel()
	<-ended
}

// TestOverlappingConfirmations checks that a success also ends earlier reads but no later ones, and that a failure ends
// only its own.
func TestOverlappingConfirmations(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := make(chan chan error)
		g := NewReadGate(func(context.Context) error {
			result := make(chan error)
			began <- result
			return <-result
		})
		g.SetRoundTrip(30 * ms)
		go g.Run(t.Context())
		var results, answers [4]chan error
		for i := range answers {
			answers[i] = make(chan error, 1)
			go func() { answers[i] <- g.Wait(t.Context()) }()
			results[i] = <-began
		}
		lost := errors.New("lost")
		results[1] <- lost
		synctest.Wait()
		results[2] <- nil
		synctest.Wait()
		results[0] <- lost
		results[3] <- lost
		for i, want := range []error{nil, lost, nil, lost} {
			if err := <-answers[i]; !errors.Is(err, want) {
				t.Errorf("read %d: %v, want %v", i, err, want)
			}
		}
	})
}
