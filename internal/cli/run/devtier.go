package run

import (
	"os"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// tierSettings returns the settings for --tier, with intervals so short that somebody can watch.
func (d *dev) tierSettings() []string {
	if d.tier == "" {
		return nil
	}
	return []string{
		objectstore.KeyEnable + "=true",
		objectstore.KeyRoot + "=" + d.tier,
		tiering.KeySnapshotInterval + "=1000",
		"remote.log.manager.task.interval.ms=1000",
		"log.retention.check.interval.ms=1000",
	}
}

// createTier creates the directory for --tier, if there is one.
func (d *dev) createTier() error {
	if d.tier == "" {
		return nil
	}
	if err := os.MkdirAll(d.tier, 0o700); err != nil {
		return &failure.Error{
			Code: failure.CodeStart,
			What: "could not create the directory for tiered storage",
			Why:  err.Error(),
			Try:  "klamm dev --tier ANOTHER",
		}
	}
	return nil
}
