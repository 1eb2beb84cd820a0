package scheduler

import (
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/internal/protocol/delay"
)

const (
	// sessionTimeout is how long a topic waits for a scheduler that has died. Brokers allow no less by default.
	sessionTimeout    = 6 * time.Second
	heartbeatInterval = 2 * time.Second
	// protocol names the format of the members' metadata and assignments: each is either empty or leading.
	protocol = "v1"
	leading  = "leading"
)

// election chooses one of the schedulers in a group. The winner stays until it leaves or fails.
type election struct {
	cl    *kgo.Client
	group string
	// name is the client id if a restart keeps it and no other scheduler has it, or "".
	name string
	// lead runs while this scheduler is the winner.
	lead func(context.Context)
	// report gets the reason why this scheduler is not a member, or nil.
	report func(error)

	resign func() // ends lead and waits for it; nil while lead does not run
}

// run takes part until ctx ends.
func (e *election) run(ctx context.Context) {
	coordinator := member.NewCoordinator(e.cl, e.group)
	m := member.NewClassic(coordinator, member.Options{
		Group:            e.group,
		ProtocolType:     delay.ProtocolType,
		Protocol:         protocol,
		SessionTimeout:   sessionTimeout,
		RebalanceTimeout: sessionTimeout,
		Assign:           e.assign,
	})

	retry := backoff.New(firstRetry, heartbeatInterval)
	for ctx.Err() == nil {
		err := e.join(ctx, m)
		for err == nil {
			retry.Reset()
			e.report(nil)
			err = heartbeat(ctx, m)
		}

		switch {
		case member.MustRejoin(err), ctx.Err() != nil:
		case errors.Is(err, kerr.UnknownMemberID):
			e.setLeading(ctx, false)
			m.Reset()
		default:
			// The winner continues. If another one is chosen meanwhile, the two fence each other until this one hears of it.
			coordinator.Forget()
			if retry.Last() >= heartbeatInterval { // longer than the election of a coordinator takes
				e.report(err)
			}
			backoff.Sleep(ctx, retry.Next())
		}
	}

	e.setLeading(ctx, false)
	leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = m.Leave(leaving) // otherwise its session expires
}

func (e *election) join(ctx context.Context, m *member.Classic) error {
	joining, cancel := context.WithTimeout(ctx, 2*sessionTimeout+requestTimeout)
	defer cancel()

	if id, _ := m.Identity(); id == "" && e.name != "" {
		_ = m.RemovePredecessor(joining, e.name) // otherwise its session expires
	}

	var metadata []byte
	if e.resign != nil {
		metadata = []byte(leading)
	}

	joined, err := m.Join(joining, metadata)
	if err == nil {
		e.setLeading(ctx, string(joined.Assignment) == leading)
	}

	return err
}

// heartbeat waits for the time of the next heartbeat, and sends it.
func heartbeat(ctx context.Context, m *member.Classic) error {
	if !backoff.Sleep(ctx, heartbeatInterval) {
		return ctx.Err()
	}

	ctx, cancel := context.WithTimeout(ctx, heartbeatInterval)
	defer cancel()
	return m.Heartbeat(ctx)
}

// assign keeps the winner. A new one depends on the group, so that topics spread over the schedulers.
func (e *election) assign(_ context.Context, members []member.Peer) (map[string][]byte, error) {
	slices.SortFunc(members, func(a, b member.Peer) int { return strings.Compare(a.ID, b.ID) })

	winner := slices.IndexFunc(members, func(m member.Peer) bool { return string(m.Metadata) == leading })
	if winner < 0 {
		winner = int(crc32.ChecksumIEEE([]byte(e.group)) % uint32(len(members)))
	}

	return map[string][]byte{members[winner].ID: []byte(leading)}, nil
}

func (e *election) setLeading(ctx context.Context, wins bool) {
	switch {
	case wins && e.resign == nil:
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { e.lead(ctx) })
		e.resign = func() {
			cancel()
			running.Wait()
		}
	case !wins && e.resign != nil:
		e.resign()
		e.resign = nil
	}
}
