package isr

import (
	"testing"
	"time"
)

func TestReplicasBeingAddedDoNotRaiseTheMinimum(t *testing.T) {
	s := New(1, 0, time.Minute)
	s.SetMinISR(2)
	s.Become(Partition{Replicas: []int32{1, 2, 3}, Adding: []int32{2, 3}, ISR: []int32{1}, Leader: 1}, 0, time.Time{})
	if s.UnderMinISR() || !s.Advance(10) {
		t.Errorf("the only replica commits nothing while others are added: %s", s)
	}
}
