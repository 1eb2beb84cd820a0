package tiering

import (
	"testing"
	"time"
)

func FuzzMarksAndClaims(f *testing.F) {
	mark := Mark{Cluster: "c", Broker: 3, Process: "a-_b", Interval: time.Minute, Sequence: 7}
	claim := Claim{Source: "c/t", Partition: 2, Owner: "d/u", End: 400}
	const markKey, claimKey = "c/marks/3.a-_b.60000.00000000000000000007", "c/owners/t/2/d/u/400"

	if got, ok := ParseMark(markKey); !ok || got != mark {
		f.Errorf("the mark is %+v", got)
	}
	if got, ok := ParseClaim(claimKey); !ok || got != claim {
		f.Errorf("the claim is %+v", got)
	}

	for _, key := range []string{markKey, claimKey, markKey + "x", claimKey + ".tmp", ""} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		_, isMark := ParseMark(key)
		_, isClaim := ParseClaim(key)
		if _, swept := ParseName(key); isMark && isClaim || isClaim && swept {
			t.Errorf("%q is two kinds of object", key)
		}
	})
}

func TestAWatchEndsOnlyAfterSilence(t *testing.T) {
	var w Watch
	for _, step := range []struct {
		at       int64
		activity Activity
		wait     time.Duration
		running  bool
	}{
		{0, Activity{"a", 3000}, 3 * time.Second, false},
		{1, Activity{"a", 3000}, 2 * time.Second, false}, // its time is in the future
		{2, Activity{"b", 3000}, 3 * time.Second, true},
		{4, Activity{"b", 1000}, time.Second, true},
		{5, Activity{"b", 0}, 0, false},
		{6, Activity{"c", 3000}, 3 * time.Second, true},
	} {
		if wait := w.Observe(step.activity, time.Unix(step.at, 0)); wait != step.wait || w.Running != step.running {
			t.Errorf("at second %d, it waits for %s, and Running is %t", step.at, wait, w.Running)
		}
	}
}
