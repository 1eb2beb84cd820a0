package kafka_test

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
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
