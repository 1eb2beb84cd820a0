package main

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// These are added to -port.
const (
	brokerPort = iota
	registryPort
	connectPort
	sqlPort
	sqlPostgresPort
	restPort
	consolePort
	postgresPort
	mariaDBPort
	secondBrokerPort
	// listenerPort is where a source connector listens, or where a sink sends its requests.
	listenerPort
	minioPort
	mosquittoPort
	rabbitMQPort
	epmdPort
	erlangPort
	portCount
)

func address(offset int) string { return fmt.Sprint("127.0.0.1:", *port+offset) }

func url(offset int) string { return "http://" + address(offset) }

// servers are the processes that all rows share: a node with all services, and others that start on first use.
type servers struct {
	dir string
	// nodes begin with the one that has the services and the inputs.
	nodes []*node
	// others and databases are by name.
	others    map[string]*launcher.Process
	databases map[string]*sql.DB
	trials    int
}

// node is a process of klamm dev.
type node struct {
	process *launcher.Process
	broker  string
	admin   *kadm.Client
}

func newServers(dir string) *servers {
	return &servers{dir: dir, others: map[string]*launcher.Process{}, databases: map[string]*sql.DB{}}
}

// start starts the node. The caller must call stop, also after an error.
func (s *servers) start(ctx context.Context) error {
	for offset := range portCount {
		if err := launcher.CheckFree(address(offset)); err != nil {
			return err
		}
	}

	return s.startNode(ctx, brokerPort, consolePort, []string{
		"klamm.registry.listeners=" + url(registryPort),
		"klamm.connect.listeners=" + url(connectPort),
		"klamm.connect.allowed.paths=" + s.dir,
		"klamm.sql.listeners=" + url(sqlPort),
		"klamm.sql.klamm.postgres.listener=" + address(sqlPostgresPort),
		"klamm.rest.listeners=" + url(restPort),
		"klamm.console.listeners=" + url(consolePort),
	})
}

// startNode runs klamm dev, and waits until it listens on all ports from the broker's to the last.
func (s *servers) startNode(ctx context.Context, firstPort, lastPort int, settings []string, flags ...string) error {
	broker, data := address(firstPort), filepath.Join(s.dir, fmt.Sprint("node-", len(s.nodes)))

	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}

	args := launcher.DevCommand(*klamm, broker, append(settings, "admin.listener=", "klamm.delete.retention.ms=0")...)
	process := &launcher.Process{
		Args: append(append(args, flags...), "--data-dir", data),
		// No other command finds it, and it asks no cloud for credentials.
		Env: []string{"XDG_RUNTIME_DIR=" + s.dir, "AWS_EC2_METADATA_DISABLED=true"},
		Log: data + ".log",
	}
	s.nodes = append(s.nodes, &node{process: process, broker: broker, admin: kadm.NewClient(client)})

	err = process.Start()
	for offset := firstPort; offset <= lastPort && err == nil; offset++ {
		err = process.Await(ctx, func() bool { return isListening(offset) })
	}
	return err
}

// startOther runs a server through a script of interop, unless it runs already, and waits until it listens. It skips the
// row unless a file matches the pattern installed.
func (t *trial) startOther(script, name string, offset int, installed string) {
	if t.others[name] == nil {
		if matches, _ := filepath.Glob(installed); matches == nil {
			t.must(fmt.Errorf("%s is %w; see %s", name, errNotInstalled, script))
		}

		// Servers that refuse root run as another user.
		t.must(os.Chmod(t.dir, 0o711))

		// epmd takes the port of its RabbitMQ, and listens on the next.
		first := offset
		if offset == epmdPort {
			first = rabbitMQPort
		}

		data := filepath.Join(t.dir, name)
		t.others[name] = &launcher.Process{Args: []string{script, "run", name, data, strconv.Itoa(*port + first)}, Log: data + ".log"}
		t.must(t.others[name].Start())
	}

	t.must(t.others[name].Await(t.ctx, func() bool { return isListening(offset) }))
}

func (s *servers) stop() {
	for _, db := range s.databases {
		db.Close()
	}

	for _, n := range s.nodes {
		n.admin.Close()
		n.process.Kill()
	}

	for _, server := range s.others {
		server.Stop()
	}
}

// environment tells commands where the servers are, and keeps the user's profiles out.
func (t *trial) environment() []string {
	return []string{
		"KLAMM_BROKERS=" + t.broker,
		"KLAMM_REGISTRY=" + url(registryPort),
		"KLAMM_CONNECT=" + url(connectPort),
		"KLAMM_SQL_SERVER=",
		"KLAMM_PROFILE=",
		"XDG_CONFIG_HOME=" + t.dir,
		"XDG_RUNTIME_DIR=" + t.dir,
	}
}

// isListening connects instead of trying to listen, which could take the port from a server that is starting.
func isListening(offset int) bool {
	conn, err := net.Dial("tcp", address(offset))
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// cached returns a path in the user's cache, where the suites of interop install their programs.
func cached(path string) string {
	cache, _ := os.UserCacheDir() // without one, the rows that need the path are skipped
	return filepath.Join(cache, path)
}
