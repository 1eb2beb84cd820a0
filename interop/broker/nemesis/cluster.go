//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cluster is the nodes, usually three. One goroutine uses it.
type cluster struct {
	o      options
	nodes  []*node
	net    *network
	client *kgo.Client
	adm    *kadm.Client
	tls    *tls.Config // for clients that log in; nil without -secure

	mayEnd  bool     // a fault of its disk may end a node, which then has to be started again
	watched []string // the topics that must be in sync before and after a fault
}

// newCluster prepares the nodes; nothing runs yet. Close it even after an error.
func newCluster(ctx context.Context, o options, r rights) (*cluster, error) {
	c := &cluster{o: o}
	var err error
	if c.net, err = newNetwork(r.network == nil); err != nil {
		return c, err
	}
	for id := 1; id <= o.nodes; id++ {
		if err := c.net.add(id); err != nil {
			return c, err
		}
		port := o.port
		if c.net.bridge == "" {
			port += id - 1
		}
		at := func(offset int) string {
			return net.JoinHostPort(c.net.address(id), strconv.Itoa(port+offset))
		}
		n := &node{
			id:     id,
			addr:   at(0),
			voter:  at(100),
			admin:  at(200),
			secure: at(50),
			net:    c.net,
			disk:   &disk{path: filepath.Join(o.dir, strconv.Itoa(id))},
		}
		if r.disk == nil {
			n.disk.image = n.disk.path + ".img"
		}
		if err := n.disk.create(2 << 30); err != nil {
			return c, err
		}
		c.nodes = append(c.nodes, n)
		n.Log = filepath.Join(o.dir, fmt.Sprintf("%d.log", id))
		if err := os.WriteFile(n.Log, nil, 0o644); err != nil {
			return c, err
		}
		if n.client, err = kgo.NewClient(dial(n.addr)...); err != nil {
			return c, err
		}
	}
	if c.client, err = kgo.NewClient(dial(c.addrs()...)...); err != nil {
		return c, err
	}
	if o.secure {
		if c.tls, err = certify(o.dir, c.nodes); err != nil {
			return c, err
		}
	}
	c.adm = kadm.NewClient(c.client)
	c.adm.SetTimeoutMillis(5000)
	return c, configure(ctx, o, c.nodes)
}

func (c *cluster) addrs() (addrs []string) {
	for _, n := range c.nodes {
		addrs = append(addrs, n.addr)
	}
	return addrs
}

// close ends all processes and undoes what was done to the machine.
func (c *cluster) close() error {
	var errs []error
	for _, n := range c.nodes {
		if n.disk.image != "" {
			n.disk.thaw() // a process that waits for a frozen disk cannot even be killed
		}
		n.Kill()
		if n.client != nil {
			n.client.Close()
		}
		if n.disk.image != "" {
			errs = append(errs, n.disk.unmount(), os.Remove(n.disk.image))
		}
	}
	if c.client != nil {
		c.client.Close()
	}
	return errors.Join(append(errs, c.net.close())...)
}

// start runs all nodes and returns how long it took until a topic with three replicas had acknowledged a record.
func (c *cluster) start(ctx context.Context) (time.Duration, error) {
	begun := time.Now()
	for _, n := range c.nodes {
		if err := n.start(); err != nil {
			return 0, err
		}
	}
	producer, err := kgo.NewClient(append(dial(c.addrs()...), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0))...)
	if err != nil {
		return 0, err
	}
	defer producer.Close()
	if err := c.createTopic(ctx, "first", 1, nil); err != nil {
		return 0, fmt.Errorf("the cluster did not start: %w", err)
	}
	err = retry(ctx, time.Minute, func(ctx context.Context) error {
		return producer.ProduceSync(ctx, &kgo.Record{Topic: "first", Value: []byte("first")}).FirstErr()
	})
	took := time.Since(begun)
	if err == nil && c.tls != nil {
		err = errors.Join(c.setPassword(ctx, loader, loader), c.grant(ctx, loader, "*"))
	}
	return took, err
}

// createTopic retries until all brokers are there.
func (c *cluster) createTopic(ctx context.Context, name string, partitions int32, configs map[string]*string) error {
	all := map[string]*string{"min.insync.replicas": kadm.StringPtr(strconv.Itoa(min(2, len(c.nodes))))}
	for k, v := range configs {
		all[k] = v
	}
	return retry(ctx, 3*time.Minute, func(ctx context.Context) error {
		_, err := c.adm.CreateTopic(ctx, partitions, int16(min(3, len(c.nodes))), all, name)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

// ask sends q to this node, not to the one that should answer it.
func ask[R kmsg.Response](ctx context.Context, n *node, q kmsg.Request) (answer R, err error) {
	resp, err := n.client.SeedBrokers()[0].Request(ctx, q)
	if err != nil {
		return answer, fmt.Errorf("node %d: %w", n.id, err)
	}
	return resp.(R), nil
}

// metadata is what one node knows about topics.
func (n *node) metadata(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	q := kmsg.NewPtrMetadataRequest()
	for _, t := range topics {
		rt := kmsg.NewMetadataRequestTopic()
		rt.Topic = kmsg.StringPtr(t)
		q.Topics = append(q.Topics, rt)
	}
	return ask[*kmsg.MetadataResponse](ctx, n, q)
}

// supervise starts nodes that have ended on their own, if a fault allows them to, as a supervisor of the system would.
func (c *cluster) supervise() error {
	for _, n := range c.nodes {
		if n.Exited() == nil {
			continue
		}
		if !c.mayEnd {
			return fmt.Errorf("node %d ended on its own; the end of its log:\n%s", n.id, n.tail())
		}
		if err := n.revive(); err != nil {
			return err
		}
	}
	return nil
}

// awaitInSync returns when every node runs and knows that all replicas of topics are in sync.
func (c *cluster) awaitInSync(ctx context.Context, limit time.Duration, topics ...string) error {
	return retry(ctx, limit, func(ctx context.Context) error {
		if err := c.supervise(); err != nil {
			return err
		}
		for _, n := range c.nodes {
			m, err := n.metadata(ctx, topics...)
			if err != nil {
				return err
			}
			if len(m.Brokers) < len(c.nodes) {
				return fmt.Errorf("node %d knows %d brokers", n.id, len(m.Brokers))
			}
			for _, t := range m.Topics {
				if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
					return fmt.Errorf("node %d: %s: %w", n.id, *t.Topic, err)
				}
				for _, p := range t.Partitions {
					if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
						return fmt.Errorf("node %d: %s-%d has leader %d and the in-sync replicas %v", n.id, *t.Topic,
							p.Partition, p.Leader, p.ISR)
					}
				}
			}
		}
		return nil
	})
}

// controller is the node that leads the metadata quorum.
func (c *cluster) controller(ctx context.Context) (active *node, err error) {
	err = retry(ctx, time.Minute, func(ctx context.Context) error {
		q := kmsg.NewPtrDescribeQuorumRequest()
		t, p := kmsg.NewDescribeQuorumRequestTopic(), kmsg.NewDescribeQuorumRequestTopicPartition()
		t.Topic, t.Partitions = "__cluster_metadata", append(t.Partitions, p)
		q.Topics = append(q.Topics, t)
		resp, err := q.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
			return errors.New("DescribeQuorum has no partition")
		}
		id := int(resp.Topics[0].Partitions[0].LeaderID)
		if id < 1 || id > len(c.nodes) {
			return fmt.Errorf("the quorum's leader is %d", id)
		}
		active = c.nodes[id-1]
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("find the active controller: %w", err)
	}
	return active, nil
}

// leads returns a partition of topic that the node leads, or -1.
func (c *cluster) leads(ctx context.Context, n *node, topic string) (partition int32, err error) {
	partition = -1
	err = retry(ctx, time.Minute, func(ctx context.Context) error {
		m, err := n.metadata(ctx, topic)
		if err != nil {
			return err
		}
		for _, p := range m.Topics[0].Partitions {
			if int(p.Leader) == n.id {
				partition = p.Partition
			}
		}
		return nil
	})
	return partition, err
}

// rebalance gives each partition back to its first replica.
func (c *cluster) rebalance(ctx context.Context, topics ...string) error {
	s := kadm.TopicsSet{}
	for _, t := range topics {
		s.Add(t, allPartitions()...)
	}
	return retry(ctx, 30*time.Second, func(ctx context.Context) error {
		results, err := c.adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, s)
		for _, t := range results {
			for _, p := range t {
				if p.Err != nil && !errors.Is(p.Err, kerr.ElectionNotNeeded) {
					err = p.Err
				}
			}
		}
		return err
	})
}

// dump saves what the goroutines of all nodes do, for those who look for the cause of a failure. Apache Kafka has
// nothing of the kind.
func (c *cluster) dump(name string) {
	client := http.Client{Timeout: 5 * time.Second}
	for _, n := range c.nodes {
		resp, err := client.Get("http://" + n.admin + "/debug/pprof/goroutine?debug=2")
		if err != nil {
			continue
		}
		if f, err := os.Create(filepath.Join(c.o.dir, fmt.Sprintf("%s-%d.goroutines", name, n.id))); err == nil {
			io.Copy(f, resp.Body)
			f.Close()
		}
		resp.Body.Close()
	}
}
