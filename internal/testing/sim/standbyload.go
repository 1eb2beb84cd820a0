package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/produce"
)

// The job of a standby's run reads numbers from inputTopic. In one transaction with its offsets, it writes each to the other
// topics.
const (
	inputTopic   = "input"   // gets more partitions
	resultTopic  = "results" // likewise
	auditTopic   = "audit"   // never changes
	journalTopic = "journal" // is trimmed
	countsTopic  = "counts"  // is compacted, and has how many numbers each key has had; the job restores its state from it
	branchPrefix = "branch-" // begins the topics that are created meanwhile; each number goes to one of them

	jobGroup = "job"
	// workers share the partitions of the input. Each has one partition of countsTopic.
	workers = 2
	// mostPartitions limits the topics that grow.
	mostPartitions = 4
)

func (s *standbyRun) createTopics() error {
	return errors.Join(
		s.old.create(inputTopic, workers),
		s.old.create(resultTopic, workers),
		s.old.create(auditTopic, 1),
		s.old.create(journalTopic, 1, "segment.ms=2000"),
		s.old.create(countsTopic, workers, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01"),
		s.old.create(branchPrefix+"0", 1),
	)
}

// listTopics asks a broker for all topics, past the client's cache.
func listTopics(ctx context.Context, cl *kgo.Client) (map[string]kmsg.MetadataResponseTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}

	topics := map[string]kmsg.MetadataResponseTopic{}
	for _, t := range response.Topics {
		topics[*t.Topic] = t
	}
	return topics, nil
}

func numbered(topic string, partition int32, key string, number, value int64) *kgo.Record {
	return &kgo.Record{
		Topic:     topic,
		Partition: partition,
		Key:       []byte(key),
		Value:     strconv.AppendInt(nil, value, 10),
		Headers:   []kgo.RecordHeader{{Key: "number", Value: strconv.AppendInt(nil, number, 10)}},
	}
}

// countKey returns the key under which a number of an input partition is counted. Some keys are rare.
func countKey(partition int32, number int64) string {
	if number%16 == 0 {
		return fmt.Sprint(partition, "/rare", number/16%4)
	}
	return fmt.Sprint(partition, "/", number%3)
}

// startLoad runs the job in the primary, and a writer of its input if there is to be more.
func (s *standbyRun) startLoad(withInput bool) {
	side, dice := s.primary, s.newDice()
	s.load.start(s.late, func(ctx context.Context) {
		var running sync.WaitGroup
		keepRunning := func(name string, life func(context.Context, *rand.Rand) error) {
			dice := rand.New(rand.NewPCG(dice.Uint64(), 0))
			running.Go(func() {
				for backoff.Sleep(ctx, 200*time.Millisecond) {
					if err := life(ctx, dice); err != nil && ctx.Err() == nil {
						s.say("%s tries again: %.200v", name, err)
						backoff.Sleep(ctx, time.Second)
					}
				}
			})
		}

		for index := range int32(workers) {
			keepRunning(fmt.Sprint("worker ", index), func(ctx context.Context, dice *rand.Rand) error {
				return (&worker{standbyRun: s, side: side, index: index, dice: dice}).run(ctx)
			})
		}
		if withInput {
			keepRunning("the writer", func(ctx context.Context, dice *rand.Rand) error { return s.writeInput(ctx, side, dice) })
		}
		running.Wait()
	})
}

// writeInput writes some numbers with one producer.
func (s *standbyRun) writeInput(ctx context.Context, side *run, dice *rand.Rand) error {
	cl := side.load.client("writer", kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	defer context.AfterFunc(ctx, cl.Close)()

	topics, err := listTopics(ctx, cl)
	partitions := int32(len(topics[inputTopic].Partitions))
	for i := 0; i < 40 && err == nil && partitions > 0; i++ {
		number := s.numbers.Add(1)
		if err = cl.ProduceSync(ctx, numbered(inputTopic, dice.Int32N(partitions), "", number, number)).FirstErr(); err == nil {
			s.acknowledge(s.inputs, number)
		}
		backoff.Sleep(ctx, time.Duration(dice.IntN(500))*time.Millisecond)
	}
	return err
}

func (s *standbyRun) acknowledge(in map[int64]time.Time, number int64) {
	s.factsMu.Lock()
	defer s.factsMu.Unlock()
	in[number] = time.Now()
}

// worker is one life of a part of the job. It is no member of its group, so nothing shields its offsets from the mirror.
type worker struct {
	*standbyRun
	side  *run
	index int32
	dice  *rand.Rand

	producer  *produce.Writer
	topics    map[string]kmsg.MetadataResponseTopic
	positions map[int32]int64
	counts    map[string]int64
}

// run processes the input until a transaction is aborted, abandoned or fails.
func (w *worker) run(ctx context.Context) (err error) {
	name := fmt.Sprint("worker", w.index)
	connect := func(more ...kgo.Opt) (*kgo.Client, error) { return w.side.load.client(name, more...), nil }
	w.producer, err = produce.Open(ctx, produce.Options{Connect: connect, TransactionalID: name, Timeout: txnTimeout})
	if err != nil {
		return err
	}
	defer w.producer.Close()
	defer context.AfterFunc(ctx, w.producer.Close)()

	if err := w.restore(ctx); err != nil {
		return err
	}

	for range 30 { // the next life sees new topics and partitions
		backoff.Sleep(ctx, time.Duration(w.dice.IntN(400))*time.Millisecond)
		if committed, err := w.transact(ctx); !committed {
			return err
		}
	}
	return nil
}

// restore reads the offsets and the counts that the worker's earlier lives have committed.
func (w *worker) restore(ctx context.Context) (err error) {
	cl := w.producer.Client()
	if w.topics, err = listTopics(ctx, cl); err != nil {
		return err
	}
	if w.positions, err = jobOffsets(ctx, cl); err != nil {
		return err
	}

	v, err := readPartition(ctx, cl, countsTopic, w.index, 0, committedLevel, true)
	if err == nil && v.stable < v.high {
		err = errors.New("the counts have an open transaction")
	}

	w.counts = map[string]int64{}
	for _, r := range v.records {
		w.counts[string(r.Key)], _ = strconv.ParseInt(string(r.Value), 10, 64)
	}

	// A coordinator or a leader that was replaced without knowing it answers with an older state. It cannot acknowledge a
	// write, so the state counts only if a transaction has touched both, and they then say the same.
	if err != nil {
		return err
	}
	return w.confirmState(ctx, v)
}

// confirmState aborts a transaction, and fails if the counts or the offsets then turn out to be newer than those that were read.
func (w *worker) confirmState(ctx context.Context, counts view) error {
	var written int64
	probe := w.producer.Topic(countsTopic, produce.MaxBatchBytes, func(_ int32, offset int64, _ []int64) { written = offset })
	w.producer.Append(ctx, probe, numbered(countsTopic, w.index, "aborted", 0, 0))
	if err := w.producer.Flush(ctx); err != nil {
		return err
	}
	if written != counts.high {
		return errors.New("the counts were read from a former leader")
	}

	if err := w.addOffset(ctx, w.index, 0); err != nil {
		return err
	}
	if err := w.producer.Abort(ctx); err != nil {
		return err
	}

	positions, err := jobOffsets(ctx, w.producer.Client())
	for partition, at := range positions {
		if partition%workers == w.index && at != w.positions[partition] {
			return errors.New("the offsets were read from a former coordinator")
		}
	}
	return err
}

// jobOffsets returns the job's offsets once no transaction has any.
func jobOffsets(ctx context.Context, cl *kgo.Client) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()

	for {
		fetched, err := kadm.NewClient(cl).FetchOffsets(kadm.RequireStable(ctx), jobGroup)
		err = errors.Join(err, fetched.Error())
		if errors.Is(err, kerr.UnstableOffsetCommit) && backoff.Sleep(ctx, 70*time.Millisecond) {
			continue
		}
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, err
		}

		offsets := map[int32]int64{}
		for partition, o := range fetched[inputTopic] {
			offsets[partition] = max(o.At, 0)
		}
		return offsets, nil
	}
}

// transact processes some numbers of one partition. It reports false if the worker's state is no longer the committed one.
func (w *worker) transact(ctx context.Context) (committed bool, err error) {
	partition := w.index + workers*w.dice.Int32N(mostPartitions/workers)
	if int(partition) >= len(w.topics[inputTopic].Partitions) {
		partition = w.index
	}

	v, err := readPartition(ctx, w.producer.Client(), inputTopic, partition, w.positions[partition], committedLevel, false)
	if err != nil || len(v.records) == 0 {
		return err == nil, err
	}

	records := v.records[:min(len(v.records), 1+w.dice.IntN(20))]
	for _, r := range records {
		w.process(ctx, partition, numberOf(r))
	}
	if err := w.producer.Flush(ctx); err != nil {
		return false, err
	}

	w.positions[partition] = records[len(records)-1].Offset + 1
	if err := w.addOffset(ctx, partition, w.positions[partition]); err != nil {
		return false, err
	}

	backoff.Sleep(ctx, time.Duration(w.dice.IntN(300))*time.Millisecond)
	switch w.dice.IntN(20) {
	case 0:
		return false, nil
	case 1:
		return false, w.producer.Abort(ctx)
	}

	if err := w.producer.Commit(ctx); err != nil {
		return false, err
	}
	for _, r := range records {
		w.acknowledge(w.results, numberOf(r))
	}
	return true, nil
}

func (w *worker) process(ctx context.Context, partition int32, number int64) {
	write := func(topic string, partition int32, key string, value int64) {
		w.producer.Append(ctx, w.producer.Topic(topic, produce.MaxBatchBytes, nil),
			numbered(topic, partition, key, number, value))
	}

	branches := slices.DeleteFunc(slices.Sorted(maps.Keys(w.topics)), func(name string) bool {
		return !strings.HasPrefix(name, branchPrefix)
	})
	branches = append(branches, branchPrefix+"0")
	write(branches[w.dice.IntN(len(branches))], 0, "", number)
	write(resultTopic, w.dice.Int32N(int32(max(len(w.topics[resultTopic].Partitions), 1))), "", number)
	write(auditTopic, 0, "", number)
	write(journalTopic, 0, "", number)

	key := countKey(partition, number)
	w.counts[key]++
	write(countsTopic, w.index, key, w.counts[key])
}

func (w *worker) addOffset(ctx context.Context, partition int32, offset int64) error {
	return w.producer.AddOffsets(ctx, produce.Offsets{Group: jobGroup, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
		Topic:      inputTopic,
		TopicID:    w.topics[inputTopic].TopicID,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset, LeaderEpoch: -1}},
	}}})
}

// changeTopics returns a routine that creates topics and partitions in the primary, and trims the journal.
func (s *standbyRun) changeTopics(side *run, dice *rand.Rand) func(context.Context) {
	s.created = nil

	return func(ctx context.Context) {
		admin := kadm.NewClient(s.clients[side])
		for backoff.Sleep(ctx, time.Duration(dice.IntN(10_000))*time.Millisecond) {
			switch dice.IntN(8) {
			case 0:
				name := fmt.Sprint(branchPrefix, s.numbers.Add(1))
				_, err := admin.CreateTopic(ctx, 1, 3, nil, name)
				s.created = append(s.created, name)
				s.say("create %s: %v", name, err)
				s.count("new topic")
			case 1:
				name, size := []string{inputTopic, resultTopic}[dice.IntN(2)], workers+1+dice.IntN(mostPartitions-workers)
				results, err := admin.UpdatePartitions(ctx, size, name)
				s.say("give %s %d partitions: %v", name, size, errors.Join(err, results.Error()))
				s.count("new partitions")
			default:
				s.say("trim: %v", s.trim(ctx, side, dice))
			}
		}
	}
}

// trim deletes nearly all of the journal that the standby has, which is more than its cut has.
func (s *standbyRun) trim(ctx context.Context, side *run, dice *rand.Rand) error {
	copied, err := readPartition(ctx, s.clients[s.other(side)], journalTopic, 0, 0, uncommittedLevel, true)
	if err != nil {
		return err
	}
	original, err := readPartition(ctx, s.clients[side], journalTopic, 0, 0, uncommittedLevel, true)
	if err != nil {
		return err
	}

	offset := max(min(copied.high, original.stable)-dice.Int64N(30), 0)
	s.factsMu.Lock()
	for _, r := range original.records {
		if r.Offset < offset {
			s.trims[numberOf(r)] = true
		}
	}
	s.factsMu.Unlock()

	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: journalTopic, At: offset})
	results, err := kadm.NewClient(s.clients[side]).DeleteRecords(ctx, offsets)
	return errors.Join(err, results.Error())
}
