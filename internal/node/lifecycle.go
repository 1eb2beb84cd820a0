package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// cleanStop is the file that a clean stop leaves in the directory of the metadata log.
// It holds the broker's epoch, which proves to the controller that nothing was lost
// (KIP-966). The next start removes it at once, as a crash from then on is not a clean
// stop (KAFKA-10471).
const cleanStop = "clean-stop"

// takeCleanStop reads and removes the epoch that a clean stop has left. It returns -1 if there is none.
func takeCleanStop(d disk.FS, dir string) (epoch int64, err error) {
	name := path.Join(dir, cleanStop)
	f, err := d.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return -1, nil
	}
	if err != nil {
		return -1, err
	}
	b := make([]byte, 20)
	n, _ := f.ReadAt(b, 0)
	if err := f.Close(); err != nil {
		return -1, err
	}
	if err := d.Remove(name); err != nil {
		return -1, err
	}
	if err := d.SyncDir(dir); err != nil {
		return -1, err
	}
	epoch, err = strconv.ParseInt(strings.TrimSpace(string(b[:n])), 10, 64)
	if err != nil {
		return -1, nil // not written completely, so the stop was not clean
	}
	return epoch, nil
}

// leaveCleanStop writes the epoch to disk. Everything else must be there already.
func leaveCleanStop(d disk.FS, dir string, epoch int64) error {
	f, err := d.Create(path.Join(dir, cleanStop))
	if err != nil {
		return err
	}
	_, err = f.WriteAt(fmt.Appendln(nil, epoch), 0)
	err = errors.Join(err, f.Sync(), f.Close())
	return errors.Join(err, d.SyncDir(dir))
}

// register registers the broker with the controller, and tries again as long as that may help. Its logs and listeners are open
// already. The broker is fenced until its first heartbeat, so that clients turn to it only when it knows its partitions.
func (n *Node) register(ctx context.Context) error {
	for began := time.Now(); ; {
		err := n.tryRegister(ctx)
		patience := n.duration("broker.session.timeout.ms") + registerSlack
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case errors.Is(err, code.DuplicateBrokerRegistration) && time.Since(began) < patience: // the last process may not have been given up yet
		case errors.Is(err, code.RequestTimedOut), errors.Is(err, code.NotController): // most controllers may be down
		default:
			return err
		}
		text := err.Error()
		n.waiting.Store(&text)
		n.log.Warn("could not register this broker yet; trying again", "event", "register_failed", "error", err)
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
func (n *Node) tryRegister(ctx context.Context) error {
	req := wire.NewBrokerRegistrationRequest()
	req.BrokerId, req.ClusterId, req.IncarnationId, req.PreviousBrokerEpoch = n.cfg.NodeID, n.clusterID, n.incarnation, n.previous
	var err error
	if req.Listeners, err = n.endpoints(ctx); err != nil {
		return err
	}
	if err := n.alive(ctx, req.Listeners); err != nil {
		return err
	}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, wire.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	req.Features = append(req.Features, wire.BrokerRegistrationRequestFeature{Name: metadata.DeletedFeature, MaxSupportedVersion: 1})
	req.Features = append(req.Features, wire.BrokerRegistrationRequestFeature{Name: metadata.ReportsFeature, MaxSupportedVersion: 1})
	req.Rack = nil // if broker.rack is not set; the message's default is an empty name
	if rack := n.cfg.Static["broker.rack"]; rack != "" {
		req.Rack = &rack
	}
	for _, d := range n.dirs {
		req.LogDirs = append(req.LogDirs, d.Meta().DirectoryID)
	}
	select {
	case <-n.company:
	default: // no other broker could lead its partitions meanwhile, so it keeps them without an election
		controller.Serving(req)
	}
	if n.value("log.flush.before.ack") == "false" {
		controller.PageCache(req)
	}
	response, err := n.ask(ctx, req)
	if err != nil {
		return fmt.Errorf("register broker %d: %w", n.cfg.NodeID, err)
	}
	r := response.(*wire.BrokerRegistrationResponse)
	switch e := code.Error(r.ErrorCode); e {
	case 0:
		n.epoch.Store(r.BrokerEpoch)
		return nil
	case code.DuplicateBrokerRegistration:
		return fmt.Errorf("register broker %d: another broker with this id is alive; stop it, or give this one another node.id and empty log directories: %w", n.cfg.NodeID, e)
	case code.UnsupportedVersion:
		if why := controller.CheckFeatures(n.feed.Image(), "Broker", n.cfg.NodeID, metadata.SupportedFeatures()); why != nil {
			return why
		}
		return fmt.Errorf("register broker %d: the other nodes run a release that does not fit version %s of Klamm; run the same release on all: %w", n.cfg.NodeID, Version, e)
	default:
		return fmt.Errorf("register broker %d: the controller refused it: %w", n.cfg.NodeID, e)
	}
}

// alive returns an error if another process with this broker's id answers at the address that the cluster knows for it.
func (n *Node) alive(ctx context.Context, now []wire.BrokerRegistrationRequestListener) error {
	b := n.feed.Image().Broker(n.cfg.NodeID)
	if b == nil || b.Fenced || b.Incarnation == n.incarnation {
		return nil
	}
	addr, ok := n.brokerAddress(b)
	if !ok || slices.ContainsFunc(now, func(l wire.BrokerRegistrationRequestListener) bool {
		return addr == net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
	}) {
		return nil
	}
	return n.clash(ctx, addr)
}

// registerController tells the other nodes where they reach this controller (KIP-919), as soon as there are any. It returns an
// error if another process is this controller, or if this release does not fit the cluster.
func (n *Node) registerController(ctx context.Context) error {
	select {
	case <-n.company:
	case <-ctx.Done():
		return nil
	}
	req := wire.NewControllerRegistrationRequest()
	req.ControllerId, req.IncarnationId = n.cfg.NodeID, n.incarnation
	e := n.controllerEndpoint(ctx)
	for _, c := range n.feed.Image().Controllers() {
		if c.ControllerId != n.cfg.NodeID || c.IncarnationId == n.incarnation || len(c.EndPoints) == 0 {
			continue
		}
		if known := c.EndPoints[0]; known.Host != e.Host || known.Port != e.Port {
			if err := n.clash(ctx, net.JoinHostPort(known.Host, strconv.Itoa(int(known.Port)))); err != nil {
				return err
			}
		}
	}
	if e.Port > 0 {
		req.Listeners = []wire.ControllerRegistrationRequestListener{{Name: e.Listener, Host: e.Host, Port: e.Port}}
	}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, wire.ControllerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	req.Features = append(req.Features, wire.ControllerRegistrationRequestFeature{Name: metadata.ReportsFeature, MaxSupportedVersion: 1})
	for ctx.Err() == nil {
		response, err := n.ask(ctx, req)
		if err == nil {
			r := response.(*wire.ControllerRegistrationResponse)
			switch e := code.Error(r.ErrorCode); {
			case e == 0:
				return nil
			case e == code.UnsupportedVersion && r.ErrorMessage != nil:
				return errors.New(*r.ErrorMessage)
			default:
				err = e
			}
		}
		if ctx.Err() == nil {
			n.log.Warn("could not register this controller yet; trying again", "event", "register_failed", "error", err)
		}
		t := time.NewTimer(time.Second)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
		}
	}
	return nil
}

// ask sends a request of this broker to the controller, and waits until the broker has applied the result.
func (n *Node) ask(ctx context.Context, q wire.Message) (wire.Message, error) {
	_, version := q.Versions()
	response, at, err := n.link.Ask(ctx, controller.Asker{Version: version, Broker: n.cfg.NodeID}, q)
	if err == nil {
		err = n.feed.Reached(ctx, at)
	}
	return response, err
}

// resign lets the followers catch up, and waits until the controller has moved the broker's leaderships away, or ctx ends.
// The first heartbeat moves them, and the second one finds that none are left, unless there are very many.
// If there is no controller, the whole cluster is probably being stopped, and resign gives up early.
func (n *Node) resign(ctx context.Context) {
	n.replicas.Drain(ctx)
	for pause := time.Duration(0); ; pause = min(2*pause+time.Millisecond, 100*time.Millisecond) {
		try, cancel := context.WithTimeout(ctx, resignPatience)
		mayStop, err := n.beat(try, true, dirState{}, false)
		cancel()
		_, _, known := n.quorum.Leader() // the link also remembers former ones
		switch {
		case mayStop:
			return
		case err != nil && (ctx.Err() != nil || !known || !errors.Is(err, context.DeadlineExceeded)):
			n.log.Warn("could not tell the controller that this broker is stopping", "event", "resign_failed", "error", err)
			return
		}
		t := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			t.Stop()
			return
		case <-t.C:
		}
	}
}
