// Package launcher configures, starts and ends the processes of the suites in interop and the benchmarks in bench: nodes of Klamm
// and Apache Kafka, object stores and other servers. Scripts use it through interop/launch. Whatever involves Kafka, a store or
// bench/brokers needs the repository's root as the working directory.
package launcher

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// The kinds of brokers.
const (
	Klamm = "klamm"
	Kafka = "kafka"
)

// Cluster describes nodes that are both brokers and controllers.
type Cluster struct {
	// Broker is Klamm or Kafka.
	Broker string
	// Binary is the path of klamm.
	Binary string
	// JavaOptions are the options of Kafka's virtual machine. The default is a small heap and a quick start.
	JavaOptions []string
	// Dir gets the files N.properties and N.log of each node N.
	Dir string
	// DynamicVoters allows controllers to be added and removed (KIP-853).
	DynamicVoters bool
	// Groups makes Start wait for the group coordinators too, which creates their topic.
	Groups bool
	// Properties are lines for all nodes. They take precedence over the launcher's and the nodes' own.
	Properties []string
	Nodes      []Node
}

// Node is a member of a cluster.
type Node struct {
	ID int
	// Address and Controller are the host and port of its two listeners. A single Klamm node needs no Controller.
	Address, Controller string
	// Data is its log directory.
	Data string
	// Properties are lines that take precedence over the launcher's.
	Properties []string
}

// Loopback returns nodes with their data in dir. They use twice as many ports as there are nodes: first the clients' ports, and
// then the controllers'.
func Loopback(dir string, port, count int) []Node {
	var nodes []Node
	for i := range count {
		nodes = append(nodes, Node{
			ID:         i + 1,
			Address:    fmt.Sprintf("127.0.0.1:%d", port+i),
			Controller: fmt.Sprintf("127.0.0.1:%d", port+count+i),
			Data:       filepath.Join(dir, fmt.Sprint("data-", i+1)),
		})
	}

	return nodes
}

// CheckFree fails if an address is in use, so that a run puts no load on a server that it has not started.
func CheckFree(addresses ...string) error {
	for _, address := range addresses {
		l, err := net.Listen("tcp", address)
		if err != nil {
			return fmt.Errorf("choose another -port: %w", err)
		}
		_ = l.Close()
	}

	return nil
}

// ReadProperties returns the lines of a properties file, or none if the path is empty.
func ReadProperties(path string) ([]string, error) {
	if path == "" {
		return nil, nil
	}

	text, err := os.ReadFile(path)
	return strings.Split(string(text), "\n"), err
}

// Bootstrap returns the addresses for clients, separated by commas.
func (c Cluster) Bootstrap() string {
	return c.join(func(n Node) string { return n.Address })
}

// Log returns the path of the file for a node's output.
func (c Cluster) Log(n Node) string { return nodeFile(c.Dir, n.ID, "log") }

// Prepare writes the configuration of a node, and returns its process without starting it. Data from an earlier start is kept.
// A node that is not among Nodes joins them.
func (c Cluster) Prepare(ctx context.Context, n Node) (*Process, error) {
	if c.Broker != Klamm && c.Broker != Kafka {
		return nil, fmt.Errorf("unknown broker %q: want %s or %s", c.Broker, Klamm, Kafka)
	}
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return nil, err
	}

	config := nodeFile(c.Dir, n.ID, "properties")
	if err := os.WriteFile(config, []byte(strings.Join(c.properties(n), "\n")+"\n"), 0o600); err != nil {
		return nil, err
	}

	if c.Broker == Kafka {
		return c.prepareKafka(ctx, n, config)
	}

	return &Process{Args: ServerCommand(c.Binary, config), Log: c.Log(n)}, nil
}

// properties returns the lines of a node's configuration. If a key is repeated, the last value wins.
func (c Cluster) properties(n Node) []string {
	return slices.Concat(c.defaults(n), n.Properties, c.Properties)
}

func (c Cluster) defaults(n Node) []string {
	quorum := "controller.quorum.voters=" + c.join(func(n Node) string { return fmt.Sprintf("%d@%s", n.ID, n.Controller) })
	if c.DynamicVoters {
		quorum = "controller.quorum.bootstrap.servers=" + c.join(func(n Node) string { return n.Controller })
	}

	lines := []string{fmt.Sprint("node.id=", n.ID), "process.roles=broker,controller", "log.dirs=" + n.Data}
	listeners := "listeners=PLAINTEXT://" + n.Address
	if n.Controller == "" {
		lines = append(lines, listeners)
	} else {
		lines = append(lines, listeners+",CONTROLLER://"+n.Controller, "controller.listener.names=CONTROLLER", quorum)
	}
	if c.Broker == Klamm {
		return append(lines, "admin.listener=")
	}

	// Klamm fits its internal topics to a small cluster by itself.
	replicas := min(len(c.Nodes), 3)
	lines = append(lines,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"group.initial.rebalance.delay.ms=0",
		fmt.Sprint("offsets.topic.replication.factor=", replicas),
		fmt.Sprint("transaction.state.log.replication.factor=", replicas),
		fmt.Sprint("transaction.state.log.min.isr=", replicas/2+1),
	)
	if strings.HasPrefix(os.Getenv("KAFKA"), "3.") {
		return append(lines, "group.coordinator.rebalance.protocols=classic,consumer")
	}

	return append(lines,
		"group.coordinator.rebalance.protocols=classic,consumer,share,streams",
		fmt.Sprint("share.coordinator.state.topic.replication.factor=", replicas),
		fmt.Sprint("share.coordinator.state.topic.min.isr=", replicas/2+1),
	)
}

// prepareKafka downloads the release that the variable KAFKA names, and formats the node's directory.
func (c Cluster) prepareKafka(ctx context.Context, n Node, config string) (*Process, error) {
	classes, err := KafkaClassPath(ctx, "broker")
	if err != nil {
		return nil, err
	}

	options := c.JavaOptions
	if options == nil {
		options = QuickJava("512m")
	}
	java := slices.Concat([]string{"java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", classes}, options)

	if _, err := os.Stat(filepath.Join(n.Data, "meta.properties")); err != nil {
		if err := c.format(ctx, java, config); err != nil {
			return nil, fmt.Errorf("format the directory of node %d: %w", n.ID, err)
		}
	}

	return &Process{Args: append(java, "kafka.Kafka", config), Log: c.Log(n)}, nil
}

// QuickJava returns options for a virtual machine that runs only briefly, with a heap such as "512m".
func QuickJava(heap string) []string {
	return []string{"-Xmx" + heap, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}
}

func (c Cluster) format(ctx context.Context, java []string, config string) error {
	id, err := c.clusterID()
	if err != nil {
		return err
	}

	args := slices.Concat(java[1:], []string{"kafka.tools.StorageTool", "format", "--cluster-id=" + id, "--config", config})
	if c.DynamicVoters {
		// A directory's id is 16 bytes in base64.
		voters := c.join(func(n Node) string { return fmt.Sprintf("%d@%s:directory%012[1]dA", n.ID, n.Controller) })
		args = append(args, "--initial-controllers", voters)
	}

	if out, err := exec.CommandContext(ctx, java[0], args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}

	return nil
}

// clusterID returns the id that all nodes in the directory share, and creates it for the first.
func (c Cluster) clusterID() (string, error) {
	path := filepath.Join(c.Dir, "cluster-id")
	if id, err := os.ReadFile(path); err == nil {
		return string(id), nil
	}

	id := base64.RawURLEncoding.EncodeToString([]byte(rand.Text()[:16]))
	return id, os.WriteFile(path, []byte(id), 0o600)
}

func (c Cluster) join(describe func(Node) string) string {
	var parts []string
	for _, n := range c.Nodes {
		parts = append(parts, describe(n))
	}

	return strings.Join(parts, ",")
}

func nodeFile(dir string, id int, extension string) string {
	return filepath.Join(dir, fmt.Sprintf("%d.%s", id, extension))
}
