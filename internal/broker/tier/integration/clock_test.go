package integration_test

import (
	"context"
	"testing"
	"time"
)

func TestUploadsGoOnWhenTheClockIsSetBack(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	w.write(w.client, 0, 1)
	w.awaitOffset(0, latestTiered, 0)

	w.Nodes[1].SetClock(-10 * time.Minute)
	w.write(w.client, 0, 1)
	w.awaitOffset(0, latestTiered, 1)

	// The next leader only has the time in the metadata, which is in its future.
	w.Stop(1)
	w.Nodes[1].SetClock(-20 * time.Minute)
	w.Start(1)
	w.write(w.client, 0, 1)
	w.awaitOffset(0, latestTiered, 2)
}

func TestTheUploadLagGrowsWhenTheClockIsSetBack(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	w.store.down.Store(true)
	w.write(w.client, 0, 1)
	w.awaitLog("tier_upload_failed")
	w.expectPositive("upload_lag_seconds")

	before := w.metric("upload_lag_seconds")
	w.Nodes[1].SetClock(-time.Hour)
	w.Until(t, "the lag grows", func(context.Context) bool { return w.metric("upload_lag_seconds") > before })
}
