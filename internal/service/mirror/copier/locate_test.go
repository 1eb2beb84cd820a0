package copier

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
)

func TestAnOriginalThatIsShortOnlyForAMomentStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &partition{next: 64, appended: 64, outOfRange: true}
		stops := func(err error) bool { _, ok := errors.AsType[stopError](err); return ok }

		if err := p.checkEnd(61); err == nil || stops(err) {
			t.Errorf("at first: %v", err)
		}
		if err := p.checkEnd(64); err != nil || p.appended != -1 {
			t.Errorf("once it has grown: %v, and its last record is checked unless %d is its end", err, p.appended)
		}

		p.outOfRange = true
		_ = p.checkEnd(61)
		time.Sleep(2 * shortTime)
		if err := p.checkEnd(61); !stops(err) {
			t.Errorf("after a while: %v", err)
		}
	})
}

func TestOnlyALaterLeaderReplacesAStoredEpoch(t *testing.T) {
	stored := []mirrors.Epoch{{Epoch: 2, Offset: 164}, {Epoch: 6, Offset: 260}}
	replaced := withEpochs(stored, []mirrors.Epoch{{Epoch: 4, Offset: 260}})
	kept := withEpochs(stored, []mirrors.Epoch{{Epoch: 4, Offset: 200}})

	if !dropsNewerEpoch(stored, replaced, 4) || dropsNewerEpoch(stored, replaced, 7) || dropsNewerEpoch(stored, kept, 4) {
		t.Errorf("%v becomes %v or %v", stored, replaced, kept)
	}
}

func TestAStopThatWasDecidedOnOldRecordsIsNotStored(t *testing.T) {
	epochs := []mirrors.Epoch{{Epoch: 1, Offset: 36}, {Epoch: 2, Offset: 42}}
	stored := mirrors.Partition{Epochs: epochs}

	stopEdit("lost", epochs[:1])(&stored)
	if stored.Stop != "" {
		t.Fatal("the partition has stopped because of an epoch that it did not know")
	}

	stopEdit("lost", epochs)(&stored)
	if stored.Stop != "lost" {
		t.Fatal("a stop that knows all epochs was not stored")
	}
}
