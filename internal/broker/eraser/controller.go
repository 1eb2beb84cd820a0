package eraser

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Controller sends commands about erasures.
type Controller struct {
	NodeID int32
	// Epoch returns the epoch of the broker's registration.
	Epoch func() int64
	// Ask asks the controller, and returns once this broker has applied the result.
	Ask func(ctx context.Context, q wire.Message) (wire.Message, error)
}

// controllerTimeout limits a request to the controller.
const controllerTimeout = 30 * time.Second

// Send asks the controller to carry out a command.
func (c Controller) Send(ctx context.Context, command erasing.Command) error {
	text, err := json.Marshal(command)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	_, err = c.Ask(ctx, &wire.AlterErasureRequest{BrokerId: c.NodeID, BrokerEpoch: c.Epoch(), Command: text})
	return err
}

// Report adds progress to some erasures.
func (c Controller) Report(ctx context.Context, all []*erasing.Erasure, progress erasing.Progress) error {
	var ids []erasing.ID
	for _, e := range all {
		if !e.Done() && !e.Has(progress) {
			ids = append(ids, e.ID)
		}
	}

	for some := range slices.Chunk(ids, erasing.MaxListed) {
		if err := c.Send(ctx, erasing.Command{IDs: some, Progress: &progress}); err != nil {
			return err
		}
	}
	return nil
}
