package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// undecided describes a mirror without KeyStandby.
func (f *fixture) undecided() *mirrors.Definition {
	d, err := mirrors.Parse(name, f.old.properties())
	f.check(err)
	return d
}

// storeUndecided leaves a mirror as release 0.7 has stored it without --standby.
func (f *fixture) storeUndecided() {
	_, err := f.store.Alter(f.ctx, f.undecided())
	f.check(err)
}

func TestAMirrorOfKlammIsAStandbyByDefault(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.start()

		plan, err := f.store.Create(f.ctx, f.undecided())
		if err != nil || !plan.Standby || !f.describe().Standby {
			t.Fatalf("%+v: %v", plan, err)
		}

		if f.storeUndecided(); f.describe().Config[mirrors.KeyStandby] != "true" {
			t.Error("a change has made it a plain mirror")
		}
	})
}

func TestAMirrorOfKafkaStaysPlainAndWarnsOfNothing(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.likeKafka()
		f.old.CreateTopic(t, "orders", 1, 1)
		f.start()

		_, err := f.store.Create(f.ctx, f.undecided())
		f.check(err)
		time.Sleep(time.Minute)
		if d := f.caughtUp(); d.Standby || d.Failover.AtRisk {
			t.Errorf("%+v", d)
		}
	})
}

func TestAStoredMirrorBecomesAStandbyOnceItCan(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.Levels.Set(mirroring.Feature, 1)
		f.old.CreateTopic(t, "orders", 1, 1)
		f.start()

		_, err := f.store.Create(f.ctx, f.undecided())
		if err == nil || !strings.Contains(err.Error(), "feature level") {
			t.Fatalf("a new mirror is not refused: %v", err)
		}

		f.create()
		f.storeUndecided()
		f.await("a warning", func(d *mirrors.Description) bool {
			return d.Failover != nil && d.Failover.AtRisk && strings.Contains(d.Failover.Summary, "may be split")
		})
		f.old.mustWrite("orders", 0, "a")
		f.caughtUp()

		f.old.Levels.Set(mirroring.Feature, mirroring.StandbyLevel)
		f.awaitCut()
		f.await("no warning", func(d *mirrors.Description) bool { return d.Standby && !d.Failover.AtRisk })
	})
}

func TestAMirrorThatHasFailedOverDoesNotLockItsSourceLater(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.start()
		f.create()
		f.caughtUp()
		f.take(mirrors.Failover)

		f.storeUndecided()
		time.Sleep(time.Minute)
		if f.old.mustWrite("orders", 0, "a"); f.describe().Standby {
			t.Error("it has become a standby")
		}
	})
}
