package replica_test

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
)

const isMirror = mirroring.KeyName + "=m"

// sourceBatch returns a batch of another cluster with one record.
func sourceBatch(o record.BuilderOptions, offset int64) []byte {
	o.BaseOffset = offset
	b := record.NewBuilder(nil, o)
	b.Append(time.Now().UnixMilli(), []byte("k"), []byte("v"))
	batch, _ := b.Finish()
	return batch
}

// sourceCommit returns another cluster's marker of a commit.
func sourceCommit(producer, offset int64) []byte {
	b := record.NewBuilder(nil, record.BuilderOptions{
		BaseOffset: offset, LeaderEpoch: 77, Control: true, Transactional: true,
		Producer: &record.Producer{ID: producer, Epoch: 3, Sequence: record.NoSequence},
	})
	b.AppendEndTxn(time.Now().UnixMilli(), record.ControlCommit, 9)
	batch, _ := b.Finish()
	return batch
}

// mirror appends a record at each offset to topic t, and lets the followers copy them if they can.
func (b *broker) mirror(start int64, o record.BuilderOptions, offsets ...int64) {
	b.c.t.Helper()
	var e replica.Produced
	for _, offset := range offsets {
		e.Records = append(e.Records, sourceBatch(o, offset)...)
	}

	p := b.partition("t")
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	a := mirroring.Append{Mirror: "m", End: p.Log().Bounds().End, Start: start}
	if err := p.AppendMirrored(ctx, &e, a, replica.AppendOptions{Acks: 1, Epoch: -1, Now: time.Now()}); ctx.Err() == nil {
		must(b.c.t, err)
	}
	synctest.Wait()
}

// expectLogs checks that all replicas have the leader's bytes, with batches that are not empty at the offsets.
func (c *cluster) expectLogs(leader int32, offsets ...int64) {
	c.t.Helper()
	time.Sleep(10 * time.Second)
	end := c.brokers[leader].partition("t").Log().Bounds().End
	want := c.brokers[leader].raw("t", end)

	var got []int64
	for b, rest, err := record.Next(want); err == nil; b, rest, err = record.Next(rest) {
		if b.Count() > 0 {
			got = append(got, b.BaseOffset())
		}
	}
	if !slices.Equal(got, offsets) {
		c.t.Errorf("the leader has the offsets %v, want %v", got, offsets)
	}

	for _, b := range c.brokers {
		if own := b.partition("t").Log().Bounds().End; own != end || !bytes.Equal(b.raw("t", end), want) {
			c.t.Errorf("broker %d has other bytes than the leader, and ends at %d instead of %d", b.id, own, end)
		}
	}
}

func TestTheGapsOfAMirrorAreNoPurges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, isMirror, "cleanup.policy=compact")
		c.brokers[1].mirror(0, plain, 0, 5, 9)
		c.expectLogs(1, 0, 5, 9)

		for _, b := range c.brokers {
			if purged := b.partition("t").Log().Compactor().Purged(); purged != 0 {
				t.Errorf("broker %d believes that something before offset %d was purged", b.id, purged)
			}
		}
	})
}

func TestACopyOfACompactedMirrorKnowsWhatWasPurged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, []int32{1}, append([]string{isMirror}, compacted...)...)
		leader := c.brokers[1]
		leader.compact()

		// The marker of a transaction whose record is replaced gets purged.
		leader.mirror(0, transactional, 0)
		marker := replica.Produced{Records: sourceCommit(transactional.Producer.ID, 1)}
		a := mirroring.Append{Mirror: "m", End: 1}
		must(t, leader.partition("t").AppendMirrored(t.Context(), &marker, a, replica.AppendOptions{Epoch: -1, Now: time.Now()}))
		for offset := range int64(10) {
			time.Sleep(time.Second)
			leader.partition("t").Log().ExpireProducers(time.Now().Add(48 * time.Hour))
			leader.mirror(0, plain, 2+offset)
		}
		leader.mirror(0, plain, 100)

		c.reassign(all...)
		c.awaitISR(3)
		purged, copied := leader.partition("t").Log().Compactor().Purged(), c.brokers[2].partition("t").Log().Compactor().Purged()
		if purged == 0 || copied < purged || copied > 100 {
			t.Errorf("the leader has purged up to offset %d, and the follower believes in %d", purged, copied)
		}
	})
}

// The source has compacted offset 1 away between two leaders. The third one knows the second one's epoch only from its batches.
func TestAFormerLeadersRecordsDoNotSurviveInAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, isMirror)
		c.brokers[1].mirror(0, plain, 0)
		c.expectLogs(1, 0) // otherwise the followers may be cut off before they have it
		c.sever(1, true, 2, 3)
		c.sever(2, true, 1)
		c.brokers[1].mirror(0, plain, 1)

		c.elect(1, 2, 2, 3)
		c.brokers[2].mirror(0, plain, 10)
		time.Sleep(5 * time.Second)
		c.elect(1, 3, 2, 3)
		c.expectLogs(3, 0, 10)
	})
}

func TestASkipThatNoFollowerHasSeenIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, isMirror)
		c.sever(1, true, 2, 3)
		c.brokers[1].mirror(1<<40, plain, 1<<40)

		c.elect(1, 2, all...)
		c.expectLogs(2)
		c.brokers[2].mirror(1<<40+5, plain, 1<<40+5)
		c.expectLogs(2, 1<<40+5)
	})
}

func TestANewLeaderAbortsWhatAMirrorHasLeftOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, isMirror)
		c.brokers[1].mirror(0, transactional, 3)
		c.expectLogs(1, 3)
		if open := c.brokers[1].set.OpenTransactions(); len(open) > 0 {
			t.Errorf("the search for hanging transactions finds %+v", open)
		}

		// The first leader's marker is lost.
		c.sever(1, true, 2, 3)
		c.configure("t", mirroring.KeyName, "")
		synctest.Wait()
		c.elect(1, 2, all...)
		c.expectLogs(2, 3, 4)

		follower := c.brokers[2].partition("t")
		if aborted, err := follower.Log().Txns().Aborted(0, 5); follower.LastStable() != 5 || len(aborted) != 1 {
			t.Errorf("the last stable offset is %d, and aborted are %v; %v", follower.LastStable(), aborted, err)
		}
	})
}

func TestAMirrorTopicMovesBetweenDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, 2)
		c.topic("t", 1, 1, []int32{1}, isMirror)
		b := c.brokers[1]
		b.mirror(1<<40, plain, 1<<40+2, 1<<40+1<<33)

		p := b.partition("t")
		for dir := range 2 {
			must(t, b.set.Move(p, b.path(dir)))
			time.Sleep(time.Minute)
		}
		b.mirror(0, plain, 1<<40+1<<34)
		c.expectLogs(1, 1<<40+2, 1<<40+1<<33, 1<<40+1<<34)

		if file := p.Log().Segments()[0].Path; !strings.HasPrefix(file, b.path(1)) || p.Log().Compactor().Purged() > p.Start() {
			t.Errorf("the log is in %s, and purged up to %d", file, p.Log().Compactor().Purged())
		}
	})
}
