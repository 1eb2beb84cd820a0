package reports_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/client/reports"
)

func TestAWatchNeverWaitsAndFindsTheSilentInstanceHoweverTheClocksDiffer(t *testing.T) {
	for _, ahead := range []time.Duration{0, time.Hour, -time.Hour} {
		t.Run(ahead.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1)
				c.Nodes[1].SetClock(ahead)
				freeze := c.run("a")

				var watch reports.Watch
				poll := func(times int) (last reports.Report) {
					for range times {
						time.Sleep(reports.HeartbeatInterval + time.Second)

						began := time.Now()
						all, err := watch.Read(t.Context(), c.cl)
						if took := time.Since(began); err != nil || len(all) != 1 || took > time.Second {
							t.Fatalf("got %+v, %v after %s", all, err, took)
						}
						last = all[0]
					}
					return last
				}

				if r := poll(2); r.Silent {
					t.Errorf("it is alive, but %s", r.Unknown)
				}

				freeze()
				if r := poll(4); r.Unknown != "it has stopped reporting" {
					t.Errorf("it is frozen, but the report is %+v", r)
				}
			})
		})
	}
}
