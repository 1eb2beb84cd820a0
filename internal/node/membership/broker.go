package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

// shutdownRequestTimeout is how long a stopping broker waits for a response before it checks that there still is a controller.
const shutdownRequestTimeout = time.Second

// BrokerOptions describe the storage of a Broker.
type BrokerOptions struct {
	Disk disk.FS
	// Descriptors are shared by the files of Disk. It may be nil.
	Descriptors *disk.Descriptors
	// Dirs are the log directories. MetadataDir holds the metadata log, and may be one of them.
	Dirs        []*commitlog.Dir
	MetadataDir *commitlog.Dir
	Replicas    *replica.Set
	// Epoch receives the epoch of each registration. The replicas read it.
	Epoch *atomic.Int64
	// PreviousEpoch is the epoch that a clean stop left, or -1.
	PreviousEpoch int64
	// HasStore says that the broker can serve tiered topics.
	HasStore bool
}

// Broker keeps a broker registered with the controller, and reports the state of its log directories.
type Broker struct {
	Member
	BrokerOptions

	unfenced      chan struct{}
	news          chan struct{}            // has a token when the next heartbeat must not wait
	waiting       atomic.Pointer[string]   // why Register has to try again
	cordonedPaths atomic.Pointer[[]string] // the value of cordoned.log.dirs
	storeDiffers  atomic.Bool
	assigned      *metadata.Image // the last image in which all replicas have the right directories; belongs to SendHeartbeats
}

// NewBroker returns a Broker that is not registered yet.
func NewBroker(m Member, o BrokerOptions) *Broker {
	b := &Broker{Member: m, BrokerOptions: o, unfenced: make(chan struct{}), news: make(chan struct{}, 1)}
	b.Cordon(config.Layers{Static: m.Config.Static})
	return b
}

// Unfenced returns a channel that is closed once the controller sends clients to this broker.
func (b *Broker) Unfenced() <-chan struct{} { return b.unfenced }

// Waiting returns why the last attempt to register has failed, or nil.
func (b *Broker) Waiting() *string { return b.waiting.Load() }

// CordonedPaths returns the value of cordoned.log.dirs that is in effect.
func (b *Broker) CordonedPaths() []string { return *b.cordonedPaths.Load() }

// NoteStore says whether the broker's store differs from the other brokers'. The broker registers again if that is news.
func (b *Broker) NoteStore(differs bool) {
	b.storeDiffers.Store(differs)
	b.heartbeatNow()
}

// registration returns what the cluster knows about this process, or nil if it has not registered.
func (b *Broker) registration() *metadata.Broker {
	known := b.Cluster.Image().Broker(b.Config.NodeID)
	if known == nil || known.Incarnation != b.Identity.Incarnation {
		return nil
	}
	return known
}

// reportStore registers again if the cluster does not know what NoteStore has said.
func (b *Broker) reportStore(ctx context.Context) error {
	if known := b.registration(); known == nil || known.StoreDiffers() == b.storeDiffers.Load() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, beatTimeout)
	defer cancel()
	return b.tryRegister(ctx)
}

// Observe implements feed.Observer. It notices whether the controller has fenced this broker. It must come after the
// observers that serve clients, so that they are up to date when Unfenced is closed.
func (b *Broker) Observe(_ *metadata.Delta, image *metadata.Image) {
	known := image.Broker(b.Config.NodeID)
	if known == nil || known.Incarnation != b.Identity.Incarnation {
		return
	}
	if known.Fenced {
		b.heartbeatNow()
		return
	}
	select {
	case <-b.unfenced:
	default:
		close(b.unfenced)
	}
}

// Register registers the broker with the controller, and tries again as long as that may help. Its logs and listeners are open
// already. The broker is fenced until its first heartbeat, so that clients turn to it only when it knows its partitions.
func (b *Broker) Register(ctx context.Context) error {
	for began := time.Now(); ; {
		err := b.tryRegister(ctx)
		retryLimit := b.Config.Duration("broker.session.timeout.ms") + registerSlack
		switch {
		case err == nil:
			return b.checkPeers()
		case ctx.Err() != nil:
			return err
		case errors.Is(err, code.DuplicateBrokerRegistration) && time.Since(began) < retryLimit: // the last process may not have been given up yet
		case errors.Is(err, code.RequestTimedOut), errors.Is(err, code.NotController): // most controllers may be down
		default:
			return err
		}
		text := err.Error()
		b.waiting.Store(&text)
		b.Logger.Warn("could not register this broker yet; trying again", "event", "register_failed", "error", err)
		t := time.NewTimer(registerPause)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return ctx.Err()
		}
	}
}

const (
	// registerPause is the time between two attempts to register.
	registerPause = 200 * time.Millisecond
	// registerSlack is how long a broker tries to register after the session of another one with its id must have ended.
	registerSlack = 3 * time.Second
)

// tryRegister registers the broker once.
func (b *Broker) tryRegister(ctx context.Context) error {
	req := wire.NewBrokerRegistrationRequest()
	req.BrokerId, req.ClusterId, req.IncarnationId, req.PreviousBrokerEpoch = b.Config.NodeID, b.Identity.ClusterID, b.Identity.Incarnation, b.PreviousEpoch
	var err error
	if req.Listeners, err = b.Addresses.endpoints(ctx); err != nil {
		return err
	}
	if err := b.alive(ctx, req.Listeners); err != nil {
		return err
	}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, wire.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	// Nodes of releases.Oldest look for these during an upgrade, and would otherwise take this broker for an older one.
	for _, name := range []string{metadata.DeletedFeature, metadata.ReportsFeature, metadata.SlowDisksFeature} {
		req.Features = append(req.Features, wire.BrokerRegistrationRequestFeature{Name: name, MaxSupportedVersion: 1})
	}
	if level := metadata.MemoryLevel(b.Memory); level > 0 {
		req.Features = append(req.Features,
			wire.BrokerRegistrationRequestFeature{Name: metadata.MemoryFeature, MaxSupportedVersion: level})
	}
	if b.HasStore {
		store := wire.BrokerRegistrationRequestFeature{Name: tiering.StoreFeature, MaxSupportedVersion: tiering.StoreLevel}
		if b.storeDiffers.Load() {
			store.Name = tiering.OtherStoreFeature
		}
		req.Features = append(req.Features, store)
	}
	req.Rack = nil // if broker.rack is not set; the message's default is an empty name
	if rack := b.Config.Static["broker.rack"]; rack != "" {
		req.Rack = &rack
	}
	for _, d := range b.Dirs {
		req.LogDirs = append(req.LogDirs, d.Meta().DirectoryID)
	}
	if known := b.registration(); known != nil { // directories that have failed since must stay offline
		req.LogDirs = known.Directories
	}
	select {
	case <-b.Cluster.multiNode:
	default: // no other broker could lead its partitions meanwhile, so it keeps them without an election
		controller.Serving(req)
	}
	if b.Config.Value("log.flush.before.ack") == "false" {
		controller.PageCache(req)
	}
	response, err := b.Cluster.Ask(ctx, req)
	if err != nil {
		return fmt.Errorf("register broker %d: %w", b.Config.NodeID, err)
	}
	r := response.(*wire.BrokerRegistrationResponse)
	switch e := code.Error(r.ErrorCode); e {
	case 0:
		b.Epoch.Store(r.BrokerEpoch)
		// The broker may be unfenced before any heartbeat is answered, and must notice if it is cut off from then on.
		b.Replicas.HeardController(time.Now())
		return nil
	case code.DuplicateBrokerRegistration:
		return fmt.Errorf("register broker %d: another broker with this id is alive; stop it, or give this one another node.id and empty log directories: %w", b.Config.NodeID, e)
	case code.UnsupportedVersion:
		if why := controller.CheckFeatures(b.Cluster.Image(), "Broker", b.Config.NodeID, metadata.SupportedFeatures()); why != nil {
			return why
		}
		return fmt.Errorf("register broker %d: the other nodes run a release that does not fit version %s of Klamm; run the same release on all: %w", b.Config.NodeID, version.Current, e)
	default:
		return fmt.Errorf("register broker %d: the controller refused it: %w", b.Config.NodeID, e)
	}
}

// alive returns an error if another process with this broker's id answers at the address that the cluster knows for it.
func (b *Broker) alive(ctx context.Context, now []wire.BrokerRegistrationRequestListener) error {
	known := b.Cluster.Image().Broker(b.Config.NodeID)
	if known == nil || known.Fenced || known.Incarnation == b.Identity.Incarnation {
		return nil
	}
	addr, ok := b.Config.BrokerAddress(known)
	if !ok || !b.Config.CanProbe(known) || slices.ContainsFunc(now, func(l wire.BrokerRegistrationRequestListener) bool {
		return addr == net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
	}) {
		return nil
	}
	return b.Discovery.CheckDuplicate(ctx, addr)
}

// ControlledShutdown lets the followers catch up, and waits until the controller has moved the broker's leaderships away, or ctx ends.
// The first heartbeat moves them, and the second one finds that none are left, unless there are very many.
// If there is no controller, the whole cluster is probably being stopped, and it gives up early.
func (b *Broker) ControlledShutdown(ctx context.Context) {
	b.Replicas.Drain(ctx)
	delays := backoff.New(time.Millisecond, 101*time.Millisecond)
	for {
		try, cancel := context.WithTimeout(ctx, shutdownRequestTimeout)
		mayStop, err := b.beat(try, true, dirState{}, false)
		cancel()
		_, _, known := b.Cluster.quorum.Leader() // the link also remembers former ones
		switch {
		case mayStop:
			return
		case err != nil && (ctx.Err() != nil || !known || !errors.Is(err, context.DeadlineExceeded)):
			b.Logger.Warn("could not tell the controller that this broker is stopping", "event", "resign_failed", "error", err)
			return
		}

		// The second heartbeat follows at once.
		if !backoff.Sleep(ctx, delays.Next()-time.Millisecond) {
			return
		}
	}
}
