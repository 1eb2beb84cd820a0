package starvation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var start = time.Unix(1000, 0)

func TestTheFactorGrowsWithLatenessUpToALimit(t *testing.T) {
	for late, want := range map[time.Duration]float64{
		-time.Second:           1,
		50 * time.Millisecond:  1,
		100 * time.Millisecond: 2,
		250 * time.Millisecond: 5,
		time.Hour:              8,
	} {
		var m Meter
		m.Woke(start.Add(-late), start)
		if got := m.Factor(start); got != want {
			t.Errorf("a timer that is %s late gives the factor %v, want %v", late, got, want)
		}
	}
}

func TestTheFactorFallsByOneEachSecond(t *testing.T) {
	var m Meter
	m.Woke(start.Add(-time.Hour), start)

	for i, want := range []float64{8, 7, 6, 5, 4, 3, 2, 1, 1} {
		now := start.Add(time.Duration(i) * time.Second)
		m.Woke(now, now)
		if got := m.Factor(now); got != want {
			t.Errorf("after %d s the factor is %v, want %v", i, got, want)
		}
	}
}

func TestANilMeterChangesNoTimeout(t *testing.T) {
	var m *Meter
	m.Woke(start.Add(-time.Hour), start)
	m.Adopt(wire.OneTag(tagged.Starved, []byte{0, 0, 9, 0}), start)

	if m.Stretch(time.Second, start) != time.Second || m.Discount(time.Second, start) != time.Second || m.Tags(start) != nil {
		t.Error("a nil meter is starved")
	}
}

func TestAVoterAdoptsItsLeadersFactor(t *testing.T) {
	var leader Meter
	leader.Woke(start.Add(-200*time.Millisecond), start)

	for name, c := range map[string]struct {
		tags *wire.Tags
		want float64
	}{
		"starved":       {leader.Tags(start), 4},
		"recovered":     {leader.Tags(start.Add(time.Minute)), 1},
		"release 0.5":   {nil, 1},
		"too short":     {wire.OneTag(tagged.Starved, []byte{255}), 1},
		"far too large": {wire.OneTag(tagged.Starved, []byte{255, 255, 255, 255}), 8},
	} {
		var voter Meter
		voter.Adopt(c.tags, start)
		if got := voter.Factor(start); got != c.want || voter.Starved(start.Add(7*time.Second)) {
			t.Errorf("%s: the factor is %v, want %v and an end within 7 s", name, got, c.want)
		}
	}
}

func TestATimerReportsHowLateItIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		timer := m.NewTimer(time.Second)
		<-timer.C
		if m.Starved(timer.Fired()) {
			t.Error("a timer that was on time shows starvation")
		}

		timer.Reset(time.Second)
		time.Sleep(1150 * time.Millisecond)
		<-timer.C
		if got := m.Factor(timer.Fired()); got != 3 {
			t.Errorf("the factor is %v, want 3", got)
		}
	})
}
