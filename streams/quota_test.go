package streams_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/testcluster"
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
		// share is the least part of the quota that ends in commits.
		share float64
		// restarts is how many transactions may time out before the threads have adapted.
		restarts int
	}{
		"results":                {build: copying, rate: 50_000, share: 0.9},
		"results at least once":  {build: copying, rate: 50_000, share: 0.9, atLeastOnce: true},
		"results of two threads": {build: copying, rate: 50_000, share: 0.8, threads: 2, restarts: 2},
		"a tiny quota":           {build: copying, rate: 1000, share: 0.4, restarts: 1},
		"state":                  {build: storing, rate: 20_000, share: 0.7, restarts: 1},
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
				if got < want || restarts > c.restarts {
					b.Errorf("it has committed %d of at least %d records, and restarted %d times:\n%s", got, want, restarts,
						b.log)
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
	for api, cause := range map[string]string{"Produce": "NOT_ENOUGH_REPLICAS", "EndTxn": "INVALID_TXN_STATE"} {
		t.Run(api, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &bubble{T: t, log: &testcluster.Log{}}
				topics := []klamm.Topic{{Name: "in"}, {Name: "out"}}
				broker, err := klamm.Start(t.Context(), klamm.Options{DialerOnly: true, Topics: topics})
				b.must(err)
				t.Cleanup(func() { _ = broker.Close() })

				cl, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.Dialer(broker.Dialer()))
				b.must(err)
				defer cl.Close()
				b.must(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "in", Value: []byte("x")}).FirstErr())

				heal, err := broker.Inject(klamm.Fault{API: api, Error: cause})
				b.must(err)
				b.admin = kadm.NewClient(cl)
				b.config = streams.Config{ApplicationID: "app", Brokers: []string{broker.Addr()}, Dial: broker.Dialer()}
				b.config.Logger = slog.New(b.log)
				b.startCopying()

				stalls := func(task streams.TaskStatus) bool { return strings.Contains(task.Stall, cause) }
				warns := func(w streams.Warning) bool {
					return w.Event == "streams_commits_failed" && strings.Contains(w.Message, cause)
				}
				testcluster.Until(t, "the status has the cause", func(context.Context) bool {
					return slices.ContainsFunc(b.app.Tasks(), stalls)
				})
				testcluster.Until(t, "it warns", func(context.Context) bool {
					return slices.ContainsFunc(b.app.Warnings(), warns)
				})

				heal()
				testcluster.Until(t, "it has committed", func(context.Context) bool {
					tasks := b.app.Tasks()
					return b.committedInput() == 1 && len(tasks) == 1 && tasks[0].Stall == ""
				})
			})
		})
	}
}
