package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// stepTimeout limits each step, such as the start of all nodes or a record for every partition.
	stepTimeout = 5 * time.Minute
	// startTogether is how many nodes start at a time. They share the processors, and a hundred starts would starve the voters.
	startTogether = 5
	// restingCPU is the most CPU time that a node at rest takes in a second. Ten times as much is allowed for the controller.
	restingCPU = 5 * time.Millisecond
	// restingSeconds is how long the nodes have to rest after a step. It is more than followers wait after a burst of new topics,
	// and than the failure detector needs for a silent node.
	restingSeconds = 3
)

// cluster is nodes of one binary with default settings, each in a process of its own. Their ids begin at 1.
type cluster struct {
	binary    string
	dir       string
	firstPort int
	size      int

	nodes      map[int32]*launcher.Process // those that run
	partitions map[string]int32            // the number of each topic's partitions
	formed     quorum                      // before the topics were created
}

// quorum is who votes and who leads.
type quorum struct {
	leader, epoch int32
	voters        []int32
}

func newCluster(binary, dir string, firstPort, size int) *cluster {
	return &cluster{
		binary: binary, dir: dir, firstPort: firstPort, size: size,
		nodes: map[int32]*launcher.Process{}, partitions: map[string]int32{},
	}
}

func (c *cluster) String() string { return fmt.Sprintf("%d of %s", c.size, c.binary) }

// prepare starts the nodes, creates the topics, and writes a record to every partition.
func (c *cluster) prepare(ctx context.Context) error {
	if err := c.step(ctx, "start", c.start); err != nil {
		return err
	}
	if *replicas == 0 {
		return nil
	}
	if err := c.step(ctx, "create the topics", create(c, topicPartitions)); err != nil {
		return err
	}
	if err := c.step(ctx, "write to every partition", produce(c, c.topics(), "before")); err != nil || *pointCount == 0 {
		return err
	}
	return c.step(ctx, "take restore points", c.takePoints)
}

// burst overloads the machine: it doubles the replicas with a few large topics, and sends all their partitions a first record at
// once. Every node then connects to its leaders and creates its files at the same time.
func (c *cluster) burst(ctx context.Context) error {
	if *replicas == 0 {
		return nil
	}

	older := len(c.partitions)
	partitions := max(c.partitionCount()/burstTopics, 1)
	if err := c.step(ctx, "create large topics", create(c, partitions)); err != nil {
		return err
	}
	return c.step(ctx, "write to all their partitions at once", produceAtOnce(c, c.topics()[older:], "before"))
}

// verify checks that there has been no election. It then kills the controller, and checks that the others have all records.
func (c *cluster) verify(ctx context.Context) error {
	if err := c.step(ctx, "check that there was no election", c.checkNoElection); err != nil {
		return err
	}
	if *replicas == 0 || c.size == 1 {
		return nil
	}

	c.kill(c.formed.leader)
	write := produceAtOnce(c, c.topics(), "after")
	if err := c.step(ctx, "write to every partition after a kill of the controller", write); err != nil {
		return err
	}
	return c.step(ctx, "read all records", consume(c, "before", "after"))
}

// step does something with a client of its own, so that no client is connected between the steps, and prints what it took.
func (c *cluster) step(ctx context.Context, what string, do func(context.Context, *kgo.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	var seeds []string
	for id := range int32(min(c.size, 3)) {
		seeds = append(seeds, c.clientAddress(id+1))
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.ProducerLinger(0), kgo.DisableClientMetrics(),
	)
	if err != nil {
		return err
	}
	defer client.Close()

	began, used := time.Now(), c.cpuTime()
	if err := do(ctx, client); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	took := time.Since(began)

	// The nodes may still be at work when the client has its last response.
	total, err := c.awaitRest(ctx)
	if err != nil {
		return fmt.Errorf("%s: wait until the nodes rest: %w", what, err)
	}
	fmt.Printf("%s: %s: %.2f s, %.2f CPU-s\n", c, what, took.Seconds(), (total - used).Seconds())
	return nil
}

// awaitRest waits until the nodes use little more CPU time than idle ones. It returns their CPU time at the beginning of
// that rest.
func (c *cluster) awaitRest(ctx context.Context) (total time.Duration, err error) {
	total = c.cpuTime()
	for quiet, last := 0, total; quiet < restingSeconds; {
		if !backoff.Sleep(ctx, time.Second) {
			return 0, ctx.Err()
		}

		now := c.cpuTime()
		quiet++
		if now-last >= time.Duration(c.size+10)*restingCPU {
			quiet, total = 0, now
		}
		last = now
	}
	return total, nil
}

// cpuTime returns the CPU time of all nodes that run.
func (c *cluster) cpuTime() (sum time.Duration) {
	for _, node := range c.nodes {
		used, _ := usage.CPUTime(node.Pid()) // the next step notices a node that has ended
		sum += used
	}
	return sum
}

// start starts all nodes, and waits until they are brokers and as many vote as will.
func (c *cluster) start(ctx context.Context, client *kgo.Client) error {
	for id := range int32(c.size) {
		if err := launcher.CheckFree(c.clientAddress(id+1), c.controllerAddress(id+1)); err != nil {
			return err
		}
	}

	for id := int32(1); int(id) <= c.size; id++ {
		if err := c.startNode(ctx, id); err != nil {
			return err
		}
		if id%startTogether != 0 && int(id) < c.size {
			continue
		}
		if err := c.awaitFormed(ctx, client); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) awaitFormed(ctx context.Context, client *kgo.Client) error {
	for {
		err := c.checkFormed(ctx, client)
		if err == nil || !backoff.Sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

func (c *cluster) startNode(ctx context.Context, id int32) error {
	store, err := c.storeProperties()
	if err != nil {
		return err
	}

	voters := launcher.Cluster{Broker: launcher.Klamm, Binary: c.binary, Dir: c.dir, DynamicVoters: true, Properties: store}
	for voter := range int32(min(c.size, 3)) {
		voters.Nodes = append(voters.Nodes, c.node(voter+1))
	}

	node, err := voters.Prepare(ctx, c.node(id))
	if err != nil {
		return err
	}
	if err := node.Start(); err != nil {
		return err
	}
	c.nodes[id] = node
	return nil
}

// checkFormed returns what the cluster still lacks, and notes its quorum.
func (c *cluster) checkFormed(ctx context.Context, client *kgo.Client) error {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(metadata.Brokers) < len(c.nodes) {
		return fmt.Errorf("only %d brokers are ready", len(metadata.Brokers))
	}

	if c.formed, err = describeQuorum(ctx, client); err != nil {
		return err
	}
	odd := len(c.nodes) - 1 + len(c.nodes)%2
	if len(c.formed.voters) < min(odd, 5) {
		return fmt.Errorf("only %d nodes vote", len(c.formed.voters))
	}
	return nil
}

// checkNoElection returns an error if the controller or a partition's leader has changed, or a replica is not in sync.
func (c *cluster) checkNoElection(ctx context.Context, client *kgo.Client) error {
	now, err := describeQuorum(ctx, client)
	if err != nil {
		return err
	}
	if now.epoch != c.formed.epoch {
		return fmt.Errorf("the controller's epoch went from %d to %d", c.formed.epoch, now.epoch)
	}

	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			if p.LeaderEpoch != 0 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s-%d has leader epoch %d, and %v of %v in sync", *t.Topic, p.Partition, p.LeaderEpoch,
					p.ISR, p.Replicas)
			}
		}
	}
	return nil
}

// kill ends a node as kill -9 does.
func (c *cluster) kill(id int32) {
	c.nodes[id].Kill()
	delete(c.nodes, id)
}

// stop kills all nodes, at once so that the last ones do not take over for the others.
func (c *cluster) stop() {
	for _, node := range c.nodes {
		_ = node.Signal(os.Kill)
	}
	for id := range c.nodes {
		c.kill(id)
	}
}

func (c *cluster) node(id int32) launcher.Node {
	data := filepath.Join(c.dir, fmt.Sprint(id), "data")
	return launcher.Node{ID: int(id), Address: c.clientAddress(id), Controller: c.controllerAddress(id), Data: data}
}

func (c *cluster) clientAddress(id int32) string {
	return fmt.Sprint("127.0.0.1:", c.firstPort+2*int(id-1))
}

func (c *cluster) controllerAddress(id int32) string {
	return fmt.Sprint("127.0.0.1:", c.firstPort+2*int(id-1)+1)
}

func describeQuorum(ctx context.Context, client *kgo.Client) (quorum, error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}
	response, err := request.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return quorum{}, err
	}

	p := response.Topics[0].Partitions[0]
	q := quorum{leader: p.LeaderID, epoch: p.LeaderEpoch}
	for _, v := range p.CurrentVoters {
		q.voters = append(q.voters, v.ReplicaID)
	}
	return q, kerr.ErrorForCode(p.ErrorCode)
}
