package engine

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
)

func TestACutIsAsOldAsTheFirstChangeThatItLacks(t *testing.T) {
	now := time.UnixMilli(1e12)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }

	for name, c := range map[string]struct {
		cut, source int64
		lag         int64
		delay       *time.Duration
		want        time.Duration
	}{
		"building":                  {0, 0, 9, nil, 0},
		"idle":                      {ago(4 * time.Minute), 0, 0, nil, 0},
		"a record after a rest":     {ago(4 * time.Minute), 0, 1, new(time.Second), time.Second},
		"a backlog":                 {ago(time.Minute), 0, 9, new(2 * time.Minute), time.Minute},
		"paused":                    {ago(time.Hour), 0, 9, nil, time.Hour},
		"a server after an outage":  {ago(time.Hour), 0, 9, new(time.Second), 55 * time.Minute},
		"a connector that's behind": {ago(0), ago(time.Hour), 0, nil, time.Hour},
		"a database's clock ahead":  {ago(time.Second), ago(0), 0, nil, 0},
	} {
		report := ViewReport{Status: materialize.Status{Time: c.cut, SourceTime: c.source}, Lag: c.lag}
		if got := report.Age(now, c.delay); got != c.want {
			t.Errorf("%s: the age is %s, want %s", name, got, c.want)
		}
	}
}

func TestACutThatTookLongIsOnlyOldIfItLacksAChange(t *testing.T) {
	const took = 2 * time.Minute

	for name, c := range map[string]struct {
		serverKnowsTheCut bool
		lag               int64
		failure           error
		want              time.Duration
	}{
		"no change since":      {want: 0},
		"a change since":       {lag: 1, want: took},
		"no answer":            {failure: errors.New("no broker"), want: took},
		"the server has asked": {serverKnowsTheCut: true, want: took},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := &catalog.Query{Plan: &plan.Plan{}}
			latest := materialize.Status{Ready: true, Time: time.Now().Add(-took).UnixMilli()}

			before := ViewReport{Status: latest, Lag: 9}
			if !c.serverKnowsTheCut {
				before.Time -= time.Minute.Milliseconds()
			}
			var known QueryState
			before.AddTo(&known, q)

			ask := func() (ViewReport, error) { return ViewReport{Status: latest, Lag: c.lag}, c.failure }
			if got := ageOfCut(q, latest, known, ask); got != c.want {
				t.Errorf("%s: the age is %s, want %s", name, got, c.want)
			}
		})
	}
}
