package api

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// cluster is a Controller without a log and a Feed that is always behind: the broker sees what was decided
// only when a handler waits for it.
type cluster struct {
	Deps
	seen, committed *metadata.Image
	env             controller.Env
	asked           []wire.Message
	gone            error // what Ask returns instead of a response
}

// newCluster returns the APIs of broker 1, which leads the given topics.
func newCluster(t *testing.T, topics map[string]int) (*cluster, *domains) {
	t.Helper()
	keys, err := config.NewSet(ConfigKeys(), controller.ConfigKeys(), []config.Key{
		{Name: "retention.ms", Scope: config.Topic, Kind: config.Long, Default: "100", Doc: "How long."},
		{Name: "min.insync.replicas", Scope: config.Topic, Kind: config.Int, Default: "1", Doc: "How many.", Synonyms: []string{"min.insync.replicas"}},
		{Name: "unclean.leader.election.enable", Scope: config.Topic, Kind: config.Boolean, Default: "false", Doc: "Whether.", Synonyms: []string{"unclean.leader.election.enable"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	image := clusterOf(t, topics)
	c := &cluster{seen: image, committed: image, env: controller.Env{Now: time.Unix(1000, 0), Rand: rand.New(rand.NewPCG(1, 1)), Keys: keys,
		Defaults: controller.DefaultDefaults(), Sessions: new(controller.Sessions)}}
	c.Deps = Deps{NodeID: 1, ClusterID: "cluster", Authorizer: auth.Open{}, Controller: c, Feed: c, Keys: keys, Logger: slog.New(slog.DiscardHandler),
		Endpoint: func(*metadata.Broker, *rpc.Conn) (string, int32, bool) { return "localhost", 9092, true }}
	return c, c.apis()
}

func (f *cluster) apis() *domains {
	f.Registerer, f.Replicas = prometheus.NewRegistry(), new(replica.Set)
	f.route()
	return newDomains(&f.Deps, nil, newErrorCounts(f.Registerer))
}

func (f *cluster) Ask(_ context.Context, by controller.Asker, q wire.Message) (wire.Message, int64, error) {
	if f.gone != nil {
		return nil, 0, f.gone
	}
	f.asked = append(f.asked, q)
	decide, err := controller.Decide(q, by)
	if err != nil {
		return nil, 0, err
	}
	at, _ := f.committed.Offset()
	recs, response, err := decide(f.committed, &f.env)
	if err != nil || len(recs) == 0 {
		return response, at, err
	}
	at += int64(len(recs))
	f.committed, _, err = f.committed.Apply(recs, at, 1)
	return response, at, err
}

func (f *cluster) Leader() (id, epoch int32, ok bool) { return 1, 1, f.gone == nil }

func (f *cluster) Image() *metadata.Image { return f.seen }

func (f *cluster) Reached(_ context.Context, offset int64) error {
	if committed, _ := f.committed.Offset(); offset == committed {
		f.seen = f.committed
	}
	return nil
}

// denying lets nobody do anything to one topic.
type denying struct {
	auth.Open
	topic string
}

func (d denying) Allowed(_ auth.Subject, _ net.Addr, _ auth.Operation, resource auth.ResourceType, name string) bool {
	return resource == auth.Topic && name != d.topic
}

// callOf is a call of the API that q belongs to.
func callOf(q wire.Message, version int16) *rpc.Call {
	return &rpc.Call{Conn: &rpc.Conn{Principal: auth.Anonymous}, Header: wire.Header{Key: q.Key(), Version: version}}
}

func createRequest(names ...string) *wire.CreateTopicsRequest {
	q := wire.NewCreateTopicsRequest()
	for _, name := range names {
		q.Topics = append(q.Topics, wire.CreateTopicsRequestCreatableTopic{Name: name, NumPartitions: 2, ReplicationFactor: 1})
	}
	return q
}

func TestAClientFindsTheTopicsThatItCreated(t *testing.T) {
	_, apis := newCluster(t, nil)
	q := createRequest("new", "bad name")
	a := apis.topics.createTopics(t.Context(), callOf(q, 7), q, nil).(*wire.CreateTopicsResponse)
	if len(a.Topics) != 2 || a.Topics[0].ErrorCode != 0 || a.Topics[0].NumPartitions != 2 || code.Error(a.Topics[1].ErrorCode) != code.InvalidTopicException {
		t.Fatalf("%+v", a.Topics)
	}
	m := wire.NewMetadataRequest()
	m.Topics = nil
	found := apis.metadata.metadata(t.Context(), callOf(m, 12), m, nil).(*wire.MetadataResponse)
	if len(found.Topics) != 1 || *found.Topics[0].Name != "new" || len(found.Topics[0].Partitions) != 2 {
		t.Errorf("the broker does not know what it has just created: %+v", found.Topics)
	}
	// By name in old versions, by id in new ones.
	d := &wire.DeleteTopicsRequest{TopicNames: []string{"new"}}
	if a := apis.topics.deleteTopics(t.Context(), callOf(d, 5), d, nil).(*wire.DeleteTopicsResponse); a.Responses[0].ErrorCode != 0 {
		t.Errorf("%+v", a.Responses)
	}
	d = &wire.DeleteTopicsRequest{Topics: []wire.DeleteTopicsRequestDeleteTopicState{{TopicId: a.Topics[0].TopicId}}}
	if a := apis.topics.deleteTopics(t.Context(), callOf(d, 6), d, nil).(*wire.DeleteTopicsResponse); code.Error(a.Responses[0].ErrorCode) != code.UnknownTopicId {
		t.Errorf("deleted twice: %+v", a.Responses)
	}
}

func TestTheControllerIsNotAskedForWhatTheCallerMayNotDo(t *testing.T) {
	c, _ := newCluster(t, map[string]int{"secret": 1, "open": 1})
	c.Authorizer = denying{topic: "secret"}
	apis := c.apis()
	d := &wire.DeleteTopicsRequest{TopicNames: []string{"secret", "open"}}
	a := apis.topics.deleteTopics(t.Context(), callOf(d, 5), d, nil).(*wire.DeleteTopicsResponse)
	if len(a.Responses) != 2 || code.Error(a.Responses[0].ErrorCode) != code.TopicAuthorizationFailed || a.Responses[1].ErrorCode != 0 {
		t.Errorf("%+v", a.Responses)
	}
	if len(c.asked) != 1 || !slices.Equal(c.asked[0].(*wire.DeleteTopicsRequest).TopicNames, []string{"open"}) {
		t.Errorf("the controller was asked for %+v", c.asked)
	}
}

func TestEveryTopicIsAnsweredWhenThereIsNoController(t *testing.T) {
	c, apis := newCluster(t, nil)
	c.gone = code.NotController
	q := createRequest("a", "b")
	a := apis.topics.createTopics(t.Context(), callOf(q, 7), q, nil).(*wire.CreateTopicsResponse)
	if len(a.Topics) != 2 || code.Error(a.Topics[0].ErrorCode) != code.NotController || a.Topics[1].Name != "b" {
		t.Errorf("%+v", a.Topics)
	}
}

func TestAClientFindsTheConfigsThatItChanged(t *testing.T) {
	c, apis := newCluster(t, map[string]int{"x": 1})
	value := "4711"
	q := &wire.IncrementalAlterConfigsRequest{}
	for _, name := range []string{"x", "missing"} {
		q.Resources = append(q.Resources, wire.IncrementalAlterConfigsRequestAlterConfigsResource{ResourceType: metadata.TopicResource, ResourceName: name,
			Configs: []wire.IncrementalAlterConfigsRequestAlterableConfig{{Name: "retention.ms", Value: &value}}})
	}
	change := func() []wire.IncrementalAlterConfigsResponseAlterConfigsResourceResponse {
		return apis.configs.incrementalAlterConfigs(t.Context(), callOf(q, 1), q, nil).(*wire.IncrementalAlterConfigsResponse).Responses
	}
	if a := change(); a[0].ErrorCode != 0 || code.Error(a[1].ErrorCode) != code.UnknownTopicOrPartition || a[1].ResourceName != "missing" {
		t.Errorf("%+v", a)
	}
	d := &wire.DescribeConfigsRequest{Resources: []configsAsked{{ResourceType: metadata.TopicResource, ResourceName: "x", ConfigurationKeys: []string{"retention.ms"}}}}
	a := apis.configs.describeConfigs(callOf(d, 4), d, nil).(*wire.DescribeConfigsResponse)
	if e := a.Results[0].Configs; len(e) != 1 || *e[0].Value != value || e[0].ConfigSource != int8(config.DynamicTopic) {
		t.Errorf("%+v", a.Results)
	}
	c.gone = code.NotController
	if a := change(); code.Error(a[0].ErrorCode) != code.NotController || code.Error(a[1].ErrorCode) != code.NotController {
		t.Errorf("without a controller: %+v", a)
	}
}

func TestWhichBrokerClientsTakeForTheController(t *testing.T) {
	led, lost := new(cluster), &cluster{gone: code.NotController} // broker 1 leads, if any
	for _, c := range []struct {
		quorum  *cluster
		brokers []int32
		want    int32
	}{
		{led, []int32{1, 2, 3}, 1},
		{led, []int32{2, 3}, 3},     // the leader is no broker
		{lost, []int32{1, 2, 3}, 3}, // this broker answers, and perhaps no other does
		{lost, []int32{1, 2}, 1},    // it is fenced, so clients do not know it
	} {
		cc := controllerClient{Controller: led, quorum: c.quorum, nodeID: 3}
		if got := cc.broker(c.brokers); got != c.want {
			t.Errorf("of brokers %v, %d is the controller, want %d", c.brokers, got, c.want)
		}
	}
}

// route gives the broker a router for its present coordinators.
func (f *cluster) route() {
	f.Router = coordinator.NewRouter(coordinator.RouterConfig{
		NodeID: f.NodeID, Replicas: f.Replicas, Image: f.Image, Call: f.Send, Keys: f.Keys, Static: f.Static, Logger: f.Logger,
		Ask: func(ctx context.Context, q wire.Message) (wire.Message, error) {
			return (&controllerClient{Controller: f, feed: f, nodeID: f.NodeID}).ask(ctx, nil, q)
		},
	})
	f.Router.Connect(f.Groups, f.Transactions, f.Shares)
}
