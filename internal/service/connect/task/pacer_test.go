package task

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestASlowStepLeavesAWholeIntervalForRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pacer{interval: time.Second}
		err := p.run(func() error {
			time.Sleep(time.Minute)
			return nil
		})
		if err != nil || p.isDue() {
			t.Errorf("it is due again at once, or has failed: %v", err)
		}

		time.Sleep(time.Second)
		if !p.isDue() {
			t.Error("it is not due after the interval")
		}
	})
}
