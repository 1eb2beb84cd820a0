package task

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// outageLog notes the beginnings and ends of outages.
type outageLog struct {
	Observer
	events []string
}

func (l *outageLog) Waiting(error) { l.events = append(l.events, "waiting") }
func (l *outageLog) Resumed()      { l.events = append(l.events, "resumed") }

func TestACallThatTakesLongShowsAsAnOutageUntilItReturns(t *testing.T) {
	for took, want := range map[time.Duration]string{59 * time.Second: "[]", time.Hour: "[waiting resumed]"} {
		synctest.Test(t, func(t *testing.T) {
			log := new(outageLog)
			err := (&Task{Observer: log}).watch(func() error {
				<-time.After(took)
				return nil
			})()

			if got := fmt.Sprint(log.events); err != nil || got != want {
				t.Errorf("after %v: got %s (%v), want %s", took, got, err, want)
			}
		})
	}
}
