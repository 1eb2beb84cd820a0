package outlier

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const heartbeat = 2 * time.Second

// model is a broker's only disk. The zero value is idle.
type model struct {
	ms, megabytes, commits int64 // the latency, and the load in a second
	starvation             float64
	saturated              bool
	epoch                  int64
}

var quick, slow = model{ms: 2}, model{ms: 1200}

type cluster struct {
	Detector
	now     time.Time
	known   slowdisk.List
	changes []Change
}

// run sends heartbeats for some time. Broker i has disks[i].
func (c *cluster) run(length time.Duration, disks ...model) {
	for range length / heartbeat {
		c.now = c.now.Add(heartbeat)
		for id, m := range disks {
			s := slowdisk.Sample{
				Span: heartbeat, Bytes: 2e6 * m.megabytes, Commits: max(1, 2*m.commits),
				Latency: time.Duration(m.ms) * time.Millisecond, Starvation: m.starvation,
			}
			if m.saturated {
				s.Saturated = heartbeat
			}

			report := slowdisk.Report{Known: c.known}
			if m.ms > 0 {
				report.Samples = []slowdisk.Sample{s}
			}
			c.changes = append(c.changes, c.Report(c.now, int32(id), m.epoch, report)...)
			c.known = c.List()
		}
	}
}

func (c *cluster) wantAside(t *testing.T, want ...int32) {
	t.Helper()
	var got []int32
	for _, d := range c.List().Aside() {
		got = append(got, d.Broker)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Fatalf("the disks %v are set aside, want %v; the changes are %+v", got, want, c.changes)
	}
}

func TestOnlyOutliersAreSetAside(t *testing.T) {
	busy, full := model{ms: 5, megabytes: 40}, model{ms: 20, megabytes: 40, saturated: true}
	for name, test := range map[string]struct {
		disks []model
		want  []int32
	}{
		"one of three":           {[]model{slow, quick, quick}, []int32{0}},
		"a short delay":          {[]model{{ms: 60}, quick, quick}, []int32{0}},
		"two of five":            {[]model{slow, slow, quick, quick, quick}, []int32{0, 1}},
		"at the same high load":  {[]model{{ms: 300, megabytes: 41}, busy, busy}, []int32{0}},
		"more of a light load":   {[]model{{ms: 300, megabytes: 1}, quick, quick}, []int32{0}},
		"too short to matter":    {[]model{{ms: 30}, quick, quick}, nil},
		"all":                    {[]model{slow, {ms: 300}, {ms: 400}}, nil},
		"two of three":           {[]model{slow, slow, quick}, nil},
		"three of five":          {[]model{slow, slow, slow, quick, quick}, nil},
		"one of two":             {[]model{slow, quick}, nil},
		"idle peers":             {[]model{slow, {}, {}}, nil},
		"more bytes":             {[]model{{ms: 300, megabytes: 50}, busy, busy}, nil},
		"more commits":           {[]model{{ms: 300, megabytes: 40, commits: 3000}, busy, busy}, nil},
		"saturated peers":        {[]model{{ms: 900, megabytes: 40}, full, full}, nil},
		"short of the processor": {[]model{{ms: 300, starvation: 7}, quick, quick}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := new(cluster)
			c.run(20*time.Second, test.disks...)
			c.wantAside(t, test.want...)

			c.run(5*time.Minute, test.disks...)
			if len(c.changes) != len(test.want) {
				t.Errorf("the changes are %+v", c.changes)
			}
		})
	}
}

func TestHiccupsChangeNothing(t *testing.T) {
	c := new(cluster)
	for range 20 {
		c.run(10*time.Second, slow, quick, quick)
		c.run(10*time.Second, quick, quick, quick)
	}
	if len(c.changes) > 0 {
		t.Errorf("the changes are %+v", c.changes)
	}
}

func TestLoadDoesNotExcuseADiskThatUsedToCarryIt(t *testing.T) {
	c := new(cluster)
	c.run(2*time.Minute, model{ms: 3, megabytes: 50}, quick, quick)
	c.run(20*time.Second, model{ms: 300, megabytes: 45}, quick, quick)
	c.wantAside(t, 0)
}

func TestEachReturnTakesLongerUntilTheDiskHasBeenWellForLong(t *testing.T) {
	c := new(cluster)
	relapse := func(wait time.Duration) {
		c.run(20*time.Second, slow, quick, quick)
		c.run(wait-heartbeat, quick, quick, quick)
		c.wantAside(t, 0)
		c.run(heartbeat, quick, quick, quick)
		c.wantAside(t)
	}

	for _, seconds := range []time.Duration{20, 40, 80, 160, 320, 600, 600} {
		relapse(seconds * time.Second)
	}
	c.run(memory+heartbeat, quick, quick, quick)
	relapse(firstWait)
}

func TestAQueueThatMovesToTheNextDiskEndsTheAttempt(t *testing.T) {
	c := new(cluster)
	queued, free := model{ms: 500, megabytes: 40}, model{ms: 10, megabytes: 40}
	c.run(20*time.Second, queued, free, free)
	c.run(16*time.Second, queued, queued, free)
	c.wantAside(t)

	c.run(10*time.Minute, free, queued, free)
	c.wantAside(t)
}

func TestANewControllerContinuesFromTheBrokersList(t *testing.T) {
	c := new(cluster)
	c.run(time.Minute, slow, quick, quick)
	c.Detector, c.changes = Detector{}, nil
	c.run(2*time.Minute, slow, quick, quick)
	c.wantAside(t, 0)
	if len(c.changes) > 0 {
		t.Errorf("the changes are %+v", c.changes)
	}

	c.known = slowdisk.List{{Broker: 1, Aside: true}} // of a broker that was cut off
	c.run(heartbeat, slow, quick, quick)
	c.wantAside(t, 0)
}

func TestARestartedNodeIsJudgedAnew(t *testing.T) {
	c := new(cluster)
	restarted := model{ms: 1200, epoch: 1}
	c.run(time.Minute, slow, quick, quick)
	c.run(10*time.Second, restarted, quick, quick)
	c.wantAside(t)
	c.run(10*time.Second, restarted, quick, quick)
	c.wantAside(t, 0)
}

func TestAMalformedListIsEmpty(t *testing.T) {
	if list := Read[slowdisk.List](wire.OneTag(tagged.SlowDisks, []byte(`[{"aside":true,"broker":"x"}]`))); list != nil {
		t.Errorf("the list is %+v", list)
	}
}
