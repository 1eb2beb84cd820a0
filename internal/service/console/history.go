package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxPoints makes six hours at the default interval, in less than 64 KiB.
	maxPoints = 720
	// maxHistories is how many users get samples between their visits.
	maxHistories = 16
	// restFactor keeps the sampling of a large cluster to a small part of the time.
	restFactor = 20
)

// history is the latest points of one user's charts. It takes no memory until it gets one.
type history struct {
	mu     sync.Mutex // guards points
	points []point    // the oldest first
}

func (h *history) add(p point) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if len(h.points) == maxPoints {
		h.points = slices.Delete(h.points, 0, 1)
	}
	h.points = append(h.points, p)
}

func (h *history) all() []point {
	h.mu.Lock()
	defer h.mu.Unlock()

	return append([]point{}, h.points...)
}

// keepHistory takes samples until ctx ends, so that the charts have a past when somebody looks. With logins, the console has no
// rights of its own, so it takes them as each user who is logged in.
func (s *site) keepHistory(ctx context.Context) {
	interval := s.o.HistoryInterval
	if interval == 0 {
		return
	}

	// A console that ends soon never connects for this.
	rest := interval
	for client.Sleep(ctx, rest+cadence.Until(min(interval, cadence.Idle))) {
		var longest time.Duration
		for _, user := range s.sessions.withHistory(maxHistories) {
			began := time.Now()
			s.sampleFor(ctx, user, rest)
			longest = max(longest, time.Since(began))
		}

		// The sleep ends at the process's next wake-up after rest.
		rest = max(interval-min(interval/2, cadence.Idle/2), restFactor*longest)
	}
}

// sampleFor adds a point to a user's history. If the cluster does not answer, the charts get a gap.
func (s *site) sampleFor(ctx context.Context, user *session, rest time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	account := s.env.Memory.Open()
	defer account.Close()
	ctx = budget.NewContext(ctx, account)

	if s.sessions.verify(ctx, user) != nil {
		return
	}
	cl, err := user.connect(ctx)
	if err != nil {
		return
	}

	if s.requiresLogin() {
		ctx = client.WithRightsCheck(ctx, acls.RightsCheck(cl))
	}

	if taken, err := takeSample(ctx, cl); err == nil {
		taken.Interval = max(rest, s.o.HistoryInterval).Milliseconds()
		user.history.add(taken.point)
	}
}
