package kafka_test

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"testing"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/internal/testing/interrupt"
)

func TestASinkThatIsCanceledWhileItConnectsBlamesNoBroker(t *testing.T) {
	stopped := errors.New("stopped")
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)

	cluster := kafka.Cluster{Brokers: []string{"broker:9092"}}
	cluster.Dial = func(context.Context, string, string) (net.Conn, error) {
		cancel(stopped)
		return nil, net.ErrClosed
	}

	sink := kafka.To(cluster, "t", kafka.SinkOptions[string, string]{})
	if err := sink(ctx, flow.Of(kafka.Record[string, string]{})); !errors.Is(err, stopped) {
		t.Errorf("got %v", err)
	}
}

func TestARunReportsItsCancellationAtEveryRequest(t *testing.T) {
	runs := map[string]func(context.Context, kafka.Cluster) error{
		"sink": func(ctx context.Context, c kafka.Cluster) error {
			return flow.Of(record{}).To(ctx, kafka.To(c, "in", kafka.SinkOptions[int, string]{}))
		},
		"source": func(ctx context.Context, c kafka.Cluster) error {
			return kafka.From(c, "in", options{}).Take(1).To(ctx, kafka.To(c, "in", kafka.SinkOptions[int, string]{}))
		},
		"group": func(ctx context.Context, c kafka.Cluster) error {
			_, err := kafka.From(c, "in", options{Group: rand.Text()}).Take(1).Collect(ctx)
			return err
		},
	}

	inBubble(t, 1, func(f *fixture) {
		f.must(runs["sink"](f.Context(), f.cluster))

		for name, run := range runs {
			for ctx, dial := range interrupt.EachWrite(f.Context(), f.cluster.Dial) {
				err := run(ctx, kafka.Cluster{Brokers: f.cluster.Brokers, Dial: dial})
				if err != nil && !errors.Is(err, interrupt.ErrCause) {
					f.Errorf("%s: %v", name, err)
				}
			}
		}
	})
}
