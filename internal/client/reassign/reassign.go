// Package reassign moves replicas between brokers: it starts moves, limits their speed, and follows them until they end.
package reassign

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// brokerTimeout limits requests to every broker, so that one that does not answer does not delay the others.
const brokerTimeout = 5 * time.Second

// target returns the replicas that a partition will have after its move.
func target(r kadm.ListPartitionReassignmentsResponse) []int32 {
	return slices.DeleteFunc(slices.Clone(r.Replicas), func(id int32) bool { return slices.Contains(r.RemovingReplicas, id) })
}

// CordonKey is the configuration key that closes a broker for new replicas (KIP-1066).
const CordonKey = "cordoned.log.dirs"

// Cordoned returns the brokers that take no new replicas in any directory.
func Cordoned(ctx context.Context, cl *client.Client, ids []int32) map[int32]bool {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	got := map[int32]bool{}
	res := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: humanize.IDTexts(ids), Keys: []string{CordonKey, "log.dirs"}})
	for _, id := range ids {
		r := res[fmt.Sprint(id)]
		shut := strings.Split(r.Value(CordonKey), ",")
		got[id] = r.Value(CordonKey) != "" && (shut[0] == "*" || !slices.ContainsFunc(strings.Split(r.Value("log.dirs"), ","), func(d string) bool { return !slices.Contains(shut, d) }))
	}
	return got
}

// sizes holds the size of each replica: by broker, topic and partition.
type sizes map[int32]map[string]map[int32]int64

// sizesOf asks the brokers for the sizes of their replicas. Those that do not answer are missing.
func sizesOf(ctx context.Context, cl *client.Client) sizes {
	got := sizes{}
	for id, dirs := range logDirs(ctx, cl) {
		of := map[string]map[int32]int64{}
		dirs.Each(func(d kadm.DescribedLogDir) {
			d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
				if of[p.Topic] == nil {
					of[p.Topic] = map[int32]int64{}
				}
				if !p.IsFuture {
					of[p.Topic][p.Partition] = p.Size
				}
			})
		})
		got[id] = of
	}
	return got
}

// largest returns the size of the largest of some replicas.
func (s sizes) largest(topic string, partition int32, ids []int32) (n int64) {
	for _, id := range ids {
		n = max(n, s[id][topic][partition])
	}
	return n
}

// Planned is a move in a plan, as commands print it.
type Planned struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"` // the replicas now; the first is the preferred leader
	To        []int32 `json:"to"`
	Bytes     int64   `json:"bytes_to_copy"`
	Reason    string  `json:"reason"` // why the planner chose the move; empty if the command named it
}

// Describe returns moves for printing. The result is never nil.
func Describe(moves []placement.Move) []Planned {
	rows := make([]Planned, len(moves))
	for i, mv := range moves {
		rows[i] = Planned{Topic: mv.Topic, Partition: mv.ID, From: mv.From, To: mv.To, Bytes: mv.Copied(), Reason: mv.Reason}
	}
	return rows
}

// Start starts the moves. It returns the partitions that move now, and a failure for each other one.
func Start(ctx context.Context, cl *client.Client, moves []placement.Move) (started []placement.Move, fails []*failure.Error) {
	const atOnce = 1000
	for part := range slices.Chunk(moves, atOnce) {
		resp, err := requestMoves(ctx, cl, part)
		if err != nil {
			return started, append(fails, failure.Wrap(err, "could not move %s", humanize.Count(len(moves)-len(started), "partition")))
		}
		for _, mv := range part {
			if r := resp[mv.Topic][mv.ID]; r.Err != nil {
				fails = append(fails, failure.Refusal(r.Err, r.ErrMessage, "could not move %s/%d", mv.Topic, mv.ID))
				continue
			}
			started = append(started, mv)
		}
	}
	return started, fails
}

// requestMoves sends one request itself, because kadm cannot add the field for Move.Wanted.
func requestMoves(
	ctx context.Context, cl *client.Client, moves []placement.Move,
) (kadm.AlterPartitionAssignmentsResponses, error) {
	byTopic := map[string][]kmsg.AlterPartitionAssignmentsRequestTopicPartition{}
	for _, mv := range moves {
		p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: mv.ID, Replicas: mv.To}
		if mv.Wanted > 0 {
			p.UnknownTags.Set(tagged.Wanted, tagged.WantedValue(mv.Wanted))
		}
		byTopic[mv.Topic] = append(byTopic[mv.Topic], p)
	}

	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for topic, partitions := range byTopic {
		request.Topics = append(request.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic, Partitions: partitions})
	}
	response, err := client.Checked(request.RequestWith(ctx, cl))
	if err != nil {
		return nil, err
	}

	results := kadm.AlterPartitionAssignmentsResponses{}
	for _, t := range response.Topics {
		results[t.Topic] = map[int32]kadm.AlterPartitionAssignmentsResponse{}
		for _, p := range t.Partitions {
			results[t.Topic][p.Partition] = kadm.AlterPartitionAssignmentsResponse{
				Err:        kerr.ErrorForCode(p.ErrorCode),
				ErrMessage: client.Deref(p.ErrorMessage),
			}
		}
	}
	return results, nil
}

// Cancel cancels moves, so that the partitions keep the replicas that they had. It returns those that were canceled, and a
// failure for each that could not be. Moves that have ended meanwhile are in neither list.
func Cancel(ctx context.Context, cl *client.Client, moving []Moving) (canceled []Moving, fails []*failure.Error, err error) {
	if len(moving) == 0 {
		return moving, nil, nil
	}
	req := kadm.AlterPartitionAssignmentsReq{}
	for _, mv := range moving {
		req.CancelAssign(mv.Topic, mv.Partition)
	}
	res, err := cl.Admin.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not cancel the moves")
	}
	canceled = []Moving{}
	for _, mv := range moving {
		if r := res[mv.Topic][mv.Partition]; r.Err == nil {
			canceled = append(canceled, mv)
		} else if !errors.Is(r.Err, kerr.NoReassignmentInProgress) {
			fails = append(fails, failure.Refusal(r.Err, r.ErrMessage, "could not cancel the move of %s/%d", mv.Topic, mv.Partition))
		}
	}
	return canceled, fails, nil
}

// Elect makes the first replica of each partition its leader, where it is in sync and not the leader yet. It returns how
// many leaders changed.
func Elect(ctx context.Context, cl *client.Client, moves []placement.Move) (changed int, err error) {
	if len(moves) == 0 {
		return 0, nil
	}
	resp, err := ElectLeaders(ctx, cl, kadm.ElectPreferredReplica, setOf(moves))
	if err != nil {
		return 0, failure.Wrap(err, "could not change the leaders")
	}
	for _, t := range resp {
		for _, p := range t {
			switch {
			case p.Err == nil:
				changed++
			case errors.Is(p.Err, kerr.ElectionNotNeeded), errors.Is(p.Err, kerr.PreferredLeaderNotAvailable):
			default:
				return changed, failure.Refusal(p.Err, p.ErrMessage, "could not change the leader of %s/%d", p.Topic, p.Partition)
			}
		}
	}
	return changed, nil
}

// ElectLeaders holds elections, and asks again for the partitions whose leaders are still handing over. That can take a while
// in a queue, which waits for its running jobs. If ctx ends, those keep kerr.RequestTimedOut as their result.
func ElectLeaders(
	ctx context.Context, cl *client.Client, how kadm.ElectLeadersHow, set kadm.TopicsSet,
) (kadm.ElectLeadersResults, error) {
	results, err := cl.Admin.ElectLeaders(ctx, how, set)
	if err != nil {
		return nil, err
	}

	for {
		var pending kadm.TopicsSet
		for topic, partitions := range results {
			for index, p := range partitions {
				if errors.Is(p.Err, kerr.RequestTimedOut) {
					pending.Add(topic, index)
				}
			}
		}
		if len(pending) == 0 || !client.Sleep(ctx, 100*time.Millisecond) {
			return results, nil
		}

		again, err := cl.Admin.ElectLeaders(ctx, how, pending)
		if err != nil {
			return results, nil //nolint:nilerr // the results say which elections have not ended
		}

		pending.Each(func(topic string, index int32) {
			p, answered := again[topic][index]
			if errors.Is(p.Err, kerr.ElectionNotNeeded) { // the handover has ended between the two requests
				p.Err, p.ErrMessage = nil, ""
			}
			if answered {
				results[topic][index] = p
			}
		})
	}
}

// Begin starts moves, and changes the leaders of those that copy nothing and have therefore ended already.
func Begin(ctx context.Context, cl *client.Client, moves []placement.Move, rate int64) (started []placement.Move, fails []*failure.Error, err error) {
	if rate > 0 {
		if err := Throttle(ctx, cl, moves, rate); err != nil {
			return nil, nil, err
		}
	}
	started, fails = Start(ctx, cl, moves)
	var ended []placement.Move
	for _, mv := range started {
		if len(mv.Adding()) == 0 {
			ended = append(ended, mv)
		}
	}
	_, err = Elect(ctx, cl, ended)
	return started, fails, err
}

// The keys that limit replication: rates on brokers, and the replicas on topics that they apply to.
const (
	LeaderRate       = "leader.replication.throttled.rate"
	FollowerRate     = "follower.replication.throttled.rate"
	LeaderReplicas   = "leader.replication.throttled.replicas"
	FollowerReplicas = "follower.replication.throttled.replicas"
)

// Throttle limits the moves to a number of bytes per second on each broker. Call it before Start.
func Throttle(ctx context.Context, cl *client.Client, moves []placement.Move, rate int64) error {
	brokers := map[int32]bool{}
	from, to := map[string][]string{}, map[string][]string{}
	for _, mv := range moves {
		if len(mv.Adding()) == 0 {
			continue
		}
		for _, id := range mv.From {
			brokers[id] = true
			from[mv.Topic] = append(from[mv.Topic], fmt.Sprintf("%d:%d", mv.ID, id))
		}
		for _, id := range mv.Adding() {
			brokers[id] = true
			to[mv.Topic] = append(to[mv.Topic], fmt.Sprintf("%d:%d", mv.ID, id))
		}
	}
	if len(brokers) == 0 {
		return nil
	}
	limit := fmt.Sprint(rate)
	ids := slices.Sorted(maps.Keys(brokers))
	for _, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeBroker, humanize.IDTexts(ids), []settings.Change{{Key: LeaderRate, Value: &limit}, {Key: FollowerRate, Value: &limit}}, false) {
		if o.Err != nil {
			return o.Failure("could not limit the replication of broker %s", o.Name)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(to)) {
		leaders, followers := strings.Join(from[topic], ","), strings.Join(to[topic], ",")
		if err := throttleReplicas(ctx, cl, topic, leaders, followers); err != nil {
			return err
		}
	}
	return nil
}

// throttleReplicas adds to a topic's lists of throttled replicas. A list has room for a few thousand, so beyond that, the
// limit applies to all replicas of the topic that are catching up.
func throttleReplicas(ctx context.Context, cl *client.Client, topic, leaders, followers string) error {
	alter := func(op kmsg.IncrementalAlterConfigOp, leaders, followers string) settings.Outcome {
		changes := []settings.Change{
			{Key: LeaderReplicas, Op: op, Value: &leaders},
			{Key: FollowerReplicas, Op: op, Value: &followers},
		}
		return settings.Alter(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{topic}, changes, false)[0]
	}

	o := settings.Outcome{Err: kerr.InvalidConfig}
	if max(len(leaders), len(followers)) <= math.MaxInt16 {
		o = alter(kmsg.IncrementalAlterConfigOpAppend, leaders, followers)
	}
	if errors.Is(o.Err, kerr.InvalidConfig) {
		o = alter(kmsg.IncrementalAlterConfigOpSet, "*", "*")
	}

	if o.Err != nil {
		return o.Failure("could not limit the replication of topic %s", topic)
	}
	return nil
}

// Limit is the rate that Throttle has set on a broker.
type Limit struct {
	Broker int32 `json:"node_id"`
	// Rate is in bytes per second. It is the lower one if the broker has different ones for sending and receiving.
	Rate int64 `json:"bytes_per_second"`
}

// Limits returns the limits of those brokers that have one of their own. The result is never nil.
func Limits(ctx context.Context, cl *client.Client, brokers []int32) ([]Limit, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()

	keys := []string{LeaderRate, FollowerRate}
	query := settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: humanize.IDTexts(brokers), Keys: keys}
	configs := settings.Describe(ctx, cl, query)

	limits := []Limit{}
	for _, id := range brokers {
		of := configs[fmt.Sprint(id)]
		if f := of.Failure("could not read the replication limit of node %d", id); f != nil {
			return nil, f
		}

		var rates []int64
		for _, row := range of.Rows {
			if rate, ok := of.Int(row.Key); ok && row.From() == kmsg.ConfigSourceDynamicBrokerConfig {
				rates = append(rates, rate)
			}
		}
		if len(rates) > 0 {
			limits = append(limits, Limit{id, slices.Min(rates)})
		}
	}
	return limits, nil
}

// Unthrottle removes the limits from brokers and topics that have some. It returns how many had.
func Unthrottle(ctx context.Context, cl *client.Client, brokers []int32, topics []string) (count int, err error) {
	for _, of := range []struct {
		kind  kmsg.ConfigResourceType
		names []string
		keys  []string
	}{
		{kmsg.ConfigResourceTypeBroker, humanize.IDTexts(brokers), []string{LeaderRate, FollowerRate}},
		{kmsg.ConfigResourceTypeTopic, topics, []string{LeaderReplicas, FollowerReplicas}},
	} {
		for name, r := range settings.Describe(ctx, cl, settings.Query{Kind: of.kind, Names: of.names, Keys: of.keys}) {
			var changes []settings.Change
			for _, row := range r.Rows {
				if !row.IsDefault() {
					changes = append(changes, settings.Change{Key: row.Key, Op: kmsg.IncrementalAlterConfigOpDelete})
				}
			}
			if len(changes) == 0 {
				continue
			}
			count++
			for _, o := range settings.Alter(ctx, cl, of.kind, []string{name}, changes, false) {
				if o.Err != nil {
					return count, o.Failure("could not remove the replication limit of %s", o.Name)
				}
			}
		}
	}
	return count, nil
}

// Release removes the limits that Throttle has set for moves.
func Release(ctx context.Context, cl *client.Client, moves []placement.Move) error {
	topics, brokers := map[string]bool{}, map[int32]bool{}
	for _, mv := range moves {
		topics[mv.Topic] = true
		for _, id := range slices.Concat(mv.From, mv.To) {
			brokers[id] = true
		}
	}
	_, err := Unthrottle(ctx, cl, slices.Sorted(maps.Keys(brokers)), slices.Sorted(maps.Keys(topics)))
	return err
}
