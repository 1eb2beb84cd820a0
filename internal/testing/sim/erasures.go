package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/testing/remains"
)

const (
	// erasedTopic is tiered in runs with a store, and erasedState is compacted all the time.
	erasedTopic      = "erased"
	erasedState      = "erased-state"
	erasedPartitions = 2
	// activePeople is how many people have new records at a time.
	activePeople = 4
)

// person is a key in one topic. Each value has its marker, which nothing else has.
type person struct {
	topic  string
	number int
}

func (p person) key() string    { return fmt.Sprint("person", p.number) }
func (p person) marker() string { return fmt.Sprintf("<%s/%d>", p.topic, p.number) }

// request is the name of the person's erasures.
func (p person) request() string { return fmt.Sprintf("%s.%d", p.topic, p.number) }

// isErased reports whether the person is erased after the last record.
func (p person) isErased() bool { return p.number%2 == 1 }

var markerPattern = regexp.MustCompile(`<erased[-a-z]*/[0-9]+>`)

// eraser writes the records of people, and erases every second one while the others go on. It checks that no broker which
// knows an erasure serves its records, that no file and no restore has them once it is done, and that all others stay.
type eraser struct {
	load    *load
	retired chan person

	mu sync.Mutex // guards what follows
	// acked has the values by partition and offset.
	acked map[string]map[int64]string
	// accepted has the last erasure of each person, by marker. hidden are those for which the command would have returned, and
	// hiddenAtLoss is that set when the store was copied for the drills.
	accepted             map[string]erasing.ID
	hidden, hiddenAtLoss map[string]bool
	problems             []string
}

func newEraser(l *load) *eraser {
	return &eraser{
		load:     l,
		retired:  make(chan person, 10_000),
		acked:    map[string]map[int64]string{},
		accepted: map[string]erasing.ID{},
		hidden:   map[string]bool{},
	}
}

// prepare creates the topics.
func (e *eraser) prepare(r *run) error {
	if err := r.create(erasedTopic, erasedPartitions, "retention.ms=-1"); err != nil {
		return err
	}
	return r.create(erasedState, erasedPartitions, compacted...)
}

// start runs a writer, an operator and a reader until ctx ends.
func (e *eraser) start(ctx, patience context.Context, sending *sync.WaitGroup) {
	sending.Go(func() { e.write(ctx, patience) })
	sending.Go(func() { e.eraseRetired(ctx) })
	sending.Go(func() { e.readReplicas(ctx) })
}

func (e *eraser) problem(format string, args ...any) {
	if len(e.problems) < 10 {
		e.problems = append(e.problems, fmt.Sprintf(format, args...))
	}
}

// write sends batches with the records of several people. A person retires once all their records are acknowledged.
func (e *eraser) write(ctx, patience context.Context) {
	r := rand.New(rand.NewPCG(e.load.seed, 230))
	codec := []kgo.CompressionCodec{kgo.NoCompression(), kgo.Lz4Compression(), kgo.NoCompression(), kgo.ZstdCompression()}[r.IntN(4)]
	cl := e.load.commands("peoplewriter", kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec),
		kgo.ProducerLinger(5*time.Millisecond), kgo.ProduceRequestTimeout(5*time.Second))
	defer cl.Close()

	for first, sent := 0, 0; ctx.Err() == nil; {
		var batch []*kgo.Record
		for range 1 + r.IntN(6) {
			sent++
			p := person{[]string{erasedTopic, erasedState}[r.IntN(2)], first + r.IntN(activePeople)}
			value := fmt.Sprint(p.marker(), sent, strings.Repeat("-", r.IntN(100)))
			batch = append(batch, &kgo.Record{
				Topic: p.topic, Partition: int32(p.number / 2 % erasedPartitions), Key: []byte(p.key()), Value: []byte(value),
			})
		}
		if !e.note(cl.ProduceSync(patience, batch...)) {
			return // those records may still arrive
		}

		if r.IntN(4) == 0 {
			e.retired <- person{erasedTopic, first}
			e.retired <- person{erasedState, first}
			first++
		}
		time.Sleep(time.Duration(50+r.IntN(400)) * time.Millisecond)
	}
}

// note remembers the acknowledged records, and reports whether all were.
func (e *eraser) note(results kgo.ProduceResults) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, result := range results {
		if r := result.Record; result.Err == nil {
			key := keyOf(r.Topic, r.Partition)
			if e.acked[key] == nil {
				e.acked[key] = map[int64]string{}
			}
			e.acked[key][r.Offset] = string(r.Value)
		}
	}
	return results.FirstErr() == nil
}

// eraseRetired erases people until ctx ends. It repeats an erasure that has failed, as an operator would.
func (e *eraser) eraseRetired(ctx context.Context) {
	cl := e.load.commands("eraser")
	defer cl.Close()

	for {
		select {
		case <-ctx.Done():
			return
		case p := <-e.retired:
			for p.isErased() && e.erase(ctx, cl, p) != nil && client.Sleep(ctx, time.Second) {
			}
		}
	}
}

func (e *eraser) erase(ctx context.Context, cl *client.Client, p person) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	topic, err := topics.FindOne(ctx, cl, p.topic)
	if err != nil {
		return err
	}
	plan, err := erasures.Find(ctx, cl, topic, erasures.Selection{Keys: []string{p.key()}})
	if err != nil || plan.Records == 0 { // an earlier attempt may have been accepted without an answer
		return err
	}

	id, err := plan.Apply(ctx, cl, p.request())
	if err != nil {
		return err
	}
	e.mu.Lock()
	e.accepted[p.marker()] = id
	e.mu.Unlock()

	for erasures.AwaitHidden(ctx, cl, p.request(), id) != nil {
		if ctx.Err() != nil {
			return nil
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hidden[p.marker()] = true
	return nil
}

// readReplicas reads whole replicas from any broker, and expects none of the records that this broker has known to be erased.
func (e *eraser) readReplicas(ctx context.Context) {
	r := rand.New(rand.NewPCG(e.load.seed, 231))
	cl := e.load.commands("peoplereader")
	defer cl.Close()

	for client.Sleep(ctx, 300*time.Millisecond) {
		limited, cancel := context.WithTimeout(ctx, 5*time.Second)
		if topic, err := topics.FindOne(limited, cl, erasedTopic); err == nil {
			if p := topic.Partitions[r.Int32N(erasedPartitions)]; len(p.Replicas) > 0 {
				e.readReplica(limited, cl, topic, p.Partition, p.Replicas[r.IntN(len(p.Replicas))])
			}
		}
		cancel()
	}
}

func (e *eraser) readReplica(ctx context.Context, cl *client.Client, topic kadm.TopicDetail, partition, broker int32) {
	known, err := latestErasure(ctx, cl.Broker(int(broker)))
	if err != nil {
		return
	}
	got, _ := readReplica(ctx, cl.Client, topic, partition, broker) // faults may end it early

	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range got.records {
		marker := markerPattern.FindString(string(r.Value))
		if id := e.accepted[marker]; id != 0 && id <= known {
			e.problem("erased-read: broker %d knows the erasure of %s, and serves offset %d", broker, marker, r.Offset)
		}
	}
}

// latestErasure returns the last erasure that a broker knows.
func latestErasure(ctx context.Context, broker *kgo.Broker) (erasing.ID, error) {
	query, _ := json.Marshal(erasing.Query{List: &erasing.Filter{After: math.MaxInt64}})
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.UnknownTags.Set(tagged.Erasures, query)

	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return 0, err
	}

	var answer erasing.Answer
	response.UnknownTags.Each(func(_ uint32, text []byte) { err = json.Unmarshal(text, &answer) })
	return answer.Latest, err
}

// noteLoss remembers which people a restore from the store, as it is from now on, must not bring back.
func (e *eraser) noteLoss() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hiddenAtLoss = maps.Clone(e.hidden)
}

// checkErasures comes between two faults. An operator may have put back a backup, which has erased records until its node has
// run for a while, so such runs check the disks only at their end.
func (r *run) checkErasures() {
	if r.eraser == nil {
		return
	}

	r.eraser.report(r)
	if r.operated() {
		return
	}
	if err := r.eraser.checkDisks(r); err != nil {
		r.problem("%v", err)
	}
}

// report passes on what the reader has found.
func (e *eraser) report(r *run) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, problem := range e.problems {
		r.problem("%s", problem)
	}
	e.problems = nil
}

// checkDisks looks for the records of the erasures that are done.
func (e *eraser) checkDisks(r *run) error {
	image := r.newestImage()
	if image == nil {
		return nil
	}

	e.mu.Lock()
	done := map[string]bool{}
	for marker, id := range e.accepted {
		entry := image.Erasure(id)
		done[marker] = entry != nil && entry.Done()
	}
	e.mu.Unlock()

	var found error
	for _, m := range r.c.Running() {
		remains.Files(m.disk, ".", func(name string, data []byte) {
			if strings.HasPrefix(name, unmountedPrefix) { // that volume is no longer in the machine
				return
			}

			for _, marker := range markersIn(data) {
				if done[marker] && image.Broker(m.ID) != nil {
					found = fmt.Errorf("erased-on-disk: the erasure of %s is done, and %s has it in %s", marker, m.Name, name)
				}
			}
		})
	}
	return found
}

// markersIn returns the markers in some bytes, compressed or not.
func markersIn(data []byte) (found []string) {
	remains.Texts(data, func(text []byte) {
		if bytes.Contains(text, []byte("<erased")) {
			found = append(found, markerPattern.FindAllString(string(text), -1)...)
		}
	})
	return found
}

// finish waits until all erasures are done, and reports all problems. The writer has stopped, and the cluster has healed.
func (e *eraser) finish(r *run) {
	cl := e.load.commands("lasteraser")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	var pending []erasures.Erasure
	if err := erasures.Await(ctx, cl, erasing.Filter{}, func(all []erasures.Erasure) { pending = all }); err != nil {
		r.problem("erasure-stalled: %v; %+v", err, pending[:min(len(pending), 1)])
		return
	}

	// A node with a disk from a backup may still be at work.
	err := e.checkAtRest(ctx, r, cl)
	for began := time.Now(); err != nil && time.Since(began) < outageLimit; err = e.checkAtRest(ctx, r, cl) {
		time.Sleep(time.Second)
	}
	if err != nil {
		r.problem("%v", err)
	}

	e.report(r)
	r.say("%d people were erased", len(e.accepted))
}

// checkAtRest compares every replica and every disk with what was written and erased.
func (e *eraser) checkAtRest(ctx context.Context, r *run, cl *client.Client) error {
	gone := map[string]bool{}
	for marker := range e.accepted {
		gone[marker] = true
	}

	for _, name := range []string{erasedTopic, erasedState} {
		topic, err := topics.FindOne(ctx, cl, name)
		if err != nil {
			return err
		}

		for _, p := range topic.Partitions {
			for _, broker := range p.Replicas {
				got, err := readReplica(ctx, cl.Client, topic, p.Partition, broker)
				if err == nil {
					err = e.checkRecords(name, p.Partition, got.records, math.MaxInt64, gone)
				}
				if err != nil {
					return fmt.Errorf("%w, on broker %d", err, broker)
				}
			}
		}
	}
	return e.checkDisks(r)
}

// checkRestored checks the partitions of a restore point.
func (e *eraser) checkRestored(restored map[string][]*kgo.Record) error {
	for _, topic := range []string{erasedTopic, erasedState} {
		for partition := range int32(erasedPartitions) {
			got := restored[keyOf(topic, partition)]

			// The deletes that a restore appends are not among the records that were written.
			end := int64(0)
			for _, r := range got {
				if r.Value != nil {
					end = r.Offset
				}
			}

			if err := e.checkRecords(topic, partition, got, end, e.hiddenAtLoss); err != nil {
				return fmt.Errorf("erased-restored: %w", err)
			}
		}
	}
	return nil
}

// checkRecords expects none of the people that are gone, and below end all who were never to be erased.
func (e *eraser) checkRecords(topic string, partition int32, got []*kgo.Record, end int64, gone map[string]bool) error {
	key := keyOf(topic, partition)
	byOffset := map[int64]string{}
	for _, r := range got {
		value := string(r.Value)
		switch marker := markerPattern.FindString(value); {
		case r.Value == nil:
		case gone[marker]:
			return fmt.Errorf("erased-returned: %s has %s at offset %d", key, marker, r.Offset)
		case e.acked[key][r.Offset] != value && slices.Contains(slices.Collect(maps.Values(e.acked[key])), value):
			return fmt.Errorf("erased-duplicate: %s has %.30s at offset %d too", key, value, r.Offset)
		}
		byOffset[r.Offset] = value
	}

	replaced := map[string]bool{}
	for _, offset := range slices.Backward(slices.Sorted(maps.Keys(e.acked[key]))) {
		value := e.acked[key][offset]
		marker := markerPattern.FindString(value)

		mayBeGone := isErasedMarker(marker) || topic == erasedState && replaced[marker]
		if offset < end && !mayBeGone && byOffset[offset] != value {
			return fmt.Errorf("erased-other: %s has %.30q at offset %d, and %.30q was acknowledged",
				key, byOffset[offset], offset, value)
		}
		replaced[marker] = true
	}
	return nil
}

// isErasedMarker is person.isErased for a marker.
func isErasedMarker(marker string) bool { return marker[len(marker)-2]%2 == 1 }
