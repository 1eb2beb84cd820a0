package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const topicName = "orders"

var tableName = connect.TableName{Namespace: []string{"default"}, Name: topicName}

// fixture is a topic, a warehouse in memory, and what a worker remembers. It needs a bubble of synctest.
type fixture struct {
	*testing.T
	memory *objectstore.Memory
	store  *faultyStore
	config map[string]string
	limits limits

	topic   connect.Topic
	restore connect.Restore
	cluster connect.Cluster
	// logs has the records of each partition. A zero Topic stands for a transaction's marker.
	logs   [][]connect.Record
	groups map[int32]committedOffset

	// The reader parses each file once, by its location.
	manifests map[string][]ice.ManifestEntry
	files     map[string][]row

	mu       sync.Mutex // guards what follows
	accepted map[string]bool
	losses   []connect.Loss
	warnings []string
}

type committedOffset struct {
	next int64
	note string
}

func inBubble(t *testing.T, partitions int, policy string, test func(*fixture)) {
	t.Setenv("TMPDIR", t.TempDir())

	synctest.Test(t, func(t *testing.T) {
		memory := objectstore.NewMemory()
		test(&fixture{
			T:         t,
			memory:    memory,
			store:     &faultyStore{Store: memory},
			config:    map[string]string{prefixCatalog + "warehouse": "s3://lake"},
			limits:    defaultLimits(),
			topic:     connect.Topic{ID: "first", CleanupPolicy: policy},
			logs:      make([][]connect.Record, partitions),
			groups:    map[int32]committedOffset{},
			accepted:  map[string]bool{},
			manifests: map[string][]ice.ManifestEntry{},
			files:     map[string][]row{},
		})
	})
}

func (f *fixture) sink(store objectstore.Store) Sink {
	return Sink{limits: &f.limits, openCatalog: func(connect.Env) (catalog.Catalog, error) {
		return catalog.InWarehouse(warehouse.Over(store), "s3://lake"), nil
	}}
}

// catalog returns a catalog without faults, as another program has it.
func (f *fixture) catalog() catalog.Catalog {
	return catalog.InWarehouse(warehouse.Over(f.memory), "s3://lake")
}

// load returns nil if the table does not exist.
func (f *fixture) load() *catalog.Table {
	f.Helper()
	t, err := f.catalog().Load(f.Context(), tableName)
	if !errors.Is(err, catalog.ErrNoTable) {
		f.must(err)
	}
	return t
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) wantError(err error, part string) {
	f.Helper()
	if err == nil || !strings.Contains(err.Error(), part) || connect.IsRetriable(err) {
		f.Fatalf("the error is %v, and should fail the task with %q", err, part)
	}
}

func (f *fixture) env() connect.Env {
	config, err := Sink{}.Definition().Parse(f.config)
	f.must(err)

	return connect.Env{
		Name:   "lake",
		Config: config,
		Logger: slog.New(slog.DiscardHandler),
		ShowWarning: func(text string) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.warnings = append(f.warnings, text)
		},
		CheckLoss: func(l connect.Loss) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.accepted[l.Position] {
				return nil
			}
			f.losses = append(f.losses, l)
			return &l
		},
	}
}

// accept accepts the last loss.
func (f *fixture) accept() { f.accepted[f.losses[len(f.losses)-1].Position] = true }

func (f *fixture) produce(partition int32, key, value any) {
	r := connect.Record{Topic: topicName, Key: key, Value: value, Timestamp: time.Now()}
	if s, ok := key.(*connect.Struct); ok {
		r.KeySchema = s.Schema
	}
	if s, ok := value.(*connect.Struct); ok {
		r.ValueSchema = s.Schema
	}

	r.Origin = connect.Position{TopicPartition: partitionOf(partition), Offset: int64(len(f.logs[partition]))}
	f.logs[partition] = append(f.logs[partition], r)
}

func (f *fixture) produceMarker(partition int32) {
	f.logs[partition] = append(f.logs[partition], connect.Record{})
}

func partitionOf(partition int32) connect.TopicPartition {
	return connect.TopicPartition{Topic: topicName, Partition: partition}
}

func (f *fixture) describeTopic(context.Context, string) (connect.Topic, error) {
	topic := f.topic
	topic.Starts = make([]int64, len(f.logs))
	for _, log := range f.logs {
		topic.Ends = append(topic.Ends, int64(len(log)))
	}
	return topic, nil
}

// worker calls a task as a worker does.
type worker struct {
	f    *fixture
	task *task
	next map[connect.TopicPartition]int64

	tolerates bool
	// deadLetters are written once Put has succeeded.
	rejected, deadLetters []connect.Position
	// isZombie says that the group has given the partitions to another task.
	isZombie bool
}

// open returns a worker without partitions.
func (f *fixture) open() *worker {
	w := &worker{f: f, next: map[connect.TopicPartition]int64{}}

	opened, err := f.sink(f.store).OpenSink(f.Context(), connect.SinkEnv{
		Env:         f.env(),
		Cluster:     f.cluster,
		FindTopic:   f.describeTopic,
		FindRestore: func(context.Context, connect.TopicPartition) (connect.Restore, error) { return f.restore, nil },
		Reject: func(r connect.Record, reason error) error {
			if !w.tolerates {
				return fmt.Errorf("bad record at %d: %w", r.Origin.Offset, reason)
			}
			w.rejected = append(w.rejected, r.Origin)
			return nil
		},
	})
	f.must(err)

	w.task = opened.(*task)
	f.Cleanup(w.kill)
	return w
}

// start returns a worker with all partitions.
func (f *fixture) start() (*worker, error) {
	w := f.open()

	var all []int32
	for partition := range f.logs {
		all = append(all, int32(partition))
	}
	return w, w.assign(all...)
}

// run copies all records with a new task, and kills it.
func (f *fixture) run() error {
	w, err := f.start()
	defer w.kill()

	if err != nil {
		return err
	}
	return w.drain()
}

func (w *worker) kill() {
	if w.task != nil {
		w.f.must(w.task.Close())
		w.task = nil
	}
}

func retry(call func() error) error {
	err := call()
	for connect.IsRetriable(err) {
		<-time.After(100 * time.Millisecond)
		err = call()
	}
	return err
}

func (w *worker) assign(partitions ...int32) error {
	var names []connect.TopicPartition
	for _, partition := range partitions {
		names = append(names, partitionOf(partition))
		if group, ok := w.f.groups[partition]; ok {
			w.task.Adopt(partitionOf(partition), group.next, group.note)
		}
	}

	return retry(func() error {
		starts, err := w.task.Assign(w.f.Context(), names)
		for _, name := range names {
			start, isChosen := starts[name]
			if !isChosen {
				start = w.f.groups[name.Partition].next
			}
			if err == nil {
				w.next[name] = start
			}
		}
		return err
	})
}

func (w *worker) revoke(partition int32) {
	delete(w.next, partitionOf(partition))
	w.task.Forget(partitionOf(partition))
	w.task.Revoke([]connect.TopicPartition{partitionOf(partition)})
}

// poll puts at most so many records of each partition.
func (w *worker) poll(most int) error {
	var batch []connect.Record
	next := maps.Clone(w.next)

	for _, name := range slices.SortedFunc(maps.Keys(next), func(a, b connect.TopicPartition) int {
		return int(a.Partition - b.Partition)
	}) {
		log := w.f.logs[name.Partition]
		end := min(next[name]+int64(most), int64(len(log)))

		for _, r := range log[next[name]:end] {
			if r.Topic != "" {
				batch = append(batch, r)
			}
		}
		next[name] = end
	}

	err := retry(func() error {
		w.rejected = nil
		if len(batch) == 0 {
			return nil
		}
		return w.task.Put(w.f.Context(), batch)
	})
	if err == nil {
		w.next, w.deadLetters = next, append(w.deadLetters, w.rejected...)
	}
	return err
}

func (w *worker) flush() error {
	defer synctest.Wait() // for the maintenance

	return retry(func() error {
		stored, err := w.task.Flush(w.f.Context(), maps.Clone(w.next))
		for name, offset := range stored {
			if !w.isZombie {
				w.f.groups[name.Partition] = committedOffset{next: offset, note: w.task.Note(name)}
			}
		}
		return err
	})
}

// drain puts all records, and commits them.
func (w *worker) drain() error {
	if err := w.poll(1 << 30); err != nil {
		return err
	}

	<-time.After(time.Minute)
	return w.flush()
}

// maintain lets the maintenance do all that is due.
func (w *worker) maintain() {
	w.f.Helper()
	w.f.must(w.flush())
	for w.task.maintainer.job != nil {
		w.f.must(w.flush())
	}
}

// faultyStore fails requests at random: before they arrive, after they have, or while they are still on their way.
type faultyStore struct {
	objectstore.Store

	mu     sync.Mutex // guards what follows
	random *rand.Rand // nil for no faults
	late   []func()
}

var errUnavailable = &objectstore.Error{Store: "memory", Reason: objectstore.ErrThrottled}

// fault returns 0 for none, 1 to fail before the request, 2 after it, and 3 to delay it.
func (s *faultyStore) fault(oneIn int) int {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.random == nil || s.random.IntN(oneIn) > 0 {
		return 0
	}
	return 1 + s.random.IntN(3)
}

func (s *faultyStore) setFaults(random *rand.Rand) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.random = random
}

// deliver lets the delayed requests arrive.
func (s *faultyStore) deliver() {
	s.mu.Lock()
	late := s.late
	s.late = nil
	s.mu.Unlock()

	for _, request := range late {
		request()
	}
}

func (s *faultyStore) Replace(ctx context.Context, key, version string, data []byte) error {
	switch s.fault(4) {
	case 0:
		if s.fault(3) != 0 {
			s.deliver() // overtakes this one
		}
		return s.Store.Replace(ctx, key, version, data)
	case 2:
		_ = s.Store.Replace(ctx, key, version, data)
	case 3:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.late = append(s.late, func() { _ = s.Store.Replace(context.Background(), key, version, data) })
	}
	return errUnavailable
}

func (s *faultyStore) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	switch s.fault(25) {
	case 0:
		return s.Store.Put(ctx, key, body, size)
	case 2:
		_ = s.Store.Put(ctx, key, body, size)
	}
	return errUnavailable
}

func (s *faultyStore) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	if s.fault(50) != 0 {
		return nil, errUnavailable
	}
	return s.Store.Get(ctx, key, limit)
}

func (s *faultyStore) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if s.fault(50) != 0 {
		return errUnavailable
	}
	return s.Store.GetRange(ctx, key, offset, into)
}
