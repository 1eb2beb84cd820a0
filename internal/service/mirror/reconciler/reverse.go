package reconciler

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/handover"
)

func (e *executor) readFeatures(ctx context.Context, _ handover.Action) (err error) {
	e.attempt.Results.KeepsOffsets, err = mirrors.KeepsOffsets(ctx, e.cl)
	return err
}

func (e *executor) lockTopics(ctx context.Context, a handover.Action) error {
	e.forEachTopic(a.Topics, func(name string) error {
		_, successor := e.view.sides(name)
		return e.lock(ctx, e.cl, name, successor.id.String())
	})
	return nil
}

func (e *executor) newProducers(ctx context.Context, a handover.Action) (err error) {
	producers := map[string]int64{}
	for _, name := range a.Topics {
		if producers[name], err = newProducerID(ctx, e.cl); err != nil {
			return err
		}
	}

	e.attempt.Results.Producers = producers
	return nil
}

// newProducerID gets an id for the writes to a cluster that cannot keep offsets.
func newProducerID(ctx context.Context, cl *client.Client) (int64, error) {
	response, err := client.Checked(kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, cl))
	if err != nil {
		return 0, fmt.Errorf("cannot get a producer id: %w", err)
	}
	return response.ProducerID, nil
}
