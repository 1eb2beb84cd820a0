package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/points"
)

// A tiered run takes restore points all the time. One client writes to the partitions of two topics in turn, and waits for
// each acknowledgement. So whatever a point has of these writes must be a prefix of them. pointdrill.go restores points.
const (
	relayTopic  = "relay"  // not tiered, and trimmed
	ledgerTopic = "ledger" // compacted, with tombstones that go at once
	relayParts  = 4
	ledgerKeys  = 12

	pointRetention = 20 * time.Second
)

// relay is the chain of writes, and what the points have of it.
type relay struct {
	now func() time.Time // by the clock that is farthest ahead, which is the first to expire a point

	mu     sync.Mutex
	writes []*kgo.Record // the acknowledged ones, in order
	// doubtful is the last write if it has failed, with the only offset that it can have.
	doubtful []*kgo.Record
	// seen are the complete points that the store has had.
	seen map[points.ID]seenPoint
}

// seenPoint is a point as it was when its head was written.
type seenPoint struct {
	starts, ends map[string]int64 // by the key of a partition
	// tardy says that the head came so late that it may have expired before.
	tardy bool
	err   error
}

func pointKeys() []string {
	return []string{points.KeyScope + "=all", fmt.Sprint(points.KeyRetention, "=", pointRetention.Milliseconds())}
}

func (r *run) prepareRelay() error {
	r.c.Store.watch(r.relay.see)
	return errors.Join(
		r.create(relayTopic, relayParts, "remote.storage.enable=false", "segment.ms=1000"),
		r.create(ledgerTopic, 1, append(slices.Clone(compacted), "delete.retention.ms=0")...))
}

// write goes on until ctx ends, or the client gives up a record.
func (y *relay) write(ctx, patience context.Context, l *load) {
	dice := rand.New(rand.NewPCG(l.seed, 200))
	cl := l.client("relay", kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProduceRequestTimeout(5*time.Second), kgo.UnknownTopicRetries(-1))
	defer cl.Close()

	var trims sync.WaitGroup
	defer trims.Wait()
	trims.Go(func() { y.trim(ctx, patience, cl) })

	for n := 0; ctx.Err() == nil; n++ {
		record := &kgo.Record{Topic: relayTopic, Partition: dice.Int32N(relayParts), Value: binary.AppendVarint(nil, int64(n))}
		if dice.IntN(4) == 0 {
			record.Topic = ledgerTopic
			record.Partition = 0
			record.Key = []byte{byte('a' + dice.IntN(ledgerKeys))}
			if dice.IntN(3) == 0 {
				record.Value = nil
			}
		}
		if cl.ProduceSync(patience, record).FirstErr() != nil {
			y.doubt(record)
			return
		}

		y.mu.Lock()
		y.writes = append(y.writes, record)
		y.mu.Unlock()
		time.Sleep(time.Duration(dice.IntN(60)) * time.Millisecond)
	}
}

// doubt notes a record that may have been written.
func (y *relay) doubt(record *kgo.Record) {
	y.mu.Lock()
	defer y.mu.Unlock()

	record.Offset = 0
	for _, w := range y.writes {
		if w.Topic == record.Topic && w.Partition == record.Partition {
			record.Offset = w.Offset + 1
		}
	}
	y.doubtful = append(y.doubtful, record)
}

// trim deletes all records of the first partition again and again, as the readers of repartition topics do.
// It ends with a trim that is confirmed after ctx has ended, because an unconfirmed one may reach a deposed leader alone.
func (y *relay) trim(ctx, patience context.Context, cl *kgo.Client) {
	var all kadm.Offsets
	all.AddOffset(relayTopic, 0, -1, -1)

	for ; patience.Err() == nil; time.Sleep(700 * time.Millisecond) {
		last := ctx.Err() != nil
		once, cancel := context.WithTimeout(patience, 5*time.Second)
		deleted, err := kadm.NewClient(cl).DeleteRecords(once, all)
		cancel()

		if last && err == nil && deleted.Error() == nil {
			return
		}
	}
}

// folderOf returns the folder of a key, if that is a head's.
func folderOf(key string) points.Folder {
	folder, _, _ := strings.Cut(key, "heads/")
	return points.Folder(folder)
}

// see reads a point whose head has just been written. get returns an object, or nil.
func (y *relay) see(key string, get func(key string) []byte) {
	folder := folderOf(key)
	head, ok := folder.ParseHead(key)
	if !ok {
		return
	}

	seen := seenPoint{tardy: y.now().Sub(time.UnixMilli(int64(head.ID))) >= pointRetention}
	var point points.Point
	if seen.err = points.Decode(get(key), &point); seen.err == nil {
		if !point.Complete() {
			return
		}
		seen.err = seen.read(folder, &point, get)
	}

	y.mu.Lock()
	defer y.mu.Unlock()
	y.seen[head.ID] = seen
}

func (s *seenPoint) read(folder points.Folder, point *points.Point, get func(key string) []byte) error {
	read := func(p points.Piece, d points.Document) error {
		object := get(folder.Data() + string(p.Object))
		if int64(len(object)) < p.Position+p.Bytes {
			return fmt.Errorf("%s is missing", p.Object)
		}
		return points.Decode(object[p.Position:p.Position+p.Bytes], d)
	}

	var m points.Metadata
	if err := read(point.Metadata, &m); err != nil {
		return err
	}
	names := map[points.UUID]string{}
	for _, t := range m.Topics {
		names[t.KafkaID] = t.Name
	}

	starts, ends := map[string]int64{}, map[string]int64{}
	for _, piece := range point.Blocks {
		var block points.Block
		if err := read(piece, &block); err != nil {
			return err
		}
		for _, p := range block.Partitions {
			key := keyOf(names[p.Topic], p.Index)
			starts[key], ends[key] = p.Start, p.End
		}
	}

	s.starts, s.ends = starts, ends
	return nil
}

func (y *relay) endOf(point points.ID, partition string) int64 {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.seen[point].ends[partition]
}

// checkCuts checks that each complete point has every write that was acknowledged before one that it has was sent.
func (r *run) checkCuts() {
	y := r.relay
	y.mu.Lock()
	defer y.mu.Unlock()

	for id, seen := range y.seen {
		if seen.err != nil && !seen.tardy {
			r.problem("point-broken: %s: %v", id, seen.err)
		}

		has := func(w *kgo.Record) bool { return w.Offset < seen.ends[keyOf(w.Topic, w.Partition)] }
		lacked := slices.IndexFunc(y.writes, func(w *kgo.Record) bool { return !has(w) })
		if lacked < 0 {
			continue
		}
		if later := slices.IndexFunc(y.writes[lacked:], has); later >= 0 {
			r.problem("point-torn: %s has write %d, and lacks write %d, which was acknowledged before", id, lacked+later, lacked)
			return
		}
	}
	r.say("%d complete restore points, %d writes in turn", len(y.seen), len(y.writes))
}

// checkPointsGoOn waits for a complete point with all writes, and until the others have expired with their objects.
func (r *run) checkPointsGoOn() {
	since := r.c.passStoredTimes()
	for began := time.Now(); len(r.problems) == 0; time.Sleep(2 * time.Second) {
		why := r.relay.unsettled(r.c.Store.snapshot(), since)
		if why == "" {
			return
		}
		if time.Since(began) > sweepPatience {
			r.problem("point-stalled: %s", why)
		}
	}
}

// unsettled says what the store still lacks, or still has from before a time, once nobody writes.
func (y *relay) unsettled(objects map[string][]byte, since time.Time) string {
	y.mu.Lock()
	defer y.mu.Unlock()

	var heads []points.Head
	for key := range objects {
		if head, ok := folderOf(key).ParseHead(key); ok {
			heads = append(heads, head)
		} else if strings.HasSuffix(key, points.TrashExtension) {
			return "the trash still has " + key
		}
	}

	saved := func(h points.Head) bool {
		ends := y.seen[h.ID].ends
		return ends != nil && !slices.ContainsFunc(y.writes, func(w *kgo.Record) bool {
			return w.Offset >= ends[keyOf(w.Topic, w.Partition)]
		})
	}
	old := slices.DeleteFunc(slices.Clone(heads), func(h points.Head) bool { return int64(h.ID) >= since.UnixMilli() })
	switch {
	case !slices.ContainsFunc(heads, saved):
		return "no complete point has all writes"
	case len(old) > 1:
		return fmt.Sprintf("%d points have not expired", len(old))
	}
	return ""
}
