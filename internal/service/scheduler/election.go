package scheduler

import (
	"context"
	"hash/crc32"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/internal/protocol/delay"
)

const (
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

// run takes part until ctx ends. The winner continues while it cannot reach the coordinator. If another one is chosen meanwhile,
// the two fence each other until this one hears of it.
func (e *election) run(ctx context.Context) {
	member.Stay{
		Options:  member.Options{Group: e.group, ProtocolType: delay.ProtocolType, Protocol: protocol, Assign: e.assign},
		Name:     e.name,
		Metadata: e.metadata,
		Assigned: func(assignment []byte) { e.setLeading(ctx, string(assignment) == leading) },
		Report:   e.report,
	}.Run(ctx, e.cl)
}

func (e *election) metadata() []byte {
	if e.resign == nil {
		return nil
	}
	return []byte(leading)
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
