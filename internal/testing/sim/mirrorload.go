package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/produce"
)

// The topics of a mirrored run, besides paid with its transactions and the compacted one.
const (
	plainTopic = "plain"
	lossyTopic = "lossy"
)

// probeTopic is in both clusters, and is not mirrored. An offset in it shows that a coordinator can write.
const probeTopic = "__probe"

// hastyRetention is how long plainTopic keeps records in a hasty run.
const hastyRetention = 25 * time.Second

// application is a topic with a writer, a group that reads it, and an operator who moves them between the clusters. Each record
// has a number, and the numbers increase in each partition.
type application struct {
	m          *mirrorRun
	topic      string
	partitions int32
	config     []string
	steps      []step
	// compacted, transactional and trimmed say what happens in the topic.
	compacted, transactional, trimmed bool

	numbers atomic.Int64
	waiting atomic.Pointer[string] // what the operator waits for

	// The rest belongs to whoever has sent to turn, or to a writer or reader that it has started.
	turn           chan struct{}
	dice           *rand.Rand
	clients        map[*run]*kgo.Client
	writer, reader routine
	// original is the cluster that is written to, and groupIn the one that the group runs in, or nil if there is none.
	original, groupIn *run
	// inherited says that the copy was the original before.
	inherited bool
	// elections has the last number before each unclean election since the copy was empty.
	elections []int64
	// processed has the greatest number that the group has processed in each partition.
	processed map[int32]int64

	mu sync.Mutex // guards what follows
	// acked are the records that the original must have, unless they have expired or are overwritten.
	acked []*kgo.Record
	// latest has the number of each key's last write.
	latest map[string]int64
}

func newApplication(m *mirrorRun, topic string, partitions int32, config ...string) *application {
	return &application{
		m:          m,
		topic:      topic,
		partitions: partitions,
		config:     config,
		steps:      allSteps(),
		turn:       make(chan struct{}, 1),
		dice:       rand.New(rand.NewPCG(m.seed, uint64(320+int(topic[0])+int(topic[1])))),
		clients:    map[*run]*kgo.Client{m.old: m.old.load.client(topic), m.home: m.home.load.client(topic)},
		original:   m.old,
		processed:  map[int32]int64{},
		latest:     map[string]int64{},
	}
}

func newApplications(m *mirrorRun) []*application {
	retention, tombstones := time.Hour, time.Hour
	if m.hasty {
		retention, tombstones = hastyRetention, 8*time.Second
	}

	plain := newApplication(m, plainTopic, 3, "segment.ms=2000", fmt.Sprint("retention.ms=", retention.Milliseconds()))
	plain.trimmed = true
	plain.steps = append(plain.steps, (*application).trim, (*application).trim)

	payments := newApplication(m, paid, 2)
	payments.transactional = true

	table := newApplication(m, kept, 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01",
		fmt.Sprint("delete.retention.ms=", tombstones.Milliseconds()))
	table.compacted = true

	all := []*application{plain, payments, table}
	for _, a := range all {
		a.groupIn = m.old
	}
	return all
}

// routine is a goroutine that can be stopped. The zero value has none.
type routine struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (t *routine) start(ctx context.Context, f func(context.Context)) {
	t.stop()
	ctx, t.cancel = context.WithCancel(ctx)
	t.running.Go(func() { f(ctx) })
}

func (t *routine) stop() {
	if t.cancel != nil {
		t.cancel()
		t.running.Wait()
	}
}

func numberOf(r *kgo.Record) int64 {
	if len(r.Headers) == 0 {
		return 0 // a marker
	}
	n, _ := strconv.ParseInt(string(r.Headers[0].Value), 10, 64)
	return n
}

func (a *application) newRecord(dice *rand.Rand) *kgo.Record {
	number := a.numbers.Add(1)
	text := strconv.AppendInt(nil, number, 10)
	r := &kgo.Record{Topic: a.topic, Partition: dice.Int32N(a.partitions), Key: text, Value: text}
	r.Headers = []kgo.RecordHeader{{Key: "number", Value: text}}

	if a.compacted {
		r.Key = fmt.Append(nil, "key", dice.IntN(1+dice.IntN(20)))
		if dice.IntN(5) == 0 {
			r.Value = nil
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.latest[string(r.Key)] = number
	return r
}

func (a *application) acknowledge(records ...*kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.acked = append(a.acked, records...)
}

// session is one producer after another in the original's cluster.
type session struct {
	*application
	side     *run
	dice     *rand.Rand
	client   *kgo.Client     // or nil
	producer *produce.Writer // of a transactional application; it owns client
	// unwritten has the producer's records that have no offset yet, by partition.
	unwritten map[int32][]*kgo.Record
}

func (a *application) newSession() *session {
	return &session{application: a, side: a.original, dice: rand.New(rand.NewPCG(a.dice.Uint64(), 0))}
}

func (s *session) connect(ctx context.Context) (err error) {
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.SnappyCompression(), kgo.Lz4Compression()}
	opts := []kgo.Opt{kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProduceRequestTimeout(5 * time.Second), kgo.ProducerBatchCompression(codecs[s.dice.IntN(len(codecs))])}
	connect := func(more ...kgo.Opt) (*kgo.Client, error) {
		s.client = s.side.load.client(s.topic+"-writer", append(more, opts...)...)
		return s.client, nil
	}
	if !s.transactional {
		_, err = connect()
		return err
	}

	s.producer, err = produce.Open(ctx, produce.Options{Connect: connect, TransactionalID: "payer", Timeout: txnTimeout})
	if err != nil {
		s.client = nil
	}
	return err
}

func (s *session) close() {
	if s.producer != nil {
		s.producer.Close()
	} else if s.client != nil {
		s.client.Close()
	}
	s.producer, s.client = nil, nil
}

// noteOffsets implements produce.OnWritten.
func (s *session) noteOffsets(partition int32, offset int64, timestamps []int64) {
	for i := range timestamps {
		s.unwritten[partition][i].Offset = offset + int64(i)
	}
	s.unwritten[partition] = s.unwritten[partition][len(timestamps):]
}

// burst writes some records, and waits for the result. A transaction may also be aborted, or be left to time out.
func (s *session) burst(ctx context.Context) (err error) {
	if s.client == nil {
		if err := s.connect(ctx); err != nil {
			return err
		}
	}
	defer context.AfterFunc(ctx, s.client.Close)()

	records := make([]*kgo.Record, 1+s.dice.IntN(6))
	for i := range records {
		records[i] = s.newRecord(s.dice)
	}

	if s.transactional {
		err = s.transact(ctx, records)
	} else {
		for _, result := range s.client.ProduceSync(ctx, records...) {
			if err = errors.Join(err, result.Err); result.Err == nil {
				s.acknowledge(result.Record)
			}
		}
	}

	if err != nil {
		s.close()
	}
	return err
}

func (s *session) transact(ctx context.Context, records []*kgo.Record) error {
	s.unwritten = map[int32][]*kgo.Record{}
	for _, r := range records {
		s.unwritten[r.Partition] = append(s.unwritten[r.Partition], r)
	}

	topic := s.producer.Topic(s.topic, produce.MaxBatchBytes, s.noteOffsets)
	for _, r := range records {
		s.producer.Append(ctx, topic, r)
	}
	if err := s.producer.Flush(ctx); err != nil {
		return err
	}

	time.Sleep(time.Duration(s.dice.IntN(1000)) * time.Millisecond)
	switch s.dice.IntN(10) {
	case 0:
		s.close()
		return nil
	case 1, 2:
		return s.producer.Abort(ctx)
	}

	err := s.producer.Commit(ctx)
	if err == nil {
		s.acknowledge(records...)
	}
	return err
}

func (a *application) writeBacklog(ctx context.Context) error {
	s := a.newSession()
	defer s.close()

	for range a.dice.IntN(30) {
		if err := s.burst(ctx); err != nil {
			return err
		}
		if a.compacted {
			time.Sleep(200 * time.Millisecond)
		}
	}
	return nil
}

// writeSome writes some bursts while no writer runs.
func (a *application) writeSome(bursts int) {
	s := a.newSession()
	defer s.close()

	for range bursts {
		for s.burst(a.m.late) != nil && backoff.Sleep(a.m.late, time.Second) {
		}
	}
}

// startWriter starts a writer that ends only after a burst without an error, so that none of its records can arrive later.
func (a *application) startWriter() {
	s := a.newSession()
	a.writer.start(a.m.late, func(ctx context.Context) {
		defer s.close()

		for a.m.late.Err() == nil {
			if err := s.burst(a.m.late); err != nil {
				a.m.say("%s: the writer tries again: %.200v", a.topic, err)
				time.Sleep(time.Second)
			} else if !backoff.Sleep(ctx, time.Duration(s.dice.IntN(1500))*time.Millisecond) {
				return
			}
		}
	})
}

func (a *application) group() string { return a.topic + "-readers" }

// startReader lets the group process committed records from its offsets on, and commit after each few.
func (a *application) startReader() {
	if a.groupIn == nil {
		return
	}

	side, dice := a.groupIn, rand.New(rand.NewPCG(a.dice.Uint64(), 0))
	a.reader.start(a.m.late, func(ctx context.Context) {
		positions, err := a.offsets(side)
		for ; err != nil && backoff.Sleep(ctx, time.Second); positions, err = a.offsets(side) {
		}

		for backoff.Sleep(ctx, time.Duration(dice.IntN(2000))*time.Millisecond) {
			partition := dice.Int32N(a.partitions)
			v, err := a.read(side, partition, positions[partition], committedLevel)
			if err != nil || len(v.records) == 0 {
				continue
			}

			last := v.records[len(v.records)-1-dice.IntN(min(len(v.records), 4))]
			a.processed[partition] = max(a.processed[partition], numberOf(last))
			positions[partition] = last.Offset + 1
			for a.commit(side, partition, last.Offset+1) != nil && backoff.Sleep(a.m.late, time.Second) {
			}
		}
	})
}

func (a *application) commit(side *run, partition int32, offset int64) error {
	ctx, cancel := context.WithTimeout(a.m.late, 10*time.Second)
	defer cancel()

	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: a.topic, Partition: partition, At: offset, LeaderEpoch: -1})
	return kadm.NewClient(a.clients[side]).CommitAllOffsets(ctx, a.group(), offsets)
}

// offsets returns the group's offsets in a cluster.
func (a *application) offsets(side *run) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(a.m.late, 10*time.Second)
	defer cancel()

	// A replaced coordinator still answers with old offsets, but cannot write. A member finds that out when it joins.
	admin := kadm.NewClient(a.clients[side])
	var probe kadm.Offsets
	probe.Add(kadm.Offset{Topic: probeTopic, LeaderEpoch: -1})
	if err := admin.CommitAllOffsets(ctx, a.group(), probe); err != nil {
		return nil, err
	}

	fetched, err := admin.FetchOffsets(ctx, a.group())
	if err = errors.Join(err, fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, err
	}

	offsets := map[int32]int64{}
	for partition, o := range fetched[a.topic] {
		offsets[partition] = max(o.At, 0)
	}
	return offsets, nil
}
