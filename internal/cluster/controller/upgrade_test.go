package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The levels of a cluster that an earlier release has created, in the order of releases.OldestLevels.
var (
	levelsOf04 = []int16{0, 0, 0, 0, 0, 0}
	levelsOf05 = []int16{0, 1, 0, 1, 1, 1}
	levelsOf06 = []int16{1, 1, 1, 1, 2, 1}
	levelsOf07 = []int16{2, 1, 2, 2, 2, 1}
)

func (c *cluster) setLevels(levels []int16) {
	recs := []metadata.Record{&wire.FeatureLevelRecord{Name: releases.Feature}}
	for i, l := range releases.OldestLevels {
		recs = append(recs, &wire.FeatureLevelRecord{Name: l.Feature, FeatureLevel: levels[i]})
	}
	c.apply(recs)
}

// supportedBy returns the features of a release with these highest levels.
func supportedBy(levels []int16) []wire.BrokerRegistrationRequestFeature {
	all := slices.DeleteFunc(supported(), func(f wire.BrokerRegistrationRequestFeature) bool {
		return strings.HasPrefix(f.Name, "klamm.")
	})
	for i, l := range releases.OldestLevels {
		all = append(all, wire.BrokerRegistrationRequestFeature{Name: l.Feature, MaxSupportedVersion: levels[i]})
	}
	return all
}

func TestRaisingOldLevelsStartsNothing(t *testing.T) {
	for _, want := range []struct {
		levels          []int16
		balancer, scope string
	}{
		{levelsOf04, "false", points.ScopeNone},
		{levelsOf05, "", points.ScopeNone},
		{levelsOf06, "", ""},
		{levelsOf07, "", ""},
	} {
		c := threeBrokers(t)
		c.setLevels(want.levels)
		c.apply(Activate(c.img, c.env))

		if missing := c.img.MissingLevels(); len(missing) > 0 || c.img.Feature(releases.Feature) != 0 {
			t.Errorf("%v: %v are missing, or the way back has ended", want, missing)
		}
		got := c.img.Config(metadata.BrokerResource, "")
		if got[balancing.KeyEnable] != want.balancer || got[points.KeyScope] != want.scope {
			t.Errorf("%v: the settings are %v", want, got)
		}
		if again := Activate(c.img, c.env); len(again) > 0 {
			t.Errorf("%v: the next controller writes %v", want, again)
		}
	}
}

func TestANodeBeforeTheOldestReleaseIsRefused(t *testing.T) {
	c := newCluster(t, 1)
	c.setLevels(levelsOf07)

	for _, levels := range [][]int16{levelsOf04, levelsOf05, levelsOf06, levelsOf07} {
		want := code.UnsupportedVersion
		if slices.Equal(levels, levelsOf07) {
			want = code.None
		}

		broker := &wire.BrokerRegistrationRequest{BrokerId: 1, ClusterId: "cluster", Features: supportedBy(levels)}
		if got := code.Error(c.ask(broker).(*wire.BrokerRegistrationResponse).ErrorCode); got != want {
			t.Errorf("a broker with the levels %v gets %v", levels, got)
		}

		controller := &wire.ControllerRegistrationRequest{ControllerId: 1}
		for _, f := range broker.Features {
			controller.Features = append(controller.Features, wire.ControllerRegistrationRequestFeature(f))
		}
		a := c.ask(controller).(*wire.ControllerRegistrationResponse)
		if code.Error(a.ErrorCode) != want || want != code.None && !strings.Contains(*a.ErrorMessage, releases.Remedy) {
			t.Errorf("a controller with the levels %v gets %+v", levels, a)
		}
	}
}

// addOldBroker applies the registration of a broker that an earlier controller has accepted.
func (c *cluster) addOldBroker(id int32) {
	r := wire.NewRegisterBrokerRecord()
	r.BrokerId, r.Fenced, r.LogDirs = id, false, directoriesOf(id, []int32{200})
	for _, f := range supportedBy(levelsOf06) {
		r.Features = append(r.Features, wire.RegisterBrokerRecordBrokerFeature(f))
	}
	c.apply([]metadata.Record{r})
}

func TestANodeDoesNotJoinOlderNodesThatRun(t *testing.T) {
	c := threeBrokers(t)
	c.setLevels(levelsOf06)
	c.apply([]metadata.Record{&wire.RegisterControllerRecord{ControllerId: 9}})
	expect := func(active int32, culprit string) {
		t.Helper()
		err := CheckPeers(c.img, active)
		if (err == nil) != (culprit == "") || err != nil && !strings.Contains(err.Error(), culprit) {
			t.Errorf("got %v, want an error about %q", err, culprit)
		}
	}

	expect(1, "")
	expect(9, "Controller 9")
	c.addOldBroker(4)
	expect(1, "Broker 4")

	// After a stop of all nodes, the old registrations are only left over.
	c.apply(Activate(c.img, c.env))
	expect(9, "")
}

func TestAnOlderBrokerThatStillRunsHasToRegisterAgain(t *testing.T) {
	c := threeBrokers(t)
	c.addOldBroker(4)
	if got := code.Error(c.heartbeat(4, false, false).ErrorCode); got != code.StaleBrokerEpoch {
		t.Errorf("its heartbeat gets %v", got)
	}
}

// After a stop of all nodes, the brokers that have yet to return still have the registrations of their old release. They
// count like any others that have not been heard, so the partition does not depend on the last of them.
func TestOldRegistrationsDoNotHoldUpAnElection(t *testing.T) {
	s := newScenario(t, []int32{3, 1, 2}, "min.insync.replicas=1")
	for id := range int32(3) {
		s.addOldBroker(id + 1)
	}
	s.newController(true)

	s.restart(false, 1, 2)
	s.report(1, wire.ReplicaUnverified, 10)
	s.wantLeader(metadata.NoLeader)

	s.report(2, wire.ReplicaUnverified, 20)
	s.wantLeader(2)
	s.wantLossy(false)
}

func TestNoneOfKlammsLevelsIsLowered(t *testing.T) {
	c := threeBrokers(t)
	for name := range c.img.Features() {
		_, err := updateFeature(c.img, c.env, name, 0, unsafeDowngrade)
		if strings.HasPrefix(name, "klamm.") && err == nil {
			t.Errorf("%s was lowered", name)
		}
	}
}
