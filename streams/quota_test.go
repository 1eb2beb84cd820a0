package streams_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/streams"
)

const quotaRecordBytes = 1000

func (b *bubble) setQuota(bytesPerSecond int) {
	_, err := b.admin.AlterClientQuotas(b.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: float64(bytesPerSecond)}},
	}})
	b.must(err)
}

// committedInput returns how many records the application has committed.
func (b *bubble) committedInput() (records int) {
	offsets, err := b.admin.FetchOffsets(b.Context(), "app")
	b.must(err)
	offsets.Each(func(o kadm.OffsetResponse) { records += int(o.At) })
	return records
}

func TestAnApplicationGoesOnAtTheRateOfItsQuota(t *testing.T) {
	enlarge := func(v string) string { return v + strings.Repeat(" ", quotaRecordBytes) }
	copying := func(in streams.Stream[string, string]) { streams.MapValues(in, enlarge).To("out") }
	storing := func(in streams.Stream[string, string]) { streams.MapValues(in, enlarge).ToTable(streams.As("table")) }

	for name, c := range map[string]struct {
		build       func(streams.Stream[string, string])
		rate        int
		threads     int
		atLeastOnce bool
		// share is the least part of the quota that ends in commits. Without restarts, nothing is written twice.
		share      float64
		mayRestart bool
	}{
		"results":                {build: copying, rate: 50_000, share: 0.9},
		"results at least once":  {build: copying, rate: 50_000, share: 0.9, atLeastOnce: true},
		"results of two threads": {build: copying, rate: 50_000, share: 0.8, threads: 2},
		"a tiny quota":           {build: copying, rate: 1000, share: 0.4, mayRestart: true},
		"state":                  {build: storing, rate: 20_000, share: 0.7, mayRestart: true},
		"state at least once":    {build: storing, rate: 20_000, share: 0.7, atLeastOnce: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				for p := range int32(2) {
					b.writeEvents("in", p, 0, 10_000, func(s int) string { return fmt.Sprint(s) })
				}
				b.setQuota(c.rate)

				builder := streams.NewBuilder()
				c.build(streams.From[string, string](builder, "in"))
				b.config.Threads = c.threads
				b.config.AtLeastOnce = c.atLeastOnce
				b.config.MemoryBytes = 64 << 20
				b.start(builder)

				const seconds = 300
				time.Sleep(seconds * time.Second)
				got, want := b.committedInput(), int(c.share*float64(c.rate*seconds/quotaRecordBytes))
				restarts := strings.Count(b.log.String(), "streams_session_restarted")
				if got < want || restarts > 0 && !c.mayRestart {
					b.Errorf("it has committed %d of at least %d records, and restarted %d times:\n%s", got, want, restarts, b.log)
				}

				b.awaitWarning("streams_throttled", "quota")
				if strings.Contains(b.log.String(), "streams_slow_function") {
					b.Error("it blames a function")
				}
			})
		})
	}
}

func TestAnApplicationThatCannotCommitSaysSo(t *testing.T) {
	inBubble(t, func(b *bubble) {
		builder := streams.NewBuilder()
		streams.From[string, string](builder, "in").To("away")
		b.cluster.CreateTopic(b, "away", 1, 1)
		b.must(b.runToEnd(builder)) // so that node 1 has the coordinators

		b.moveInput(2)
		b.move("away", 1, 2)
		b.move("in", 2, 1)

		b.cluster.Stop(2)
		b.start(builder)
		b.write("in", 0, "x")

		hasStall := func() bool {
			tasks := b.app.Tasks()
			return len(tasks) > 0 && strings.Contains(tasks[0].Stall, "the last commit failed")
		}
		b.cluster.Until(b, "the status has the failure", func(context.Context) bool { return hasStall() })
		time.Sleep(time.Minute)
		b.awaitWarning("streams_commits_failed", "topic away")

		b.cluster.Start(2)
		b.cluster.Until(b, "it has committed", func(context.Context) bool { return b.committedInput() == 1 && !hasStall() })
	})
}
