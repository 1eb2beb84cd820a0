package task

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/spec"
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

// slowSink takes an hour to find that it cannot open a task.
type slowSink struct{ connect.Sink }

func (slowSink) OpenSink(context.Context, connect.SinkEnv) (connect.SinkTask, error) {
	<-time.After(time.Hour)
	return nil, io.EOF
}

func TestAStartThatTakesLongShowsAsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := new(outageLog)
		task := &Task{Spec: &spec.Connector{Worker: new(spec.Worker)}, Observer: log, Logger: slog.New(slog.DiscardHandler)}

		err := task.runSink(t.Context(), t.Context(), slowSink{})
		if got := fmt.Sprint(log.events); err != io.EOF || got != "[waiting]" {
			t.Errorf("got %s (%v)", got, err)
		}
	})
}
