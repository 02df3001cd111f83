package engine

import "testing"

func TestSettledEpochs(t *testing.T) {
	t.Parallel()
	var s settledEpochs
	s.update(3, false)
	s.expect(5)
	s.update(4, false)
	if s.last != nil {
		t.Fatalf("epoch %d is settled before epoch 5 is durable", *s.last)
	}
	s.update(5, false)
	reported := s.last
	s.update(6, false)
	if s.last == nil || *s.last != 5 {
		t.Fatalf("settled: %v, want epoch 5", s.last)
	}
	s.update(7, true)
	if *s.last != 7 || *reported != 5 {
		t.Errorf("epoch %d is settled at rest, and the earlier report has %d", *s.last, *reported)
	}
}
