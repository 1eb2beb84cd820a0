package node

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// storeCheckTimeout limits a check of the store, which is four small requests.
const storeCheckTimeout = 15 * time.Second

// openStore returns the store of tiered storage, or nil if the node has none. It does not contact the store.
func openStore(cfg *nodeconfig.Config, h Host) (objectstore.Store, error) {
	if h.Store != nil && cfg.Value(objectstore.KeyEnable) == "true" {
		return h.Store, nil
	}
	if cfg.Store == nil {
		return nil, nil
	}

	store, err := objectstore.Open(*cfg.Store)
	if err != nil {
		return nil, fmt.Errorf("open the store of tiered storage: %w; check the keys under rsm.config.storage", err)
	}
	return store, nil
}

// checkStore logs whether the store works. The start does not wait for that, because local records do not need it.
func (n *Node) checkStore(context.Context) error {
	if n.store == nil {
		return nil
	}
	n.stages.Start("check of the store", func(ctx context.Context) error {
		limited, cancel := context.WithTimeout(ctx, storeCheckTimeout)
		failures := objectstore.Check(limited, n.store, fmt.Sprintf("checks/%s/%d", n.identity.ClusterID, n.cfg.NodeID))
		cancel()

		switch {
		case ctx.Err() != nil:
		case failures == nil:
			n.log.Info("the store of tiered storage works", "event", "store_checked", "store", objectstore.Name(n.store))
		default:
			for _, err := range failures {
				n.log.Error("the store of tiered storage does not work", "event", "store_check_failed", "error", err)
			}
		}
		return nil
	})
	return nil
}
