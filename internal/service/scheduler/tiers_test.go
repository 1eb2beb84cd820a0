package scheduler

import (
	"testing"
	"time"
)

// The broker's cache holds one chunk, so a load succeeds only if each of its fetches waits for the store.
func TestRecordsArriveFromTheStoreThroughATinyCache(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		const records = 40
		f.createLater("remote.storage.enable=true", "local.retention.ms=1000", "segment.ms=1000")
		f.start(Options{})
		for range records {
			f.send(f.record(time.Minute))
		}

		if late := f.await(records); late > time.Second {
			t.Errorf("a record was %s late", late)
		}
	}, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir(),
		"remote.log.manager.task.interval.ms=1000",
		"klamm.remote.upload.interval.ms=1000", "klamm.remote.object.bytes=2048", "rsm.config.fetch.chunk.cache.size=1")
}
