package main

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
	portCount
)

func address(offset int) string { return fmt.Sprint("127.0.0.1:", *port+offset) }

func url(offset int) string { return "http://" + address(offset) }

// servers are the processes that all rows share: a node with all services, and others that start on first use.
type servers struct {
	dir   string
	admin *kadm.Client
	// db is nil until PostgreSQL runs.
	db *sql.DB

	// nodes are Klamm's processes, and others the rest.
	nodes, others []*launcher.Process
	trials        int
}

// start starts the node. The caller must call stop, also after an error.
func (s *servers) start(ctx context.Context) error {
	for offset := range portCount {
		if err := launcher.CheckFree(address(offset)); err != nil {
			return err
		}
	}

	args := launcher.DevCommand(*klamm, address(brokerPort),
		"admin.listener=",
		"klamm.delete.retention.ms=0",
		"klamm.registry.listeners="+url(registryPort),
		"klamm.connect.listeners="+url(connectPort),
		"klamm.connect.klamm.connect.allowed.paths="+s.dir,
		"klamm.sql.listeners="+url(sqlPort),
		"klamm.sql.klamm.postgres.listener="+address(sqlPostgresPort),
		"klamm.rest.listeners="+url(restPort),
		"klamm.console.listeners="+url(consolePort),
	)
	if err := s.startNode(ctx, "node", args, consolePort); err != nil {
		return err
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(address(brokerPort)), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	s.admin = kadm.NewClient(client)

	return nil
}

// startNode runs klamm dev, and waits until it listens on a port.
func (s *servers) startNode(ctx context.Context, name string, args []string, lastPort int) error {
	node := &launcher.Process{
		Args: append(args, "--data-dir", filepath.Join(s.dir, name)),
		Env:  []string{"XDG_RUNTIME_DIR=" + s.dir}, // so that no other command finds it
		Log:  filepath.Join(s.dir, name+".log"),
	}
	if err := node.Start(); err != nil {
		return err
	}
	s.nodes = append(s.nodes, node)

	return node.Await(ctx, func() bool { return isListening(lastPort) })
}

// startOther runs a server that is not Klamm, and waits until it is ready.
func (t *trial) startOther(name string, isReady func() bool, args ...string) {
	// Servers that refuse root run as another user.
	t.must(os.Chmod(t.dir, 0o711))

	server := &launcher.Process{Args: args, Log: filepath.Join(t.dir, name+".log")}
	t.must(server.Start())
	t.others = append(t.others, server)

	t.must(server.Await(t.ctx, isReady))
}

func (s *servers) stop() {
	if s.admin != nil {
		s.admin.Close()
	}
	if s.db != nil {
		s.db.Close()
	}

	for _, node := range slices.Backward(s.nodes) {
		node.Kill()
	}
	for _, server := range s.others {
		server.Stop()
	}
}

// environment tells commands where the servers are, and keeps the user's profiles out.
func (s *servers) environment() []string {
	return []string{
		"KLAMM_BROKERS=" + address(brokerPort),
		"KLAMM_REGISTRY=" + url(registryPort),
		"KLAMM_CONNECT=" + url(connectPort),
		"KLAMM_SQL_SERVER=",
		"KLAMM_PROFILE=",
		"XDG_CONFIG_HOME=" + s.dir,
		"XDG_RUNTIME_DIR=" + s.dir,
	}
}

func isListening(offset int) bool { return launcher.CheckFree(address(offset)) != nil }
