package tier

import (
	"context"
	"testing"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestAnAdoptionIsAnsweredAlthoughItEndsTheEpoch(t *testing.T) {
	epoch, endEpoch := context.WithCancel(t.Context())
	e := &Engine{tasks: newTasks()}
	defer e.tasks.stop()

	e.cfg.Epoch = func() int64 { return 1 }
	e.cfg.Ask = func(ctx context.Context, _ wire.Message) (wire.Message, error) {
		endEpoch()
		return nil, ctx.Err()
	}

	if err := e.alter(epoch, &wire.AlterTierRequest{Action: controller.TierAdopt}, &metadata.Tier{}); err != nil {
		t.Errorf("the adoption failed: %v", err)
	}
	if err := e.alter(epoch, &wire.AlterTierRequest{Action: controller.TierCommit}, &metadata.Tier{}); err == nil {
		t.Error("a commit outlived its epoch")
	}
}
