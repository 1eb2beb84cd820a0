package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/streams/internal/task"
)

// eagerInterval replaces the heartbeat interval while the member expects tasks, because only a heartbeat brings them.
const eagerInterval = 200 * time.Millisecond

// eagerTime is how long a member expects more changes after one.
const eagerTime = 10 * time.Second

// gridStep is how much earlier a heartbeat may be sent.
const gridStep = time.Second

// runStreams is Run for a streams group. It returns errNoStreamsGroup if the member cannot join one.
func (m *Member) runStreams(ctx context.Context) error {
	if supported, err := m.hasStreamsGroups(ctx); err != nil || !supported {
		return cmp.Or(err, errNoStreamsGroup)
	}

	// A member id is never used twice. An instance with a copy of this one's directory could otherwise commit old offsets with it.
	id := m.o.Name + "-" + rand.Text()[:8]
	m.setIdentity(id, 0)

	var endpointEpoch int32
	var warmups []kmsg.TaskIDs
	var joined bool
	defer func() {
		if joined {
			m.leaveStreams(context.WithoutCancel(ctx), id)
		}
	}()
	for changedAt := time.Now(); ctx.Err() == nil; {
		sending := ctx
		if !joined {
			m.removeStreamsPredecessors(ctx)
			if ctx.Err() != nil {
				break
			}

			// The coordinator adds the member even if nobody waits for its response. A member that stopped here would not
			// know that it has to leave, and would keep the group's tasks until its session expires.
			sending = context.WithoutCancel(ctx)
		}

		q := m.heartbeat(endpointEpoch, warmups)
		resp, err := m.sendHeartbeat(sending, q)
		switch {
		case errclass.IsTransient(err):
			m.coordinator.Forget()
			m.pause(ctx, retryDelay)
			continue
		case errors.Is(err, kerr.FencedMemberEpoch), errors.Is(err, kerr.UnknownMemberID):
			return fmt.Errorf("%w: %w", ErrFenced, err)
		case errors.Is(err, kerr.GroupAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
			return fmt.Errorf("join group %s: %w", q.Group, err)
		case err != nil && !joined:
			// The group is classic, or has another topology, which Kafka cannot replace. An empty group takes any classic member.
			m.o.Logger.Info("joining as a classic group", "reason", err)
			return errNoStreamsGroup
		case err != nil:
			return fmt.Errorf("%w: %w", ErrFenced, err)
		}
		// The operators may have changed since the last run even if the topics have not, and then nobody would ask.
		if !joined || resp.TopologyDescriptionRequired {
			m.sendDescription(ctx, id)
		}
		if !joined {
			joined = true
			m.configureStandbys(ctx)
		}
		m.setIdentity(id, resp.MemberEpoch)
		interval := time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond
		if resp.WarmupTasks != nil {
			warmups = resp.WarmupTasks
		}
		if endpointEpoch = resp.EndpointInformationEpoch; m.takeAssignment(resp) {
			interval = 0 // to acknowledge it
		}
		if resp.MemberEpoch != q.MemberEpoch || len(resp.Status) > 0 {
			changedAt = time.Now()
		}
		if time.Since(changedAt) < eagerTime {
			interval = min(interval, eagerInterval)
		}
		if interval >= 2*gridStep { // together with the other members in the process, and never late
			interval = cadence.Stagger(interval-gridStep/2, gridStep)
		}
		m.pause(ctx, max(interval, time.Millisecond))
	}
	return nil
}

// hasStreamsGroups reports whether the cluster has the API. It waits for a broker that answers.
func (m *Member) hasStreamsGroups(ctx context.Context) (bool, error) {
	for {
		resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, m.o.Client)
		if err == nil {
			return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
				return k.ApiKey == kmsg.StreamsGroupHeartbeat.Int16()
			}), nil
		}
		if m.pause(ctx, retryDelay); ctx.Err() != nil || !errclass.IsTransient(err) {
			return false, err
		}
	}
}

func (m *Member) heartbeat(endpointEpoch int32, warmups []kmsg.TaskIDs) *kmsg.StreamsGroupHeartbeatRequest {
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.EndpointInformationEpoch = m.o.Topology.ApplicationID, endpointEpoch
	q.MemberID, q.MemberEpoch = m.Identity()
	standbys := slices.DeleteFunc(slices.Clone(m.Assignment().Standby), func(id task.ID) bool { return slices.Contains(fromWire(warmups), id) })
	q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = toWire(m.claims()), toWire(standbys), toWire(fromWire(warmups))
	if host, port, err := net.SplitHostPort(m.o.Endpoint); err == nil {
		n, _ := strconv.ParseUint(port, 10, 16) // the configuration was checked
		q.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: host, Port: uint16(n)}
	}
	if q.MemberEpoch == 0 {
		q.RebalanceTimeoutMillis, q.ProcessID, q.Topology = int32(rebalanceTimeout.Milliseconds()), &m.o.Process, m.wireTopology()
		q.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: materialize.PoolsTag, Value: "1"}}
	}
	return q
}

func (m *Member) sendHeartbeat(ctx context.Context, q *kmsg.StreamsGroupHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := q.RequestWith(ctx, m.coordinator)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil && resp.ErrorMessage != nil {
		return nil, fmt.Errorf("%w (%s)", err, *resp.ErrorMessage)
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// takeAssignment applies the parts of a response that are set, and reports whether the tasks have changed.
func (m *Member) takeAssignment(resp *kmsg.StreamsGroupHeartbeatResponse) (changed bool) {
	before := m.Assignment()
	a := before
	if resp.ActiveTasks != nil {
		a.Active, a.Standby = fromWire(resp.ActiveTasks), fromWire(slices.Concat(resp.StandbyTasks, resp.WarmupTasks))
	}
	if resp.PartitionsByUserEndpoint != nil {
		a.Endpoints = nil
		for _, e := range resp.PartitionsByUserEndpoint {
			a.Endpoints = append(a.Endpoints, net.JoinHostPort(e.UserEndpoint.Host, strconv.Itoa(int(e.UserEndpoint.Port))))
		}
	}
	changed = !slices.Equal(a.Active, before.Active) || !slices.Equal(a.Standby, before.Standby)
	if changed || !slices.Equal(a.Endpoints, before.Endpoints) {
		m.assign(a)
	}
	return changed
}

// removeStreamsPredecessors removes the members that this one was before a crash, so that the group does not wait for them.
func (m *Member) removeStreamsPredecessors(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	q := kmsg.NewPtrStreamsGroupDescribeRequest()
	q.Groups = []string{m.o.Topology.ApplicationID}
	resp, err := q.RequestWith(ctx, m.coordinator)
	if err != nil {
		m.coordinator.Forget()
		return // their sessions time out
	}

	for _, group := range resp.Groups {
		for _, other := range group.Members {
			if other.ClientID == m.o.Name {
				m.leaveStreams(ctx, other.MemberID)
			}
		}
	}
}

func (m *Member) leaveStreams(ctx context.Context, id string) {
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group = m.o.Topology.ApplicationID
	q.MemberID = id
	q.MemberEpoch = -1
	_, _ = m.sendHeartbeat(ctx, q) // otherwise the session times out
}

// configureStandbys sets the number of standby replicas, which the broker decides on in a streams group.
func (m *Member) configureStandbys(ctx context.Context) {
	if m.o.Standbys == 0 {
		return
	}
	const key = "streams.num.standby.replicas"
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: m.o.Topology.ApplicationID,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: new(strconv.Itoa(m.o.Standbys))}},
	}}
	resp, err := q.RequestWith(ctx, m.o.Client)
	if err == nil && len(resp.Resources) == 1 {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		m.o.Logger.Warn("could not set the number of standby replicas; set "+key+" on the group", "event", "streams_standbys_not_set", "error", err)
	}
}

func (m *Member) wireTopology() *kmsg.StreamsGroupHeartbeatRequestTopology {
	t := m.o.Topology
	wire := &kmsg.StreamsGroupHeartbeatRequestTopology{}
	for _, sub := range t.Subtopologies {
		w := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{SubtopologyID: strconv.Itoa(sub.ID)}
		for _, source := range sub.Sources {
			if name := t.TopicName(source.Topic); source.Topic.Internal {
				w.RepartitionSourceTopics = append(w.RepartitionSourceTopics, kmsg.TopicInfo{Topic: name, NumPartitions: m.o.Sizes[name]})
			} else {
				w.SourceTopics = append(w.SourceTopics, name)
			}
		}
		for _, sink := range sub.Sinks {
			if sink.Internal {
				w.RepartitionSinkTopics = append(w.RepartitionSinkTopics, t.TopicName(sink))
			}
		}
		for _, store := range sub.Stores {
			w.StateChangelogTopics = append(w.StateChangelogTopics, kmsg.TopicInfo{Topic: t.Changelog(store)})
		}
		wire.Subtopologies = append(wire.Subtopologies, w)
	}
	return wire
}

// toWire never returns nil, which would mean "unchanged".
func toWire(ids []task.ID) []kmsg.TaskIDs {
	wire := []kmsg.TaskIDs{}
	for _, id := range ids {
		name := strconv.Itoa(id.Subtopology)
		i := slices.IndexFunc(wire, func(w kmsg.TaskIDs) bool { return w.SubtopologyID == name })
		if i < 0 {
			i, wire = len(wire), append(wire, kmsg.TaskIDs{SubtopologyID: name})
		}
		wire[i].Partitions = append(wire[i].Partitions, id.Partition)
	}
	return wire
}

func fromWire(wire []kmsg.TaskIDs) (ids []task.ID) {
	for _, w := range wire {
		sub, _ := strconv.Atoi(w.SubtopologyID) // one of those that the member has sent
		for _, p := range w.Partitions {
			ids = append(ids, task.ID{Subtopology: sub, Partition: p})
		}
	}
	slices.SortFunc(ids, task.ID.Compare)
	return ids
}
