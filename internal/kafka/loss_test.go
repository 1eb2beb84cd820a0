package kafka_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func newJob(name string) *loss.Job {
	return loss.NewJob(loss.Options{Name: loss.Name{Kind: loss.Flow, Name: name}, Logger: slog.New(slog.DiscardHandler)})
}

func TestAnAcceptanceAppliesToOneLossOfOneJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "in", 1, 3)
		cl, job := c.Client(t), newJob("a")
		bad := func(offset int64) loss.Loss { return loss.BadRecord("in", 0, offset, errors.New("broken")) }

		testclient.AcceptLoss(t, cl, job.Check(t.Context(), cl, bad(5)).Error())
		synctest.Wait() // a job may ask any broker, so each must know the ledger's topic
		c.Stop(3)

		if err := newJob("a").Check(t.Context(), cl, bad(5)); err != nil {
			t.Errorf("another instance of the job stops: %v", err)
		}
		if job.Check(t.Context(), cl, bad(6)) == nil || newJob("b").Check(t.Context(), cl, bad(5)) == nil {
			t.Error("the acceptance applies to another record or job")
		}

		c.Start(3)
		if _, err := kadm.NewClient(cl).DeleteTopic(t.Context(), "in"); err != nil {
			t.Fatal(err)
		}
		c.CreateTopic(t, "in", 1, 3)
		synctest.Wait() // until no broker has the earlier topic

		if job.Check(t.Context(), cl, bad(5)) == nil {
			t.Error("the acceptance applies to a later topic")
		}
	})
}

func TestAJobStopsWhateverItsLedgerHolds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		cl, job := c.Client(t), newJob("a")
		gap := loss.Loss{Position: "line 1", Cause: "a gap"}

		if job.Check(t.Context(), cl, gap) == nil {
			t.Fatal("it has not stopped")
		}
		id := testclient.Stops(t, cl)[0].ID

		for _, value := range []string{"", "{", "null", `{"version":2}`, `{"version":"1"}`} {
			r := &kgo.Record{Topic: loss.TopicName, Key: []byte("accepted/" + id), Value: []byte(value)}
			if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
			if job.Check(t.Context(), cl, gap) == nil {
				t.Errorf("%q counts as an acceptance", value)
			}
		}

		if _, err := kadm.NewClient(cl).DeleteTopic(t.Context(), loss.TopicName); err != nil {
			t.Fatal(err)
		}
		if job.Check(t.Context(), cl, gap) == nil || len(testclient.Stops(t, cl)) != 1 {
			t.Error("it has not stored its stop again")
		}

		c.Stop(1)
		if err := job.Check(t.Context(), cl, gap); err == nil || !strings.Contains(err.Error(), "line 1: a gap; the next attempt") {
			t.Errorf("without a broker, it gives %v", err)
		}
	})
}
