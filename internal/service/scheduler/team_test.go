package scheduler

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/security/team"
)

// fillTeam creates the team pay with a delay topic, whose pending records reach its storage limit.
func (f *fixture) fillTeam() (pending int) {
	limits := kadm.AlterClientQuotaEntry{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("pay")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: team.KeyVersion, Value: 1}, {Key: team.KeyStorage, Value: 100}},
	}
	altered, err := f.cl.Admin.AlterClientQuotas(f.t.Context(), []kadm.AlterClientQuotaEntry{limits})
	f.check(err)
	f.check(altered[0].Err)

	f.CreateTopic(f.t, "pay.jobs", 1, 1)
	f.CreateTopic(f.t, "pay.later", 1, 1, delay.KeyTarget+"=pay.jobs")
	f.Until(f.t, "the team is full", func(ctx context.Context) bool {
		r := &kgo.Record{Topic: "pay.later", Headers: []kgo.RecordHeader{{Key: delay.HeaderDelay, Value: []byte("60000")}}}
		err := f.producer.ProduceSync(ctx, r).FirstErr()
		if err == nil {
			pending++
		}
		return errors.Is(err, kerr.PolicyViolation)
	})

	return pending
}

func TestAFullTeamGetsItsPendingRecords(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		pending := f.fillTeam()
		s := f.start(Options{})
		time.Sleep(2 * time.Minute)
		if problem := s.Health(t.Context()); problem != nil {
			t.Fatal(problem)
		}

		reader := f.Client(t, kgo.ConsumeTopics("pay.jobs"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if got := reader.PollFetches(t.Context()).NumRecords(); got != pending {
			t.Errorf("%d of %d records have arrived", got, pending)
		}
	})
}

func TestADelayTopicOutsideAFullTeamWaitsForRoom(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.fillTeam()
		f.CreateTopic(t, "outside", 1, 1, delay.KeyTarget+"=pay.jobs")
		f.send(&kgo.Record{Topic: "outside"})

		f.awaitProblem(f.start(Options{}), "POLICY_VIOLATION")
	})
}
