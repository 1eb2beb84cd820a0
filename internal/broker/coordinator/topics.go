package coordinator

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// replicationFactorOf are the configuration keys with the replication factors of coordinators' topics.
var replicationFactorOf = map[string]string{
	OffsetsTopic:      "offsets.topic.replication.factor",
	TransactionsTopic: "transaction.state.log.replication.factor",
	SharesTopic:       "share.coordinator.state.topic.replication.factor",
}

// creationTimeout limits how long a client waits for the topic of a coordinator to be created before it is told to ask again.
const creationTimeout = 5 * time.Second

// Topic returns the topic of a kind of coordinators, and creates it if it does not exist.
// Errors are code.CoordinatorNotAvailable with the reason, as clients retry after that.
func (r *Router) Topic(ctx context.Context, name string) (*metadata.Topic, error) {
	image := r.cfg.Image()
	if t := image.Topic(name); t != nil {
		return t, nil
	}
	if image.NumActive() == 0 { // this broker is still starting
		return nil, code.CoordinatorNotAvailable
	}
	ctx, cancel := context.WithTimeout(ctx, creationTimeout)
	defer cancel()
	create := &wire.CreateTopicsRequest{}
	create.Default()
	create.Topics = append(create.Topics, NewTopic(r.cfg.Keys, r.cfg.Static, image, name))
	response, err := r.cfg.Ask(ctx, create)       // the broker needs it, so it does not count against the client's quota
	if t := r.cfg.Image().Topic(name); t != nil { // created now, or by somebody else at the same time
		return t, nil
	}
	reason := "the controller did not create it"
	if err != nil {
		reason = err.Error()
	} else if t := &response.(*wire.CreateTopicsResponse).Topics[0]; code.Error(t.ErrorCode) == code.InvalidReplicationFactor {
		reason = fmt.Sprintf("%s is %d, but the cluster has only %d running broker(s); start the others, or lower it in the configuration file and restart",
			replicationFactorOf[name], create.Topics[0].ReplicationFactor, image.NumActive())
	} else if t.ErrorMessage != nil {
		reason = *t.ErrorMessage
	}
	if last := r.uncreated.Swap(&reason); last == nil || *last != reason {
		r.cfg.Logger.Warn("groups or transactions have no coordinator: the topic that keeps them cannot be created", "event", "offsets_topic_not_created", "topic", name, "reason", reason)
	}
	return nil, code.Errorf(code.CoordinatorNotAvailable, "%s cannot be created: %s", name, reason)
}

// NewTopic returns the settings for a topic that is created automatically: the broker's defaults, or those of an internal
// topic.
func NewTopic(keys *config.Set, static map[string]string, image *metadata.Image, name string) wire.CreateTopicsRequestCreatableTopic {
	value := func(key string) int64 { return keys.Int64(config.Broker, key, config.Layers{Static: static}) }
	t := wire.CreateTopicsRequestCreatableTopic{Name: name, NumPartitions: -1, ReplicationFactor: -1}
	var configs [][2]string
	switch name {
	case OffsetsTopic:
		t.NumPartitions = int32(value("offsets.topic.num.partitions"))
		configs = OffsetsTopicConfig(int(value("offsets.topic.segment.bytes")))
	case TransactionsTopic:
		t.NumPartitions = int32(value("transaction.state.log.num.partitions"))
		configs = TransactionsTopicConfig(int(value("transaction.state.log.segment.bytes")))
		if min, set := static["transaction.state.log.min.isr"]; set {
			configs = append(configs, [2]string{"min.insync.replicas", min})
		}
	case SharesTopic:
		t.NumPartitions = int32(value("share.coordinator.state.topic.num.partitions"))
		configs = SharesTopicConfig(int(value("share.coordinator.state.topic.segment.bytes")))
		if min, set := static["share.coordinator.state.topic.min.isr"]; set {
			configs = append(configs, [2]string{"min.insync.replicas", min})
		}
	default:
		return t
	}
	t.ReplicationFactor = int16(min(3, image.NumActive()))
	if factor := replicationFactorOf[name]; static[factor] != "" {
		t.ReplicationFactor = int16(value(factor))
	}
	for _, kv := range configs {
		t.Configs = append(t.Configs, wire.CreateTopicsRequestCreatableTopicConfig{Name: kv[0], Value: &kv[1]})
	}
	return t
}
