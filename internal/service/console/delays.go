package console

import (
	"time"

	"github.com/klamm/klamm/internal/client/delays"
)

// What the page shows of a delay topic, and how long it reads the topic for that.
const (
	pendingRows    = 100
	pendingReadFor = 3 * time.Second
)

func listPending(q *request) (any, error) {
	return delays.FindPending(q.ctx, q.client, q.query.Get("name"),
		delays.PendingOptions{Limit: pendingRows, ReadFor: pendingReadFor})
}
