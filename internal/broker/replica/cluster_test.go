package replica_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

// cluster is some brokers in one process: their partitions on disks in memory, their Fetch, and the
// controller's decisions. Brokers reach each other without a network.
type cluster struct {
	t       *testing.T
	keys    *config.Set
	codecs  *record.Codecs
	brokers map[int32]*broker
	static  map[string]string
	dirs    int
	late    chan struct{} // closed once the timeouts of producers have passed

	deciding sync.Mutex // the controller makes one decision at a time
	env      controller.Env

	mu    sync.Mutex // guards the fields below
	image *metadata.Image
	cut   map[[2]int32]bool // links that are down, from one broker to another
	// intercept answers in the place of the controller, unless it returns nil. It may be nil.
	intercept func(q wire.Message) wire.Message
}

// broker is one broker of a cluster.
type broker struct {
	c     *cluster
	id    int32
	disk  *disk.Mem
	slow  *replica.SlowDisk // disk as the process has it
	set   *replica.Set
	table rpc.Table
	epoch int64
	log   replica.LockedBuffer
	// calls counts the requests that other brokers send to this one.
	calls atomic.Int32
	// previous proves to the controller that the broker still has everything: its machine kept running.
	previous int64
	life     context.Context // of the process, as others see it
	cut      func()          // nobody hears from the process any more
	stop     func()          // ends the process; the disk stays

	mu      sync.Mutex // guards the fields below, and is held while the set observes
	pending []change
	held    bool // does not learn of new metadata
	up      bool
}

type change struct {
	delta *metadata.Delta
	image *metadata.Image
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const sessionTimeout = 9 * time.Second

// newCluster starts brokers 1 to n, each in a rack of its own. static are key=value of their configuration files.
func newCluster(t *testing.T, n int, static ...string) *cluster {
	return newClusterWith(t, n, 1, static...)
}

// newClusterWith starts brokers with several log directories each.
func newClusterWith(t *testing.T, n, dirs int, static ...string) *cluster {
	keys, err := nodeconfig.Keys()
	must(t, err)
	c := &cluster{t: t, keys: keys, codecs: record.NewCodecs(2), static: map[string]string{}, dirs: dirs, late: make(chan struct{}), brokers: map[int32]*broker{}, image: metadata.New("cluster"), cut: map[[2]int32]bool{},
		env: controller.Env{Rand: rand.New(rand.NewPCG(1, 1)), Keys: keys, Defaults: controller.DefaultDefaults(), Sessions: new(controller.Sessions)}}
	c.apply(controller.Bootstrap()...)
	for _, kv := range static {
		key, value, _ := strings.Cut(kv, "=")
		c.static[key] = value
	}
	for id := range int32(n) {
		b := &broker{c: c, id: id + 1, disk: disk.NewMem(uint64(id)), held: true, previous: -1}
		c.brokers[b.id] = b
		for i := range dirs {
			must(t, commitlog.InitDir(b.disk, b.path(i), commitlog.Meta{ClusterID: "cluster", NodeID: b.id, DirectoryID: wire.UUID{0: byte(b.id), 1: byte(i), 15: 200}}))
		}
		b.start()
	}
	return c
}

// path returns the path of one of the broker's log directories.
func (b *broker) path(i int) string { return fmt.Sprint("/data", i) }

// start starts a broker on its disk, with a new broker epoch.
func (b *broker) start() {
	c, t := b.c, b.c.t
	log := slog.New(slog.NewTextHandler(io.MultiWriter(testLog{t, b.id}, &b.log), &slog.HandlerOptions{Level: slog.LevelInfo}))
	b.slow = &replica.SlowDisk{Mem: b.disk}
	b.slow.Attach()
	var dirs []*commitlog.Dir
	var ids []wire.UUID
	for i := range c.dirs {
		dir, err := commitlog.OpenDir(b.slow, b.path(i), commitlog.DirOptions{Logger: slog.New(slog.DiscardHandler), MinFree: -1, BallastBytes: -1})
		must(t, err)
		dirs, ids = append(dirs, dir), append(ids, dir.Meta().DirectoryID)
	}
	ctx, cancel := context.WithCancel(context.Background())
	life, cut := context.WithCancel(ctx)
	b.set = replica.New(replica.Config{
		NodeID: b.id, Dirs: dirs, Codecs: c.codecs, MaxLag: 10 * time.Second, SessionTimeout: sessionTimeout, TopicOptions: c.options, Logger: log,
		Limits: func(image *metadata.Image) replica.Limits {
			return replica.LimitsFrom(func(key string) string { return image.Config(metadata.BrokerResource, "")[key] })
		},
		Address: func(o *metadata.Broker) (string, bool) { return strconv.Itoa(int(o.ID)), true },
		Ask: func(_ context.Context, q wire.Message) (wire.Message, error) {
			if life.Err() != nil { // it may say what is true only on the disk that the process had
				return nil, errCut
			}
			return c.ask(b.id, q)
		},
		Epoch:   func() int64 { return b.epoch },
		InTouch: func(time.Time) bool { return true },
	})
	replica.Connect(b.set, b.dial)
	table := api.New(api.Deps{Nodes: auth.Nodes{Listeners: []string{""}}, Endpoint: func(o *metadata.Broker, _ *rpc.Conn) (string, int32, bool) {
		return fmt.Sprint("broker", o.ID), 9092, true
	}, NodeID: b.id, ClusterID: "cluster", Replicas: b.set, Codecs: c.codecs, Keys: c.keys, Static: c.static, Feed: c,
		Telemetry: telemetry.NewManager(telemetry.Options{Logger: log, Registerer: prometheus.NewRegistry()}), Logger: log, Registerer: prometheus.NewRegistry()})
	rack := fmt.Sprint("rack", b.id)
	q := &wire.BrokerRegistrationRequest{Rack: &rack, BrokerId: b.id, ClusterId: "cluster", IncarnationId: commitlog.NewDirectoryID(), LogDirs: ids, PreviousBrokerEpoch: b.previous}
	for _, f := range metadata.SupportedFeatures() {
		q.Features = append(q.Features, wire.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	a, err := c.ask(b.id, q)
	must(t, err)
	if e := a.(*wire.BrokerRegistrationResponse).ErrorCode; e != 0 {
		t.Fatalf("broker %d cannot register: %v", b.id, code.Error(e))
	}
	b.epoch = a.(*wire.BrokerRegistrationResponse).BrokerEpoch
	var wg sync.WaitGroup
	wg.Go(func() { _ = b.set.Run(ctx) })
	c.mu.Lock() // other brokers may be dialling
	b.table, b.life, b.cut = table, life, cut
	c.mu.Unlock()
	b.release()
	wg.Go(func() { _ = b.set.Replicate(ctx) })
	b.stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	t.Cleanup(b.stop)
	_, err = c.ask(b.id, &wire.BrokerHeartbeatRequest{BrokerId: b.id, BrokerEpoch: b.epoch, CurrentMetadataOffset: math.MaxInt64})
	must(t, err)
}

// crash ends a broker's process. With a power failure, its disk loses what was not synced. The controller
// notices at once.
func (b *broker) crash(seed uint64, power bool) {
	b.hold()
	b.mu.Lock()
	b.up = false
	b.mu.Unlock()
	b.cut()
	left := b.disk.Clone(seed) // the old process ends on the old disk
	b.previous = b.epoch
	if power {
		left.Crash()
		b.previous = -1
	}
	b.stop()
	b.disk = left
	must(b.c.t, b.c.decide(controller.Observe([]controller.Health{{Broker: b.id, Epoch: b.epoch}})))
}

type testLog struct {
	t  *testing.T
	id int32
}

func (l testLog) Write(p []byte) (int, error) {
	l.t.Logf("broker %d: %s", l.id, strings.TrimSpace(string(p)))
	return len(p), nil
}

// Image implements api.Feed.
func (c *cluster) Image() *metadata.Image {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.image
}

// Reached implements api.Feed.
func (c *cluster) Reached(context.Context, int64) error { return nil }

// apply commits records that the controller has not decided on.
func (c *cluster) apply(records ...metadata.Record) {
	c.t.Helper()
	c.deciding.Lock()
	defer c.deciding.Unlock()
	c.commit(records...)
}

// commit commits records, and tells all brokers that are not held. deciding is held.
func (c *cluster) commit(records ...metadata.Record) {
	c.t.Helper()
	c.mu.Lock()
	at, _ := c.image.Offset()
	image, delta, err := c.image.Apply(records, at+int64(len(records)), 1)
	if err != nil {
		c.mu.Unlock()
		c.t.Fatal(err)
	}
	c.image = image
	for _, b := range c.brokers {
		b.mu.Lock()
		b.pending = append(b.pending, change{delta, image})
		b.mu.Unlock()
	}
	c.mu.Unlock()
	for _, b := range c.brokers {
		b.learn()
	}
}

// learn applies the metadata that a broker has not seen yet.
func (b *broker) learn() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held || b.set == nil {
		return
	}
	if !b.up && len(b.pending) > 0 {
		last := b.pending[len(b.pending)-1].image // a new process begins with everything
		b.pending, b.up = []change{{last.Whole(), last}}, true
	}
	for _, ch := range b.pending {
		b.set.Observe(ch.delta, ch.image)
	}
	b.pending = nil
}

// hold keeps new metadata from a broker, and release gives it everything it has missed.
func (b *broker) hold() {
	b.mu.Lock()
	b.held = true
	b.mu.Unlock()
}

func (b *broker) release() {
	b.mu.Lock()
	b.held = false
	b.mu.Unlock()
	b.learn()
}

// ask has the controller decide on a request of a broker.
func (c *cluster) ask(from int32, q wire.Message) (wire.Message, error) {
	c.mu.Lock()
	if c.cut[[2]int32{from, 0}] {
		c.mu.Unlock()
		return nil, errCut
	}
	_, version := q.Versions()
	intercept := c.intercept
	c.mu.Unlock()
	if intercept != nil {
		if response := intercept(q); response != nil {
			return response, nil
		}
	}
	decide, err := controller.Decide(q, controller.Asker{Version: version, Broker: from})
	if err != nil {
		return nil, err
	}
	var response wire.Message
	err = c.decide(func(img *metadata.Image, env *controller.Env) (records []metadata.Record, _ wire.Message, err error) {
		records, response, err = decide(img, env)
		return records, response, err
	})
	return response, err
}

// decide commits a decision of the controller.
func (c *cluster) decide(d controller.Decision) error {
	c.deciding.Lock()
	defer c.deciding.Unlock()
	image := c.Image()
	at, _ := image.Offset()
	c.env.Now, c.env.NextOffset = time.Now(), at+1
	records, _, err := d(image, &c.env)
	if len(records) > 0 {
		c.commit(records...)
	}
	return err
}

var errCut = errors.New("the network is cut")

// options returns the options of a topic's logs.
func (c *cluster) options(image *metadata.Image, topic string) (commitlog.Options, error) {
	layers := config.Layers{Resource: image.Config(metadata.TopicResource, topic), ClusterDefault: image.Config(metadata.BrokerResource, "")}
	return commitlog.OptionsFrom(func(name string) string {
		if _, ok := c.keys.Lookup(config.Topic, name); ok {
			return c.keys.String(config.Topic, name, layers)
		}
		return c.keys.String(config.Broker, name, layers)
	})
}

func id(n byte) wire.UUID { return wire.UUID{0: n, 15: n} }

// topic creates a topic whose partitions all have the same replicas, the first of which leads. configs
// are key=value.
func (c *cluster) topic(name string, n byte, partitions int, replicas []int32, configs ...string) {
	c.t.Helper()
	records := []metadata.Record{&wire.TopicRecord{Name: name, TopicId: id(n)}}
	for i := range partitions {
		records = append(records, &wire.PartitionRecord{TopicId: id(n), PartitionId: int32(i), Replicas: replicas, Isr: replicas, Leader: replicas[0], Directories: make([]wire.UUID, len(replicas))})
	}
	for _, kv := range configs {
		key, value, _ := strings.Cut(kv, "=")
		records = append(records, &wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: name, Name: key, Value: &value})
	}
	c.apply(records...)
}

// elect gives partition 0 of a topic a leader and in-sync replicas, in a new leader epoch.
func (c *cluster) elect(topic byte, leader int32, isr ...int32) {
	c.t.Helper()
	r := wire.NewPartitionChangeRecord()
	r.TopicId, r.PartitionId, r.Leader, r.Isr = id(topic), 0, leader, isr
	c.apply(r)
}

// shrink changes the in-sync replicas of partition 0 of a topic.
func (c *cluster) shrink(topic byte, isr ...int32) {
	c.t.Helper()
	r := wire.NewPartitionChangeRecord()
	r.TopicId, r.PartitionId, r.Isr = id(topic), 0, isr
	c.apply(r)
}

func (b *broker) partition(name string) *replica.Partition {
	b.c.t.Helper()
	p, err := b.set.Partition(name, 0)
	must(b.c.t, err)
	return p
}

func (b *broker) running() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.up
}

func leads(p *replica.Partition) bool {
	_, ok := p.Leading()
	return ok
}

// leader returns a partition's leader, as soon as there is one.
func (c *cluster) leader(topic string) *replica.Partition {
	c.t.Helper()
	late := time.Now().Add(time.Minute)
	for {
		if b := c.brokers[c.Image().Topic(topic).Partitions[0].Leader]; b != nil && b.running() {
			if p := b.partition(topic); leads(p) {
				return p
			}
		}
		if time.Now().After(late) {
			c.t.Fatalf("no leader: %+v", c.Image().Topic(topic).Partitions[0].Placement)
		}
		time.Sleep(time.Millisecond)
	}
}

// direct is a connection from one broker to another's Fetch.
type direct struct {
	from, to *broker
	table    rpc.Table       // of the process at the other end
	life     context.Context // of that process
	conn     *rpc.Conn
	late     chan struct{}
	buf      []byte
	woken    chan struct{}
}

// Wake implements rpc.Waker.
func (l *direct) Wake() {
	select {
	case l.woken <- struct{}{}:
	default:
	}
}

func (b *broker) dial(_ context.Context, addr string) (replica.Link, error) {
	id, err := strconv.Atoi(addr)
	must(b.c.t, err)
	to := b.c.brokers[int32(id)]
	b.c.mu.Lock()
	l := &direct{from: b, to: to, table: to.table, life: to.life, woken: make(chan struct{}, 1), conn: new(rpc.Conn)}
	b.c.mu.Unlock()
	if l.down() {
		return nil, errCut
	}
	return l, nil
}

// Nudge implements replica.Link. It needs buffers of its own, because a Call is under way.
func (l *direct) Nudge(ctx context.Context, q wire.Message) error {
	beside := &direct{from: l.from, to: l.to, table: l.table, life: l.life, woken: make(chan struct{}, 1), conn: new(rpc.Conn)}
	_, _, err := beside.Call(ctx, q)
	return err
}

func (l *direct) down() bool {
	l.from.c.mu.Lock()
	defer l.from.c.mu.Unlock()
	return l.life.Err() != nil || l.from.life.Err() != nil || l.from.c.cut[[2]int32{l.from.id, l.to.id}]
}

// Close implements replica.Link.
func (l *direct) Close() error { return nil }

// Call implements replica.Link, as a server would.
func (l *direct) Call(ctx context.Context, q wire.Message) (int16, []byte, error) {
	_, version := q.Versions()
	l.to.calls.Add(1)
	if l.down() {
		return 0, nil, errCut
	}
	api := l.table.Lookup("", q.Key())
	c, r := rpc.Call{Conn: l.conn, Header: wire.Header{Key: q.Key(), Version: version}, Body: q.Append(nil, version), Arrived: time.Now()}, new(rpc.Reply)
	api.Handle(ctx, &c, r)
	defer r.Release()
	if err := l.finish(ctx, r); err != nil {
		return 0, nil, err
	}
	if l.down() {
		return 0, nil, errCut
	}
	l.buf = l.buf[:0]
	at := 0
	for i := range r.Ranges {
		g := &r.Ranges[i]
		l.buf = append(l.buf, r.Buf[at:g.At]...)
		at = g.At
		if g.Bytes != nil {
			l.buf = append(l.buf, g.Bytes...)
			continue
		}
		b := make([]byte, g.Len)
		if _, err := g.File.ReadAt(b, g.Offset); err != nil {
			return 0, nil, fmt.Errorf("read a range: %w", err)
		}
		l.buf = append(l.buf, b...)
	}
	l.buf = append(l.buf, r.Buf[at:]...)
	return version, l.buf, nil
}

// finish waits until a parked reply is complete.
func (l *direct) finish(ctx context.Context, r *rpc.Reply) error {
	p := r.Parked()
	if p == nil {
		return nil
	}
	p.Await(l)
	late := time.NewTimer(time.Until(p.Deadline()))
	defer late.Stop()
	for now := time.Now; !p.Finish(r, now()); {
		select {
		case <-l.woken:
		case <-late.C:
		case <-l.late:
			now = p.Deadline
		case <-ctx.Done():
			p.Drop()
			return ctx.Err()
		case <-l.life.Done():
			p.Drop()
			return errCut
		}
	}
	if l.life.Err() != nil {
		return errCut
	}
	return nil
}

// send produces a value to partition 0 of a topic as a client with acks=all does. The channel
// receives the error code of the response.
func (b *broker) send(topic byte, value string, timeout time.Duration) <-chan code.Error {
	b.c.t.Helper()
	return b.sendAs(nil, topic, value, timeout)
}

// sendAs is send by an idempotent producer.
func (b *broker) sendAs(p *record.Producer, topic byte, value string, timeout time.Duration) <-chan code.Error {
	b.c.t.Helper()
	answer := make(chan code.Error, 1)
	b.ask(p, topic, value, timeout, func(a *wire.ProduceResponse) {
		if a == nil {
			answer <- code.NetworkException
			return
		}
		answer <- code.Error(a.Responses[0].PartitionResponses[0].ErrorCode)
	})
	return answer
}

// ask sends a value as sendAs does, and calls then with the response, or nil if the broker has ended.
func (b *broker) ask(p *record.Producer, topic byte, value string, timeout time.Duration, then func(*wire.ProduceResponse)) {
	b.c.t.Helper()
	w := record.NewBuilder(b.c.codecs, record.BuilderOptions{Producer: p})
	w.Append(time.Now().UnixMilli(), nil, []byte(value))
	batch, err := w.Finish()
	must(b.c.t, err)
	q := &wire.ProduceRequest{Acks: -1, TimeoutMs: int32(timeout.Milliseconds()), TopicData: []wire.ProduceRequestTopicProduceData{{TopicId: id(topic),
		PartitionData: []wire.ProduceRequestPartitionProduceData{{Records: batch}}}}}
	l := &direct{life: b.life, woken: make(chan struct{}, 1), conn: new(rpc.Conn), late: b.c.late}
	r := new(rpc.Reply)
	b.table.Lookup("", q.Key()).Run(context.Background(), []rpc.Call{{Conn: l.conn, Header: wire.Header{Key: q.Key(), Version: 13}, Body: q.Append(nil, 13), Arrived: time.Now()}}, []*rpc.Reply{r})
	for _, w := range l.conn.Woken {
		w.Wake()
	}
	go func() {
		if l.finish(context.Background(), r) != nil {
			then(nil)
			return
		}
		var a wire.ProduceResponse
		d := wire.NewDecoder(r.Buf)
		if a.Decode(&d, 13); d.Err() != nil {
			b.c.t.Error(d.Err())
		}
		then(&a)
	}()
}

// produce appends values to partition 0 of a topic, each in a batch of its own, and returns the last offset.
func (b *broker) produce(topic string, values ...string) int64 {
	b.c.t.Helper()
	last := int64(-1)
	for _, v := range values {
		w := record.NewBuilder(b.c.codecs, record.BuilderOptions{})
		w.Append(time.Now().UnixMilli(), nil, []byte(v))
		batch, err := w.Finish()
		must(b.c.t, err)
		e := &replica.Produced{Records: batch}
		must(b.c.t, b.partition(topic).Append([]*replica.Produced{e}, replica.AppendOptions{Acks: -1, Epoch: -1, Now: time.Now()}))
		must(b.c.t, e.Entry.Err)
		last = e.Entry.LastOffset
	}
	return last
}

// values returns what partition 0 of a topic has up to limit.
func (b *broker) values(topic string, limit int64) (list []string) {
	b.c.t.Helper()
	p := b.partition(topic)
	for at := p.Log().Bounds().Start; at < limit; {
		var s commitlog.Slice
		b.read(p, &s, at, limit)
		for rest := s.Bytes(); len(rest) > 0; {
			batch, after, err := record.Next(rest)
			must(b.c.t, err)
			must(b.c.t, batch.Each(b.c.codecs, 1<<20, func(r record.Record) error {
				list = append(list, string(r.Value))
				return nil
			}))
			at, rest = batch.NextOffset(), after
		}
		s.Release()
	}
	return list
}

// read reads from a partition's log, also while it moves to another directory.
func (b *broker) read(p *replica.Partition, s *commitlog.Slice, at, limit int64) {
	b.c.t.Helper()
	for {
		l := p.Log()
		if err := l.Read(s, at, limit, 1<<20, true, commitlog.ReadBytes); err == nil || p.Log() == l {
			must(b.c.t, err)
			return
		}
	}
}

// until waits for a condition that depends on a partition.
func until(t testing.TB, p *replica.Partition, what string, ok func() bool) {
	t.Helper()
	w := replica.NewWaiter()
	var h replica.Watch
	h.Start(p, w, 0, replica.OnEnd|replica.OnWatermark|replica.OnFlush)
	defer h.Stop()
	late := time.After(time.Minute)
	for !ok() {
		select {
		case <-w.Ready():
			w.Moved(nil, func(int32) *replica.Watch { return &h })
		case <-late:
			t.Fatalf("%s: never; bounds %+v, ISR %v", what, p.Log().Bounds(), p.ISR())
		}
	}
}

var all = []int32{1, 2, 3}

func TestRecordsAreCommittedOnceAllInSyncReplicasHaveThem(t *testing.T) {
	for _, durable := range []string{"true", "false"} {
		t.Run("durable="+durable, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.topic("t", 1, 1, all, "flush.before.ack="+durable, "min.insync.replicas=2")
				leader := c.brokers[1].partition("t")
				last := c.brokers[1].produce("t", "a", "b", "c")
				until(t, leader, "the high watermark", func() bool { return leader.HighWatermark() > last })
				for _, id := range all {
					if got := fmt.Sprint(c.brokers[id].values("t", last+1)); got != "[a b c]" {
						t.Errorf("broker %d has %s", id, got)
					}
					if b := c.brokers[id].partition("t").Log().Bounds(); durable == "true" && b.Flushed <= last {
						t.Errorf("broker %d has not synced what is committed: %+v", id, b)
					}
				}
			})
		})
	}
}
