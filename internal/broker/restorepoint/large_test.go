package restorepoint_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/testing/race"
)

func TestMoreTopicsThanOneRecordCanNameAreRestoredAndPurged(t *testing.T) {
	if race.Enabled {
		t.Skip("too slow under the race detector")
	}

	w := start(t, 1)
	names := make([]string, 2700)
	for i := range names {
		names[i] = fmt.Sprint("t", i)
	}
	created, err := w.admin.CreateTopics(w.ctx, 1, 1, nil, names...)
	w.must(errors.Join(err, created.Error()))
	w.write("t2699", 0, "kept")
	want := w.read("t2699", 0)

	point := w.point().ID
	next := w.restored(point, 3)
	next.Stop(1, 2, 3)
	next.Start()
	next.expect("t2699", 0, want)

	next.point()
	next.purge(names...)
	next.until("the points have lost the topics", func() bool {
		image := next.image()
		return image.Topic("t2699") == nil && len(image.Backup().Purged) == 0
	})
}
