package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// checkEpoch returns STALE_BROKER_EPOCH if the broker is not registered in that epoch.
func checkEpoch(img *metadata.Image, id int32, epoch int64) error {
	b := img.Broker(id)
	if b == nil {
		return code.Errorf(code.StaleBrokerEpoch, "Broker %d is not registered; register first.", id)
	}
	if b.Epoch != epoch {
		return code.Errorf(code.StaleBrokerEpoch, "Broker %d is registered in epoch %d and not %d; register again.", id, b.Epoch, epoch)
	}
	return nil
}

// Serving marks the registration of a broker that is alone in its cluster, and whose logs are open and listeners accept. It
// is not fenced until its first heartbeat, so it keeps leading its partitions without two elections for each.
func Serving(q *wire.BrokerRegistrationRequest) {
	mark(q, tagged.Serving)
}

// PageCache marks the registration of a broker whose file turns log.flush.before.ack off, so that after a crash its
// replicas may lack records that it had acknowledged.
func PageCache(q *wire.BrokerRegistrationRequest) { mark(q, tagged.PageCache) }

func mark(q *wire.BrokerRegistrationRequest, tag uint32) {
	if q.Tags == nil {
		q.Tags = new(wire.Tags)
	}
	q.Tags.Fields = append(q.Tags.Fields, wire.Tag{ID: tag})
}

func marked(q *wire.BrokerRegistrationRequest, tag uint32) bool {
	_, ok := q.Tags.Field(tag)
	return ok
}

// registerBroker decides on a registration (KIP-631); the response is a
// *wire.BrokerRegistrationResponse with the new epoch. PreviousBrokerEpoch is the epoch that the broker
// kept at its last clean stop, -1 when it stopped uncleanly.
//
// A live broker is not replaced by one with the same id and another incarnation, unless the new one has
// a log directory of the old: directories are locked, so the old one is dead. A broker that did not stop
// cleanly leaves every ISR and ELR (KAFKA-15586), except in partitions of which it has the only replica.
func registerBroker(req *wire.BrokerRegistrationRequest) Decision {
	serving := marked(req, tagged.Serving)
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.BrokerRegistrationResponse{BrokerEpoch: -1}
		if err := checkRegistration(img, env, req); err != nil {
			resp.ErrorCode = int16(code.Of(err))
			return nil, resp, nil
		}
		old := img.Broker(req.BrokerId)
		r := wire.NewRegisterBrokerRecord()
		r.BrokerId, r.IncarnationId, r.Rack, r.LogDirs = req.BrokerId, req.IncarnationId, req.Rack, req.LogDirs
		r.Fenced = !serving
		if old != nil {
			r.CordonedLogDirs = old.Cordoned
		}
		for _, l := range req.Listeners {
			r.EndPoints = append(r.EndPoints, wire.RegisterBrokerRecordBrokerEndpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
		}
		for _, f := range req.Features {
			r.Features = append(r.Features, wire.RegisterBrokerRecordBrokerFeature{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
		}
		slices.SortStableFunc(r.Features, func(a, b wire.RegisterBrokerRecordBrokerFeature) int { return cmp.Compare(a.Name, b.Name) })
		recs := []metadata.Record{r}
		if old != nil && old.Incarnation == req.IncarnationId {
			r.BrokerEpoch, r.Fenced, r.InControlledShutdown = old.Epoch, old.Fenced, old.InControlledShutdown
			resp.BrokerEpoch = r.BrokerEpoch
			env.Sessions.Renew(req.BrokerId, r.BrokerEpoch, env.Now)
			if after := apply(img, r); after.Broker(old.ID).HasStore() != old.HasStore() {
				recs = append(recs, withOtherStore(after, env, old.ID)...)
			}
			return recs, resp, nil
		}
		after := apply(img, r)
		if old != nil && !old.Fenced && req.PreviousBrokerEpoch != old.Epoch { // it is back before its failure was noticed
			env.Sessions.failed(old.ID, env.Now)
		}
		if old != nil {
			recs = append(recs, restart(after, env, old, req.PreviousBrokerEpoch == old.Epoch, marked(req, tagged.PageCache))...)
		} else if serving {
			recs = append(recs, withBroker(after, env, req.BrokerId)...)
		}
		r.BrokerEpoch = env.NextOffset
		if len(recs) > 1 {
			r.BrokerEpoch++ // behind the begin record
		}
		resp.BrokerEpoch = r.BrokerEpoch
		env.Sessions.begin(req.BrokerId, r.BrokerEpoch, env.Now)
		if serving {
			env.Sessions.activated(req.BrokerId, env.Now)
		}
		return recs, resp, nil
	}
}

func checkRegistration(img *metadata.Image, env *Env, req *wire.BrokerRegistrationRequest) error {
	if req.BrokerId < 0 {
		return code.Errorf(code.InvalidRequest, "Broker id %d is negative.", req.BrokerId)
	}
	if img.ClusterID() != "" && req.ClusterId != img.ClusterID() {
		return code.Errorf(code.InconsistentClusterId, "Broker %d is of cluster %s and this is cluster %s.", req.BrokerId, req.ClusterId, img.ClusterID())
	}
	for i, d := range req.LogDirs {
		if !metadata.IsRealDirectory(d) || slices.Contains(req.LogDirs[:i], d) {
			return code.Errorf(code.InvalidRequest, "Broker %d names the log directory %s twice, or it is a reserved id.", req.BrokerId, d)
		}
		for _, b := range img.Brokers() {
			if b.ID != req.BrokerId && slices.Contains(b.Directories, d) {
				return code.Errorf(code.DuplicateBrokerRegistration, "Broker %d names the log directory %s, which broker %d has.", req.BrokerId, d, b.ID)
			}
		}
	}
	var features []metadata.FeatureRange
	for _, f := range req.Features {
		features = append(features, metadata.FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
	}
	if err := CheckFeatures(img, "Broker", req.BrokerId, features); err != nil {
		return err
	}
	old := img.Broker(req.BrokerId)
	if old != nil && old.Incarnation != req.IncarnationId && !sameDirectory(old.Directories, req.LogDirs) &&
		env.Sessions.valid(old.ID, old.Epoch, env.Now, env.Defaults.SessionTimeout) {
		return code.Errorf(code.DuplicateBrokerRegistration, "Another broker is registered with id %d and alive; if it was just restarted, its session ends within %s.", req.BrokerId, env.Defaults.SessionTimeout)
	}
	return nil
}

// apply returns the image after records about brokers, which always fit.
func apply(img *metadata.Image, recs ...metadata.Record) *metadata.Image {
	offset, epoch := img.Offset()
	after, _, err := img.Apply(recs, offset, epoch)
	if err != nil {
		panic(fmt.Sprintf("controller: the records about a broker do not fit the image: %v", err))
	}
	return after
}

// restart returns the changes of the partitions of a broker that has registered again in img; old is its last
// registration. What its replicas are worth depends on how it stopped:
//
//   - After a clean stop they have everything that they had.
//   - After an unclean stop, only replicas of durable topics do, unless they are old copies: see electByLogs. The others
//     leave the ISR and the ELR, because a power failure may have taken the ends of their logs (KAFKA-15586).
//   - Where the log directory is missing, there is nothing. The replica gets another directory and starts anew, unless
//     no other replica has what was committed: then the partition waits for the directory.
//
// If the broker serves already, it keeps leading the partitions of which it has the only replica, as no other
// broker could. After an unclean stop they get a new leader epoch, which tells consumers that the end of the log may
// have changed (KIP-320).
func restart(img *metadata.Image, env *Env, old *metadata.Broker, clean, pageCache bool) (recs []metadata.Record) {
	b := img.Broker(old.ID)
	for t := range img.Topics() {
		minISR := -1
		durable := false
		for n, p := range t.Partitions {
			if !slices.Contains(p.Replicas, old.ID) {
				continue
			}
			sole, gone := len(p.Replicas) == 1, missing(b, p.Placement)
			if sole && !gone && b.Active() && p.Leader == old.ID && len(p.ISR) == 1 && !lacksStore(img, t.Name, b.ID) {
				if !clean {
					r := wire.NewPartitionChangeRecord()
					r.TopicId, r.PartitionId, r.Leader = t.ID, int32(n), old.ID
					recs = append(recs, r)
				}
				continue
			}
			if minISR < 0 {
				minISR, durable = env.minISR(img, t.Name), env.durable(img, t.Name, old, pageCache)
			}
			c := newChange(img, env, t.ID, int32(n), p, minISR)
			if env.unclean(img, t.Name) {
				c.election = unclean
			}
			c.restarted = old.ID
			c.without(old.ID)
			if !clean && !durable && !sole {
				c.lost = old.ID
			}
			if gone && hasOthers(p, old.ID) {
				c.lost, c.emptied = old.ID, true
				c.Directories = slices.Clone(p.Directories)
				c.Directories[slices.Index(p.Replicas, old.ID)] = newDirectory(b)
			}
			if r := c.record(); r != nil {
				recs = append(recs, r)
			}
		}
	}
	return recs
}

// hasOthers reports whether another replica than the broker's has everything that was committed.
func hasOthers(p metadata.Partition, broker int32) bool {
	other := func(id int32) bool { return id != broker }
	return slices.ContainsFunc(p.ISR, other) || slices.ContainsFunc(p.ELR, other)
}

// brokerHeartbeat decides on a broker's heartbeat (KIP-631), and renews the broker's session. The response is
// a *wire.BrokerHeartbeatResponse.
//
// A fenced broker can be unfenced once it has applied its own registration, and if it answers the controller's
// probes. A broker that wants to shut down
// hands over all its leaderships in one step, and may stop then. If no other broker is alive, it keeps them. A broker whose log directory has
// failed, or cannot be written to, hands over what is there.
func brokerHeartbeat(req *wire.BrokerHeartbeatRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.BrokerHeartbeatResponse{IsFenced: true}
		if err := checkEpoch(img, req.BrokerId, req.BrokerEpoch); err != nil {
			resp.ErrorCode = int16(code.Of(err))
			return nil, resp, nil
		}
		b := img.Broker(req.BrokerId)
		if metadata.IsTooOld(b.Features) { // it registers again, and learns why it is refused
			resp.ErrorCode = int16(code.StaleBrokerEpoch)
			return nil, resp, nil
		}
		resp.IsCaughtUp = req.CurrentMetadataOffset >= b.Epoch
		resp.IsFenced = b.Fenced
		env.Sessions.Renew(b.ID, b.Epoch, env.Now)
		env.Sessions.noteDisks(req, env.Now)
		change := wire.BrokerRegistrationChangeRecord{BrokerId: b.ID, BrokerEpoch: b.Epoch, LogDirs: []wire.UUID{}}
		online := slices.DeleteFunc(slices.Clone(b.Directories), func(d wire.UUID) bool { return slices.Contains(req.OfflineLogDirs, d) })
		failed := len(online) == 0 && len(b.Directories) > 0
		switch {
		case len(online) < len(b.Directories) && !failed:
			change.LogDirs = online
			return append([]metadata.Record{&change}, withoutDirectories(apply(img, &change), env, b.ID)...), resp, nil
		case failed && !b.Fenced:
			resp.IsFenced = true
			change.Fenced = fence
			return append([]metadata.Record{&change}, withoutBrokers(apply(img, &change), env, b.ID)...), resp, nil
		case b.Fenced && (req.WantShutDown || b.InControlledShutdown):
			env.Sessions.end(b.ID)
			resp.ShouldShutDown = true
		case b.Fenced && !req.WantFence && resp.IsCaughtUp && !failed && !env.Sessions.unreachable(b.ID):
			change.Fenced = unfence
			env.Sessions.activated(b.ID, env.Now)
			resp.IsFenced = false
			return append([]metadata.Record{&change}, withBroker(apply(img, &change), env, b.ID)...), resp, nil
		case b.Fenced:
		case req.WantFence:
			resp.IsFenced, resp.ShouldShutDown = true, req.WantShutDown
			change.Fenced = fence
			return append([]metadata.Record{&change}, withoutBrokers(apply(img, &change), env, b.ID)...), resp, nil
		case req.WantShutDown && !othersAlive(img, b.ID):
			env.Sessions.end(b.ID)
			resp.ShouldShutDown = true
		case req.WantShutDown || b.InControlledShutdown:
			resp.IsFenced, resp.ShouldShutDown = true, true
			env.Sessions.end(b.ID)
			change.Fenced, change.InControlledShutdown = fence, 1
			return append([]metadata.Record{&change}, withoutBrokers(apply(img, &change), env, b.ID)...), resp, nil
		case recordons(b, req):
			change.CordonedLogDirs = append([]wire.UUID{}, req.CordonedLogDirs...)
			return []metadata.Record{&change}, resp, nil
		default:
			return withoutDirectories(img, env, b.ID), resp, nil
		}
		return nil, resp, nil
	}
}

// withoutDirectories returns the changes of the partitions that a broker has in log directories which have failed,
// or cannot be written to. It leaves their ISR and leads them no longer. It keeps a partition that can still be
// read if no other in-sync replica is doing better.
func withoutDirectories(img *metadata.Image, env *Env, broker int32) []metadata.Record {
	b := img.Broker(broker)
	if len(env.Sessions.disks[broker].unwritable) == 0 && len(b.Directories) == 0 {
		return nil
	}
	return everyPartition(img, env, func(p metadata.Partition) bool {
		return slices.Contains(p.ISR, broker) && (missing(b, p.Placement) || env.outdone(img, b, p.Placement))
	}, func(c *change) {
		if missing(b, &c.Placement) || c.outdone(broker) && !c.needsReserve(broker) {
			c.without(broker)
		}
	})
}

// Idle reports whether a heartbeat in the broker's current epoch only renews its session, so that there is nothing
// to decide.
func Idle(b *metadata.Broker, q *wire.BrokerHeartbeatRequest) bool {
	_, unwritable := q.Tags.Field(tagged.UnwritableDirs)
	_, slow := q.Tags.Field(tagged.SlowDirs)
	return b.Active() && !q.WantFence && !q.WantShutDown && len(q.OfflineLogDirs) == 0 && !unwritable && !slow && !recordons(b, q)
}

// recordons reports whether a heartbeat changes which log directories take no new replicas (KIP-1066).
func recordons(b *metadata.Broker, q *wire.BrokerHeartbeatRequest) bool {
	return q.CordonedLogDirs != nil && !slices.Equal(b.Cordoned, q.CordonedLogDirs)
}

// The values of Fenced in a BrokerRegistrationChangeRecord.
const (
	fence   = 1
	unfence = -1
)

func othersAlive(img *metadata.Image, broker int32) bool {
	for _, b := range img.Brokers() {
		if b.ID != broker && b.Active() {
			return true
		}
	}
	return false
}

// Expire fences the brokers that were silent for the session timeout, and returns their ids. The host of
// the controller calls it when Sessions.NextExpiry is due.
func Expire(img *metadata.Image, env *Env) (recs []metadata.Record, fenced []int32) {
	var gone []*metadata.Broker
	for _, b := range img.Brokers() {
		if env.Sessions.valid(b.ID, b.Epoch, env.Now, env.Defaults.SessionTimeout+env.SessionGrace) {
			continue
		}
		env.Sessions.end(b.ID)
		if !b.Fenced {
			gone, fenced = append(gone, b), append(fenced, b.ID)
		}
	}
	return fenceBrokers(img, env, gone), fenced
}

// Health is what the failure detector has found out about a broker.
type Health struct {
	Broker int32
	Epoch  int64 // that the broker is registered in
	Alive  bool  // false if it was given up
}

// Observe returns the decision on what the failure detector has found out. Brokers that were given up are
// fenced, and stay so until they answer again or register anew: otherwise the heartbeats of a broker that
// hears nothing would unfence it each time. There is no response.
func Observe(found []Health) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		var gone []*metadata.Broker
		for _, h := range found {
			b := img.Broker(h.Broker)
			switch {
			case b == nil || b.Epoch != h.Epoch: // it has registered anew since
			case h.Alive:
				env.Sessions.reached(b.ID)
			default:
				env.Sessions.lose(b.ID)
				if !b.Fenced {
					gone = append(gone, b)
				}
			}
		}
		return fenceBrokers(img, env, gone), nil, nil
	}
}

// fenceBrokers fences brokers that are not fenced, all in one step, so that none of them gets what another one led.
func fenceBrokers(img *metadata.Image, env *Env, gone []*metadata.Broker) (recs []metadata.Record) {
	if len(gone) == 0 {
		return nil
	}
	ids := make([]int32, len(gone))
	for i, b := range gone {
		ids[i] = b.ID
		env.Sessions.failed(b.ID, env.Now)
		recs = append(recs, &wire.BrokerRegistrationChangeRecord{BrokerId: b.ID, BrokerEpoch: b.Epoch, Fenced: fence, LogDirs: []wire.UUID{}})
	}
	return append(recs, withoutBrokers(apply(img, recs...), env, ids...)...)
}

// Survive returns the image of a cluster in which only one broker is certainly left: the others are fenced, so that it can lead
// each partition whose committed records it has in full. The image gets the next offset and a new epoch, so that nobody takes it
// for one that others have already.
func Survive(img *metadata.Image, env *Env, survivor, epoch int32) *metadata.Image {
	gone := slices.DeleteFunc(img.Brokers(), func(b *metadata.Broker) bool { return b.ID == survivor || b.Fenced })
	offset, _ := img.Offset()
	recs := fenceBrokers(img, env, gone)
	// The lost voters may have known of later elections, so these partitions may lack records that other replicas have.
	for t := range apply(img, recs...).Topics() {
		for n, p := range t.Partitions {
			if len(p.Replicas) > 1 && slices.Contains(slices.Concat(p.ISR, p.ELR), survivor) {
				r := wire.NewPartitionChangeRecord()
				r.TopicId, r.PartitionId, r.Leader, r.LeaderRecoveryState = t.ID, int32(n), p.Leader, metadata.Recovering
				recs = append(recs, r)
			}
		}
	}
	after, _, err := img.Apply(recs, offset+1, epoch)
	if err != nil {
		panic(fmt.Sprintf("controller: the records about a broker do not fit the image: %v", err))
	}
	return after
}

// unregisterBroker removes the registration of a broker that has stopped. The response is a *wire.UnregisterBrokerResponse.
func unregisterBroker(req *wire.UnregisterBrokerRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.UnregisterBrokerResponse{}
		b := img.Broker(req.BrokerId)
		if b == nil {
			err := code.Errorf(code.BrokerIdNotRegistered, "Broker %d is not registered.", req.BrokerId)
			resp.ErrorCode, resp.ErrorMessage = int16(code.Of(err)), code.Message(err)
			return nil, resp, nil
		}
		if !b.Fenced {
			err := code.Errorf(code.InvalidRequest, "Broker %d is running. Stop it first, and only if it will not come back.", req.BrokerId)
			resp.ErrorCode, resp.ErrorMessage = int16(code.Of(err)), code.Message(err)
			return nil, resp, nil
		}
		env.Sessions.end(b.ID)
		recs := []metadata.Record{&wire.UnregisterBrokerRecord{BrokerId: b.ID, BrokerEpoch: b.Epoch}}
		recs = append(recs, forgetDrain(img, b.ID)...)
		return append(recs, withoutBrokers(apply(img, recs...), env, b.ID)...), resp, nil
	}
}
