package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/testing/sim/history"
)

// sharers is the share group's name.
const sharers = "sharers"

// fromTheStart lets the share group begin with the first record.
func (l *load) fromTheStart(ctx context.Context) error {
	configs := []string{"share.auto.offset.reset=earliest"}
	if l.seed%2 == 0 { // released records wait, also across failovers, while others pass them
		configs = append(configs, "klamm.share.redelivery.delay.ms=500", "klamm.share.redelivery.delay.max.ms=4000")
	}
	return l.configureGroup(ctx, sharers, configs...)
}

// configureGroup sets a group's configs, given as key=value.
func (l *load) configureGroup(ctx context.Context, group string, configs ...string) error {
	cl := l.client("admin")
	defer cl.Close()

	q, r := kmsg.NewPtrIncrementalAlterConfigsRequest(), kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}

	q.Resources = append(q.Resources, r)
	for {
		a, err := q.RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(a.Resources[0].ErrorCode)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// share takes records as one member of the share group after another, until ctx ends.
func (l *load) share(ctx context.Context, process int) {
	for r := rand.New(rand.NewPCG(l.seed, uint64(process))); ctx.Err() == nil; {
		l.member(ctx, process, r)
	}
}

// member is a member for a while. It accepts most records, and gives some back. Then it leaves, or is killed.
func (l *load) member(ctx context.Context, process int, r *rand.Rand) {
	var mu sync.Mutex
	unsure := map[int32]bool{} // partitions with acknowledgements that the broker has not confirmed
	opts := []kgo.Opt{kgo.ShareGroup(sharers), kgo.ConsumeTopics(l.topic), kgo.ShareMaxRecords(int32(1 + r.IntN(40))),
		kgo.ShareAckCallback(func(_ *kgo.Client, all kgo.ShareAckResults) {
			mu.Lock()
			defer mu.Unlock()
			for _, a := range all {
				if a.Err != nil {
					unsure[a.Partition] = true
				}
			}
		})}
	if r.IntN(2) == 0 {
		opts = append(opts, kgo.ShareMaxRecordsStrict())
	}
	name := fmt.Sprintf("sharer%d", process)
	cl := l.client(name, opts...)
	defer cl.Close()
	for left := r.IntN(300); left > 0 && ctx.Err() == nil; left-- {
		o := history.Op{Process: process, F: "share", Type: history.OK, Start: l.now()}
		var accepted []*kgo.Record
		cl.PollFetches(ctx).EachRecord(func(rec *kgo.Record) {
			if r.IntN(20) == 0 {
				rec.Ack(kgo.AckRelease)
				return
			}
			rec.Ack(kgo.AckAccept)
			accepted = append(accepted, rec)
		})
		flushing, cancel := context.WithTimeout(ctx, outageLimit) // much longer than the client waits for any response
		flushed := cl.FlushAcks(flushing) == nil
		cancel()
		if !flushed {
			left = 0
		}
		mu.Lock()
		for _, rec := range accepted {
			if flushed && !unsure[rec.Partition] {
				o.Accepted = append(o.Accepted, recordOf(rec))
			}
		}
		clear(unsure)
		mu.Unlock()
		l.mu.Lock()
		for _, rec := range accepted {
			l.done[recordOf(rec).Value] = true
		}
		l.mu.Unlock()
		if len(o.Accepted) > 0 {
			l.note(o)
		}
	}
	once, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	cl.PollFetches(once) // what it holds at its end is for others
	if r.IntN(2) == 0 {
		l.c.Net.boot(name)
	}
}

// shared waits until the share group has done all records, and checks that its members have accepted each. Only a group that
// stands still is a problem: a member that takes one record at a time, and waits for each idle broker in turn, needs a second
// for each record.
func (r *run) shared() {
	cl := r.load.client("admin")
	defer cl.Close()
	fewest := math.MaxInt
	for moved := time.Now(); ; time.Sleep(time.Second) {
		err := r.load.behind(kadm.NewClient(cl))
		if err == nil {
			break
		}
		if left := r.load.without(r.load.done); left < fewest {
			fewest, moved = left, time.Now()
		}
		if time.Since(moved) > patience {
			r.problem("the share group has accepted no new record for %s, and still has something to do: %v", patience, err)
			return
		}
	}
	if n := r.load.without(r.load.done); n > 0 {
		r.problem("never-accepted: the share group is done, and nobody has accepted %d records", n)
	}
}

func (l *load) behind(adm *kadm.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	ends, err := adm.ListEndOffsets(ctx, l.topic)
	if err = errors.Join(err, ends.Error()); err != nil {
		return err
	}
	groups, err := adm.DescribeShareGroupOffsets(ctx, sharers)
	if err = errors.Join(err, groups.Error(), groups[sharers].Offsets.Error()); err != nil {
		return err
	}
	for p := range l.partitions {
		end, _ := ends.Lookup(l.topic, p)
		if at := groups[sharers].Offsets[l.topic][p]; at.StartOffset < end.Offset {
			return fmt.Errorf("it is at %d of %d in %s", at.StartOffset, end.Offset, l.key(p))
		}
	}
	return nil
}
