package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
)

const (
	onceTopic      = "once"
	oncePartitions = 2
	// shortWindow ends several times in a run, and longWindow never, whatever the clocks show.
	shortWindow = 15 * time.Second
	longWindow  = dedup.MaxWindow * time.Millisecond
	// rounding is how much of a window can be lost to times in whole milliseconds.
	rounding = 3 * time.Millisecond
)

// duplicates checks that a topic with a window stores an acknowledged id exactly once per window.
//
// Senders with and without idempotence repeat their own ids and each other's: some at once, while the original is not committed
// yet, and some much later. With a long window, an operator also keeps trying to delete the records.
type duplicates struct {
	load   *load
	window time.Duration

	mu    sync.Mutex // guards what follows
	ids   int        // how many were sent
	sends []send     // by their numbers, which are the records' values
}

// send is one record that a sender has produced.
type send struct {
	id           int
	began, ended time.Time
	isAcked      bool
}

// newDuplicates chooses the window. Call it after the run has got its clocks.
func newDuplicates(r *run) *duplicates {
	if r.c.now == nil && r.c.seed%2 == 1 {
		return &duplicates{load: r.load, window: shortWindow}
	}
	return &duplicates{load: r.load, window: longWindow}
}

// prepare creates the topic.
func (d *duplicates) prepare(r *run) error {
	return r.create(onceTopic, oncePartitions, "retention.ms=-1", fmt.Sprint(dedup.KeyWindow, "=", d.window.Milliseconds()))
}

// start runs the senders until ctx ends.
func (d *duplicates) start(ctx, patience context.Context, sending *sync.WaitGroup) {
	sending.Go(func() { d.write(ctx, patience, 220) })
	sending.Go(func() { d.write(ctx, patience, 221, kgo.DisableIdempotentWrite()) })
	if d.window == longWindow {
		sending.Go(func() { d.trim(ctx) })
	}
}

func (d *duplicates) write(ctx, patience context.Context, process uint64, opts ...kgo.Opt) {
	r := rand.New(rand.NewPCG(d.load.seed, process))
	opts = append(opts, records.FixedPartitioner(), kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(5*time.Second))
	cl := d.load.client(fmt.Sprint("repeater", process), opts...)
	defer cl.Close()

	for ctx.Err() == nil {
		var results sync.WaitGroup
		for range 1 + r.IntN(4) {
			record, number := d.next(r)
			results.Add(1)
			cl.Produce(patience, record, func(_ *kgo.Record, err error) {
				defer results.Done()
				d.mu.Lock()
				defer d.mu.Unlock()

				d.sends[number].ended = time.Now()
				d.sends[number].isAcked = err == nil
			})
		}

		results.Wait()
		time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond)
	}
}

// next returns a record with a new id, a recent one or any. Half of the ids are keys too.
func (d *duplicates) next(r *rand.Rand) (record *kgo.Record, number int) {
	d.mu.Lock()
	defer d.mu.Unlock()

	id := d.ids
	switch kind := r.IntN(4); {
	case id > 0 && kind == 0:
		id = r.IntN(d.ids)
	case id > 0 && kind == 1:
		id -= 1 + r.IntN(min(d.ids, 3))
	default:
		d.ids++
	}

	number = len(d.sends)
	d.sends = append(d.sends, send{id: id, began: time.Now()})

	record = &kgo.Record{
		Topic:     onceTopic,
		Partition: -1,
		Value:     []byte(strconv.Itoa(number)),
		Headers:   []kgo.RecordHeader{{Key: queue.HeaderID, Value: []byte(strconv.Itoa(id))}},
	}
	if id%2 == 0 {
		record.Key = record.Headers[0].Value
	}
	return record, number
}

// trim asks the leaders to delete all records. They have to keep them, because all are within the window.
func (d *duplicates) trim(ctx context.Context) {
	cl := d.load.client("trimmer")
	defer cl.Close()

	var all kadm.Offsets
	for partition := range int32(oncePartitions) {
		all.AddOffset(onceTopic, partition, -1, -1)
	}

	for client.Sleep(ctx, time.Second) {
		_, _ = kadm.NewClient(cl).DeleteRecords(ctx, all) // finish finds out whether it has worked
	}
}

// finish returns what went wrong, once the senders have ended.
func (d *duplicates) finish(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	stored, err := d.read(ctx)
	for err != nil && client.Sleep(ctx, time.Second) {
		stored, err = d.read(ctx)
	}
	if err != nil {
		return []string{fmt.Sprintf("id-unread: topic %s: %v", onceTopic, err)}
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	for number, s := range d.sends {
		if problem := d.check(number, s, stored[s.id]); problem != "" {
			return []string{problem}
		}
	}
	return nil
}

// storedID is a record in the topic. It was appended between from and to.
type storedID struct {
	offset   int64
	from, to time.Time
}

// read returns the records of each id, in their order.
func (d *duplicates) read(ctx context.Context) (map[int][]storedID, error) {
	cl := d.load.commands("oncereader")
	defer cl.Close()

	stored := map[int][]storedID{}
	err := records.Scan(ctx, cl, records.Query{Topics: []string{onceTopic}, Range: records.Whole()}, func(r *kgo.Record) error {
		number, err := strconv.Atoi(string(r.Value))
		if err != nil {
			return err
		}

		d.mu.Lock()
		defer d.mu.Unlock()

		// The timestamp says when a request has arrived, and a slow disk can delay the append until the response.
		s := d.sends[number]
		found := storedID{offset: r.Offset, from: r.Timestamp, to: r.Timestamp}
		if s.ended.After(found.to) {
			found.to = s.ended
		}
		stored[s.id] = append(stored[s.id], found)
		return nil
	})
	return stored, err
}

// check compares a send with the records of its id. mu is held.
func (d *duplicates) check(number int, s send, stored []storedID) (problem string) {
	isCovered := false
	for i, record := range stored {
		if i > 0 && record.to.Sub(stored[i-1].from) < d.window-rounding {
			return fmt.Sprintf("id-twice: id %d is at offsets %d and %d of topic %s, at most %s apart, and the window is %s",
				s.id, stored[i-1].offset, record.offset, onceTopic, record.to.Sub(stored[i-1].from), d.window)
		}
		isCovered = isCovered || s.began.Sub(record.to) < d.window+rounding
	}

	if s.isAcked && !isCovered {
		return fmt.Sprintf("id-lost: record %d with id %d was acknowledged at %s, and none of the %d records of that id in topic %s "+
			"is within its window", number, s.id, s.ended.Sub(d.load.began), len(stored), onceTopic)
	}
	return ""
}
