package node

import (
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/cut"
	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/eraser"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/grow"
	"github.com/klamm/klamm/internal/broker/lag"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/restorepoint"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/broker/tier"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/keyindex"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// dataPlane holds the engines that serve clients: partitions, coordinators and share groups.
type dataPlane struct {
	dynamic      *nodeconfig.Dynamic
	codecs       *record.Codecs
	schemas      *api.SchemaChecks
	delays       *api.DelayTopics
	brokers      *brokerClient
	replicas     *replica.Set
	cleaner      *commitlog.Cleaner
	keyIndexes   *keyindex.Set
	saturation   *saturationMonitor
	tiers        *tier.Engine
	router       *coordinator.Router
	groups       *coordinator.Groups
	transactions *coordinator.Transactions
	shares       *coordinator.Shares
	watchdog     *coordinator.Watchdog
	delivery     *delivery.Set
	lag          *lag.Surveyor
	growths      *grow.Engine
	telemetry    *telemetry.Manager
	teams        *teams
	backup       *backup.Engine       // nil without a store
	points       *restorepoint.Engine // likewise
	cuts         *cut.Engine
	eraser       *eraser.Engine
}

// newDataPlane creates the engines. epoch returns the epoch of the broker's registration.
func newDataPlane(e environment, dirs []*commitlog.Dir, peers *peer.Client, epoch func() int64) (p *dataPlane, err error) {
	cfg := e.cfg
	p = &dataPlane{
		dynamic: nodeconfig.NewDynamic(cfg),
		codecs:  record.NewCodecs(bigOutputs()),
		brokers: newBrokerClient(cfg, peers, e.cluster.Image),
	}
	p.schemas = api.NewSchemaChecks(e.host.SchemaValidator, p.codecs)
	p.delays = api.NewDelayTopics(p.codecs, p.dynamic.TopicOptions)
	p.replicas = replica.New(replica.Config{
		NodeID: cfg.NodeID, Incarnation: e.identity.Incarnation, Epoch: epoch, Dirs: dirs, Codecs: p.codecs,
		MaxLag: cfg.Duration("replica.lag.time.max.ms"), SessionTimeout: cfg.Duration("broker.session.timeout.ms"),
		Limits: p.dynamic.ReplicationLimits, TopicOptions: p.dynamic.TopicOptions, Fetch: replica.FetchOptionsFrom(cfg.Value),
		Peers: peers, Address: cfg.BrokerAddress, Ask: e.cluster.Ask, InTouch: e.cluster.InTouch,
		WindowBytes: windowBytes(), Logger: e.loggers.Logger("replica"), Registerer: e.reg,
	})
	p.replicas.UseStarvation(e.cluster.Starvation())
	cacheBytes := int64(objectstore.DefaultCacheBytes)
	if cfg.Store != nil {
		cacheBytes = cfg.Store.CacheBytes
	}
	p.tiers = tier.New(tier.Config{
		NodeID: cfg.NodeID, Epoch: epoch, Store: e.store, CacheBytes: cacheBytes, Replicas: p.replicas, Dirs: dirs,
		Codecs: p.codecs, Keys: cfg.Keys, Layers: p.dynamic.Layers, Ask: e.cluster.Ask,
		Incarnation: e.identity.Incarnation, MarkInterval: cfg.Duration(tiering.KeySnapshotInterval),
		Point: p.restoredPartition, Clock: e.host.Now, Logger: e.loggers.Logger("tier"), Registerer: e.reg,
	})
	if p.cleaner, err = commitlog.NewCleaner(dirs, commitlog.CleanerOptionsFrom(cfg.Value), e.reg); err != nil {
		return nil, err
	}
	if err := p.addCoordinators(e); err != nil {
		return nil, err
	}
	p.delivery = delivery.New(delivery.Config{
		NodeID: cfg.NodeID, Replicas: p.replicas, Codecs: p.codecs, Keys: cfg.Keys, Static: p.dynamic.Static(), Clock: e.host.Now,
		Send: p.brokers.send, Ask: e.cluster.Ask, Persist: p.router.ShareState, Heartbeats: p.router.Heartbeats,
		Logger: e.loggers.Logger("delivery"), Registerer: e.reg,
	})
	p.lag = lag.New(lag.Config{
		NodeID: cfg.NodeID, Replicas: p.replicas, Groups: p.groups, Shares: p.shares, Delivery: p.delivery,
		Image: e.cluster.Image, Send: p.brokers.send, Clock: e.host.Now,
	})
	p.telemetry = telemetry.NewManager(telemetry.Options{
		MaxBytes: int(cfg.Int("telemetry.max.bytes")), Always: cfg.Value(telemetry.KeyOffer) == telemetry.OfferAlways,
		Logger: e.loggers.Logger("telemetry"), Registerer: e.reg,
	})
	p.saturation = newSaturationMonitor(dirs)
	p.keyIndexes = newKeyIndexes(e, p)
	p.backup = newBackup(e, p)
	p.points = newRestorePoints(e, p, epoch)
	p.cuts = newCuts(e, p, epoch)
	p.eraser = eraser.New(eraser.Config{
		Controller: eraser.Controller{NodeID: cfg.NodeID, Epoch: epoch, Ask: e.cluster.Ask},
		Replicas:   p.replicas, Store: e.store, OutOfPoints: p.points.OutOfPoints, Logger: e.loggers.Logger("replica"),
	})
	p.teams = newTeams(cfg.NodeID, p.replicas, e.log)
	e.reg.MustRegister(newTeamMetrics(p.teams))
	return p, nil
}

func (p *dataPlane) addCoordinators(e environment) error {
	cfg, log := e.cfg, e.loggers.Logger("coordinator")
	options, err := group.OptionsFrom(cfg.Value)
	if err != nil {
		return err
	}
	options.Value = p.dynamic.GroupValue
	p.router = coordinator.NewRouter(coordinator.RouterConfig{
		NodeID: cfg.NodeID, Replicas: p.replicas, Image: e.cluster.Image, Call: p.brokers.send, Ask: e.cluster.Ask,
		Keys: cfg.Keys, Static: p.dynamic.Static(), Logger: e.loggers.Logger("api"),
	})
	over := func(topic, partitionsKey string) coordinator.Config {
		return coordinator.Config{
			NodeID: cfg.NodeID, Partitions: int32(cfg.Int(partitionsKey)), Source: coordinator.Replicas(p.replicas, topic),
			Codecs: p.codecs, Now: e.host.Now, Logger: log, Registerer: e.reg,
		}
	}

	c := over(coordinator.OffsetsTopic, "offsets.topic.num.partitions")
	c.Send, c.CommitTimeout = p.router.Send, cfg.Duration("offsets.commit.timeout.ms")
	c.LoadBytes, c.BatchBytes = int(cfg.Int("offsets.load.buffer.size")), int(cfg.Int("message.max.bytes"))
	p.groups = coordinator.NewGroups(options, c)

	c = over(coordinator.TransactionsTopic, "transaction.state.log.num.partitions")
	c.Send = p.router.Send
	p.transactions = coordinator.NewTransactions(txn.OptionsFrom(cfg.Value), c)

	c = over(coordinator.SharesTopic, "share.coordinator.state.topic.num.partitions")
	c.CommitTimeout, c.LoadBytes = cfg.Duration("share.coordinator.write.timeout.ms"), int(cfg.Int("share.coordinator.load.buffer.size"))
	p.shares = coordinator.NewShares(sharestate.OptionsFrom(cfg.Value), c)

	p.router.Connect(p.groups, p.transactions, p.shares)
	p.watchdog = coordinator.NewWatchdog(coordinator.WatchdogConfig{
		Open: p.replicas.OpenTransactions, Image: e.cluster.Image, Send: p.router.Send, Abort: p.router.AbortHanging,
		Commit: p.router.CommitMissed, Clock: e.host.Now,
		After: cfg.Duration(txn.KeyAbortHanging), MaxTimeout: cfg.Duration("transaction.max.timeout.ms"), Logger: log, Registerer: e.reg,
	})
	p.router.SetWatchdog(p.watchdog)
	return nil
}

// noticeRestoredTopics tells the watchdog when deleted topics were restored. It comes after the image is published.
func (p *dataPlane) noticeRestoredTopics(delta *metadata.Delta, _ *metadata.Image) {
	if slices.ContainsFunc(delta.Created, func(t *metadata.Topic) bool { return !t.Origin.ID.IsZero() }) {
		p.watchdog.Restored()
	}
}

// syncsAtStart is how many logs are flushed at a time during the start.
const syncsAtStart = 8

// syncDurableLogs flushes logs of the durable class after an unclean stop. Until then, their high watermarks may be too low,
// and consumers would not see all acknowledged records.
func (p *dataPlane) syncDurableLogs() {
	var g errgroup.Group
	g.SetLimit(syncsAtStart)
	for _, partition := range p.replicas.All() {
		l := partition.Log()
		if b := l.Bounds(); l.Options().FlushBeforeAck && b.Flushed < b.End {
			g.Go(l.Sync)
		}
	}
	_ = g.Wait() // a directory that fails logs the reason, and the others continue
}

// windowBytes returns how much memory the ids of deduplication may take: an eighth of what this process may use.
func windowBytes() int64 {
	total, _, err := disk.Memory()
	if err != nil {
		return 1 << 30
	}
	return int64(total / 8)
}

// bigOutputs returns how many large batches may be decompressed at a time: one for each processor, but at least
// four, and no more than fit into an eighth of the memory that this process may use.
func bigOutputs() int {
	total, _, err := disk.Memory()
	if err != nil {
		return 1
	}
	return max(1, min(max(4, runtime.GOMAXPROCS(0)), int(total/8/record.MinOutputLimit)))
}
