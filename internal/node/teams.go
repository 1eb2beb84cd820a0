package node

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/security/team"
)

const (
	// idleTeamCheck is how often a broker looks whether idle teams' logs have shrunk or the controller has changed. It sends a
	// report only if so.
	idleTeamCheck = 2 * cadence.Idle
	// teamRefresh is how often it reports everything, even if nothing has changed.
	teamRefresh = time.Minute
	// teamReportTimeout is how long a report waits for the controller.
	teamReportTimeout = 2 * time.Second
	// fallbackWeight is how much the latest report counts in the share that a broker keeps without a controller. One interval
	// alone may have missed the requests of a slow client.
	fallbackWeight = 0.15
	// fallbackLifetime is how long that share outlasts a pause in the traffic, while there is a controller.
	fallbackLifetime = 10 * time.Second
)

// teams keeps this broker's meters of teams up to date. It reports their traffic and the sizes of their partitions to the
// controller, and applies the shares that the controller answers with. Without teams it only waits for one.
type teams struct {
	nodeID   int32
	log      *slog.Logger
	replicas *replica.Set
	meters   team.Meters
	wake     chan struct{} // has an element if there may be something to report

	mu      sync.Mutex // guards the rest; Produce and Fetch never take it
	image   *metadata.Image
	states  map[string]*teamState
	failing bool // the last report has failed
}

// teamState is what a broker knows about one team.
type teamState struct {
	team.Team
	meter *team.Meter

	led        []ledPartition         // nil after the metadata has changed
	sizes      map[ledPartition]int64 // when they were last measured
	unreported bool                   // the controller may not have them
	busy       bool                   // at the last report
	demands    [team.Directions]team.Demand
	usedAt     [team.Directions]time.Time // when there was last any demand
	fallback   [team.Directions]float64
}

// ledPartition is a partition that this broker leads in an epoch.
type ledPartition struct {
	topic        wire.UUID
	index, epoch int32
	copies       int64
}

func newTeams(nodeID int32, replicas *replica.Set, log *slog.Logger) *teams {
	return &teams{nodeID: nodeID, log: log, replicas: replicas, wake: make(chan struct{}, 1)}
}

// Observe implements feed.Observer. It must come after the replicas.
func (t *teams) Observe(delta *metadata.Delta, image *metadata.Image) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.image = image
	redefined := delta.Quotas || len(delta.ACLs) > 0 && len(t.states) > 0
	if redefined {
		t.define(time.Now())
	}

	// A purge or a change in the store can give a full team room, although no log here shrinks.
	for _, s := range t.states {
		s.unreported = s.unreported || s.Full > 0
	}

	if len(t.states) == 0 || !redefined && len(delta.Created)+len(delta.Deleted)+len(delta.Changed)+len(delta.Brokers) == 0 {
		return
	}
	for _, s := range t.states {
		s.led = nil
	}
	t.signal()
}

// define applies the teams and limits in the image. mu is held.
func (t *teams) define(now time.Time) {
	states, meters := map[string]*teamState{}, map[string]*team.Meter{}
	letterOwners := team.LetterOwners(t.image)
	for _, next := range team.All(t.image) {
		s := t.states[next.Name]
		if s == nil {
			s = &teamState{meter: team.NewMeter(now, t.signal)}
		}
		states[next.Name], meters[next.Name] = s, s.meter

		old := s.Team
		s.Team = next
		for d := range team.Directions {
			if old.Rate(d) != next.Rate(d) {
				s.fallback[d] = t.equalShare(s, d)
				s.meter.Buckets[d].SetShare(s.fallback[d], now)
			}
		}

		hasOtherTopics := s.meter.SetOwnsLetters(letterOwners[next.Name])
		if old != next || hasOtherTopics {
			s.unreported = true // the report makes the controller compare the sizes with the limit again
		}
		t.enforceStorage(s)
	}

	t.states = states
	t.meters.Set(meters)
	t.meters.SetGroups(t.image)
}

// signal makes run look for something to report.
func (t *teams) signal() { cadence.Wake(t.wake) }

// run reports to the controller until ctx ends.
func (t *teams) run(ctx context.Context, link api.Controller) error {
	var last, refreshed time.Time
	var toldEpoch int32 // of the controller that has the sizes
	var next <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.wake:
		case <-next:
		}
		// The controller takes each report to hold for a whole interval.
		if pause := team.ReportInterval - time.Since(last); pause > 0 && !backoff.Sleep(ctx, pause) {
			return nil
		}

		now := time.Now()
		if _, epoch, _ := link.Leader(); epoch != toldEpoch || now.Sub(refreshed) >= teamRefresh {
			toldEpoch, refreshed = epoch, now
			t.forgetReports()
		}

		if q := t.collect(now); len(q.Teams) > 0 {
			last = now
			t.send(ctx, link, q)
		}

		next = nil
		if at, ok := t.nextLook(now); ok {
			next = time.After(time.Until(at))
		}
	}
}

// forgetReports makes the next report complete.
func (t *teams) forgetReports() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.states {
		s.unreported = true
	}
}

// measure returns the sizes of the teams' partitions that this broker leads, by team. It may read from the disk, so it does not
// hold mu meanwhile.
func (t *teams) measure() map[string]map[ledPartition]int64 {
	led := map[string][]ledPartition{}
	t.mu.Lock()
	for name, s := range t.states {
		if s.led == nil {
			t.findLed(s)
		}
		led[name] = s.led
	}
	t.mu.Unlock()

	all := make(map[string]map[ledPartition]int64, len(led))
	for name, list := range led {
		sizes := make(map[ledPartition]int64, len(list))
		for _, l := range list {
			// If the replica has failed or is leaving, the next leader reports it.
			if p, err := t.replicas.PartitionByID(l.topic, l.index); err == nil {
				sizes[l] = p.Log().Retained()
			}
		}
		all[name] = sizes
	}
	return all
}

// findLed lists the partitions of a team that this broker leads. mu is held.
func (t *teams) findLed(s *teamState) {
	s.led = []ledPartition{}
	for topic := range s.Topics(t.image) {
		for n, p := range topic.Partitions {
			if p.Leader == t.nodeID {
				led := ledPartition{topic: topic.ID, index: int32(n), epoch: p.LeaderEpoch, copies: team.Copies(p)}
				s.led = append(s.led, led)
			}
		}
	}
}

// collect returns a report on the teams that are busy, or whose storage may have changed.
func (t *teams) collect(now time.Time) *wire.ReportTeamsRequest {
	measured := t.measure()

	t.mu.Lock()
	defer t.mu.Unlock()
	q := &wire.ReportTeamsRequest{BrokerId: t.nodeID}
	for name, s := range t.states {
		report := wire.ReportTeamsRequestTeam{Name: name}
		for l, size := range measured[name] {
			if old, known := s.sizes[l]; !known || old != size || s.unreported {
				entry := wire.ReportTeamsRequestSize{TopicId: l.topic, PartitionIndex: l.index, Bytes: size}
				report.Sizes = append(report.Sizes, entry)
			}
		}
		// A full team may have room after its topics were deleted or purged, and then no size is left to report.
		changed := len(report.Sizes) > 0 || s.Full > 0 && (s.unreported || len(measured[name]) != len(s.sizes))
		s.sizes, s.unreported = measured[name], false

		wasBusy := s.busy
		s.busy = s.meter.Busy()
		for d := range team.Directions {
			demand := s.meter.Buckets[d].Measure(now)
			s.demands[d] = demand
			if demand != (team.Demand{}) {
				s.busy, s.usedAt[d] = true, now
			} else if !t.failing && now.Sub(s.usedAt[d]) > fallbackLifetime {
				s.fallback[d] = t.equalShare(s, d)
			}
			report.Demands = append(report.Demands, wire.ReportTeamsRequestDemand{Rate: demand.Rate, Throttled: demand.Throttled})
		}

		if s.busy || wasBusy || changed {
			q.Teams = append(q.Teams, report)
		} else {
			t.rest(s, now)
		}
	}
	return q
}

// send sends a report and applies the response. If there is none, the teams get their fallback shares.
func (t *teams) send(ctx context.Context, link api.Controller, q *wire.ReportTeamsRequest) {
	limited, cancel := context.WithTimeout(ctx, teamReportTimeout)
	defer cancel()
	response, _, err := link.Ask(limited, controller.Asker{Broker: t.nodeID}, q)
	if ctx.Err() != nil {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && !t.failing {
		t.log.Warn("the controller does not take reports on teams; this broker keeps its last shares of their rates, and their "+
			"storage is not compared with the limits", "event", "team_report_failed", "error", err)
	}
	t.failing = err != nil

	now := time.Now()
	if err != nil {
		for _, report := range q.Teams {
			if s := t.states[report.Name]; s != nil {
				s.unreported = true
				t.share(s, s.fallback, now)
			}
		}
		return
	}

	for _, result := range response.(*wire.ReportTeamsResponse).Teams {
		if s := t.states[result.Name]; s != nil {
			t.apply(s, result, now)
		}
	}
}

// apply applies the shares that the controller grants a team. mu is held.
func (t *teams) apply(s *teamState, result wire.ReportTeamsResponseTeam, now time.Time) {
	var shares [team.Directions]float64
	for d := range team.Directions {
		grant := result.Grants[d]
		if (grant.Share == 0) != (s.Rate(d) == 0) { // the limit was set or removed meanwhile
			shares[d] = s.fallback[d]
			continue
		}

		shares[d] = grant.Share
		if s.demands[d] != (team.Demand{}) {
			s.fallback[d] += fallbackWeight * (grant.Fallback - s.fallback[d])
		}
	}
	t.share(s, shares, now)
}

// share sets the shares of a team, unless it has become idle. mu is held.
func (t *teams) share(s *teamState, shares [team.Directions]float64, now time.Time) {
	if !s.busy {
		t.rest(s, now)
		return
	}
	for d := range team.Directions {
		s.meter.Buckets[d].SetShare(shares[d], now)
	}
	s.meter.SetResting(false)
}

// rest gives an idle team its fallback shares, as the controller now hands the others to other brokers. mu is held.
func (t *teams) rest(s *teamState, now time.Time) {
	s.meter.SetResting(true)
	for d := range team.Directions {
		s.meter.Buckets[d].SetShare(s.fallback[d], now)
	}
}

// equalShare returns the share of a broker that has had no traffic of late. mu is held.
func (t *teams) equalShare(s *teamState, d team.Direction) float64 {
	return s.Rate(d) / float64(max(1, t.image.NumActive()))
}

// enforceStorage refuses records for a team's topics while they are too large. mu is held.
func (t *teams) enforceStorage(s *teamState) {
	was, err := s.meter.Refusing(), s.CheckStorage(s.Full)
	s.meter.Refuse(err)

	switch {
	case err != nil && !was:
		t.log.Warn("a team has reached its storage limit, so its topics take no more records", "event", "team_storage_full",
			"team", s.Name, "bytes", s.Full, "limit", s.Storage)
	case err == nil && was:
		t.log.Info("a team has storage again", "event", "team_storage_free", "team", s.Name, "limit", s.Storage)
	}
}

// nextLook returns when to look for something to report again; ok is false if there are no teams.
func (t *teams) nextLook(last time.Time) (at time.Time, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.states {
		if s.busy {
			return last.Add(team.ReportInterval), true
		}
	}
	return cadence.Next(time.Now(), idleTeamCheck), len(t.states) > 0
}

// teamListeners returns the listeners on which a team can log in with a password. Those for clients come before the one between
// brokers, and those with TLS before those without.
func teamListeners(cfg *nodeconfig.Config) (list []team.Listener) {
	for _, l := range cfg.Listeners {
		for _, m := range []scram.Mechanism{scram.SHA512, scram.SHA256} {
			if !l.Controller && slices.Contains(cfg.Logins[l.Name].Mechanisms, m.String()) {
				list = append(list, team.Listener{Name: l.Name, TLS: l.TLS(), Mechanism: m.String()})
				break
			}
		}
	}

	rank := func(l team.Listener) int {
		switch {
		case l.Name == cfg.InterBroker:
			return 2
		case !l.TLS:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b team.Listener) int { return rank(a) - rank(b) })
	return list
}
