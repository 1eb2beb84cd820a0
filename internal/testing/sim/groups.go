package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/sim/history"
)

// join reads as a member of a consumer group, which commits by itself, until ctx ends. It leaves now and then, and comes
// back as another member.
func (l *load) join(ctx context.Context, process int) {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	time.Sleep(time.Duration(r.IntN(5000)) * time.Millisecond) // the first one has everything for a while
	for ctx.Err() == nil {
		stay, leave := context.WithTimeout(ctx, time.Duration(10+r.IntN(90))*time.Second)
		l.consume(stay, process)
		leave()
		l.note(history.Op{Process: process, F: history.Crash, Type: history.OK, Start: l.now()})
	}
}

// consume is one member of the group until ctx ends. The seed decides which ones let the coordinator assign the partitions
// (KIP-848), so that some groups have both kinds.
func (l *load) consume(ctx context.Context, process int) {
	owner := process + 5       // a process does one thing at a time, and this one polls
	owned := map[int32]int64{} // since when; the client calls one of the functions at a time
	end := func(partitions map[string][]int32, lost bool) {
		for _, p := range partitions[l.topic] {
			o := history.Op{Process: owner, F: "own", Type: history.OK, Start: owned[p], End: owned[p], Owned: []history.Owned{{Group: "members", Key: l.key(p)}}}
			if !lost && ctx.Err() == nil { // who leaves does not ask whether the group has already given the partition to another one
				o.End = l.now()
			}
			l.add(o)
			delete(owned, p)
		}
	}
	opts := []kgo.Opt{kgo.ConsumerGroup("members"), kgo.ConsumeTopics(l.topic), kgo.AutoCommitInterval(time.Second), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			for _, p := range partitions[l.topic] {
				owned[p] = l.now()
			}
		}),
		kgo.OnPartitionsRevoked(func(ctx context.Context, cl *kgo.Client, partitions map[string][]int32) {
			end(partitions, false)
			_ = cl.CommitUncommittedOffsets(ctx) // else others read these records again, which they may
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) { end(partitions, true) }),
	}
	if l.seed/3>>(process%2)&1 == 0 {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	cl := l.client(fmt.Sprintf("member%d", process), opts...)
	defer cl.Close()
	l.note(history.Op{Process: process, F: history.Subscribe, Type: history.OK, Start: l.now()})
	for ctx.Err() == nil {
		o := history.Op{Process: process, F: "poll", Type: history.OK, Start: l.now()}
		if o.Poll = l.polled(cl.PollFetches(ctx)); len(o.Poll) == 0 {
			continue
		}
		// The group may give and take partitions while the client polls.
		for p := range l.partitions {
			o.Keys = append(o.Keys, l.key(p))
		}
		l.note(o)
		l.mu.Lock()
		for _, r := range o.Poll {
			l.read[r.Value] = true
		}
		l.mu.Unlock()
	}
}
