package replica

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/testing/skew"
)

func TestAJumpOfTheClockDoesNotDecideWhetherABrokerIsCutOff(t *testing.T) {
	const timeout = 9 * time.Second
	s := New(Config{SessionTimeout: timeout, Registerer: prometheus.NewRegistry()})
	heard := time.Now()
	s.HeardController(heard)

	if s.CutOff(skew.Shift(heard.Add(time.Second), time.Hour)) {
		t.Error("after a jump forward, a broker is cut off that has heard the controller a second ago")
	}
	if !s.CutOff(skew.Shift(heard.Add(2*timeout), -time.Hour)) {
		t.Error("after a jump back, a broker is not cut off that has heard nobody for twice the timeout")
	}
}
