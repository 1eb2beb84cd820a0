package mirror

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/mirrors"
)

const flawless = "a failover now loses nothing, repeats nothing, and lacks nothing"

func (c *cluster) addUser(user string) {
	c.f.t.Helper()
	upsert := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}
	results, err := c.cl.Admin.AlterUserSCRAMs(c.f.ctx, nil, []kadm.UpsertSCRAM{upsert})
	c.f.check(err)
	c.f.check(results.Error())
}

func (f *fixture) awaitVerdict(part string) *mirrors.Verdict {
	f.t.Helper()
	return f.await("the verdict "+part, func(d *mirrors.Description) bool {
		return d.Failover != nil && strings.Contains(d.Failover.Summary, part)
	}).Failover
}

// gauge returns the sum of a metric's series.
func (s *instance) gauge(t *testing.T, metric string) (sum float64) {
	families, err := s.metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}

	for _, family := range families {
		for _, series := range family.Metric {
			if family.GetName() == metric {
				sum += series.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func TestTheVerdictOutlivesTheSourceAndTheInstance(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "clicks", 1, 1)
		f.old.addUser("both")
		f.new.addUser("both")
		s := f.billed()
		if v := f.awaitVerdict(flawless); v.AtRisk || s.gauge(t, "klamm_mirror_failover_at_risk") != 0 {
			t.Errorf("a healthy mirror: %+v", v)
		}

		f.new.CreateTopic(t, "taken", 1, 1)
		f.new.mustWrite("taken", 0, "a=1")
		f.old.CreateTopic(t, "taken", 1, 1)
		f.old.begin("other", "clicks", "open")
		f.old.commit("billing", "orders", 9)
		f.old.commit("late", "clicks", 0)
		f.old.addUser("alice")

		const rest = "of work (7 offsets) in group billing, lacks topic taken, lacks group late, and lacks login alice"
		if v := f.awaitVerdict(rest); !v.AtRisk || *v.Loses.Offsets != 0 {
			t.Errorf("%+v", v)
		}
		if s.gauge(t, "klamm_mirror_failover_missing") != 3 || s.gauge(t, "klamm_mirror_failover_at_risk") != 1 {
			t.Error("the metrics lack the verdict")
		}

		narrowed := f.describe()
		f.check(narrowed.Narrow([]string{"orders"}))
		if got := narrowed.Failover.Summary; !strings.HasSuffix(got, "in group billing, and lacks login alice") {
			t.Errorf("for one topic, %s", got)
		}

		f.old.Kill(11)
		s.kill()
		f.start()
		time.Sleep(2 * time.Minute)
		if v := f.awaitVerdict(rest); v.Loses.Seconds < 120 || v.Loses.Offsets != nil || v.Repeats.Seconds < 120 {
			t.Errorf("without the source: %+v", v)
		}

		if f.take(mirrors.Failover); f.describe().Failover != nil {
			t.Error("there is a verdict after the failover")
		}
	})
}

func TestAFailoverIsAtRiskOnceOffsetsAreOldOrALoginIsMissing(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billed()
		f.old.addUser("alice")
		f.awaitVerdict("lacks login alice")
		f.new.addUser("alice")
		f.awaitVerdict(flawless)

		end := f.old.begin("other", "orders", "open")
		f.old.commit("billing", "orders", 9)
		for _, atRisk := range []bool{false, true} {
			time.Sleep(3 * time.Minute)
			if d := f.describe(); d.Failover.AtRisk != atRisk || len(d.Problems()) > 0 {
				t.Errorf("%+v", d.Failover)
			}
		}

		end(false)
		if v := f.awaitVerdict(flawless); v.AtRisk {
			t.Errorf("%+v", v)
		}
	})
}

func TestAFailoverLacksATopicDuringItsFirstCopy(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "empty", 1, 1)
		f.old.CreateTopic(t, "orders", 1, 1)
		for range 40 {
			f.old.mustWrite("orders", 0, "k="+noise(100))
		}

		s := f.start()
		f.create(mirrors.KeyRate + "=200")
		d := f.await("some progress", func(d *mirrors.Description) bool { return len(d.Topics) > 0 && d.Offsets != nil })
		if !slices.Equal(d.Failover.MissingTopics, []string{"orders"}) {
			t.Errorf("%+v", d.Failover)
		}

		// Without a service, nobody knows what the source has got.
		f.awaitVerdict(flawless)
		s.kill()
		time.Sleep(35 * time.Second)
		if v := f.describe().Failover; v.Loses.Seconds < 35 || v.Loses.Offsets != nil {
			t.Errorf("%+v", v)
		}
		if d := f.describe(); d.Offsets != nil || d.Silence(time.Now()) < 35*time.Second {
			t.Errorf("%+v", d)
		}
	})
}

func TestAFailoverLacksTheTopicsThatTheMirrorExcludes(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		for _, topic := range []string{"audit", "orders", "__private"} {
			f.old.CreateTopic(t, topic, 1, 1)
		}

		f.start()
		f.create(mirrors.KeyTopicsInclude + "=orders")
		if v := f.awaitVerdict("and lacks the excluded topic audit"); v.AtRisk || v.ExcludedTopics.Count != 1 {
			t.Errorf("%+v", v)
		}
	})
}

func TestBothClustersNameWhatAReversedStandbyLacks(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.CreateTopic(t, "scratch-old", 1, 1)
		f.start()
		f.create(standby, mirrors.KeyTopicsExclude+"=__.*,scratch.*")
		f.caughtUp()
		f.awaitCut()
		f.take(mirrors.Failover)
		f.take(mirrors.Reverse)

		f.old.CreateTopic(t, "taken", 1, 1)
		f.old.mustWrite("taken", 0, "a=1")
		for _, topic := range []string{"fresh", "scratch-new", "taken"} {
			f.new.CreateTopic(t, topic, 1, 1)
		}

		sides := []*fixture{f, f.inOld()}
		for _, side := range sides {
			side.awaitVerdict("lacks topic taken, and lacks the excluded topic scratch-new")
		}

		f.check(f.store.Pause(f.ctx, name))
		f.new.addUser("alice")
		for _, side := range sides {
			if v := side.awaitVerdict("lacks topic taken, lacks login alice, and lacks the excluded topic"); !v.AtRisk {
				t.Errorf("%+v", v)
			}
		}
	})
}
