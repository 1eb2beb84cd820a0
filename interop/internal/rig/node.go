//go:build unix

package rig

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// WriteConfig writes a node's configuration: the settings of klamm init, the site's users and store, and then the suite's own.
// If a key is repeated, the last value wins.
func (s *Site) WriteConfig(id int, settings ...string) error {
	initial, err := os.ReadFile(s.Path(SecureDir, NodeDir(id), "server.properties"))
	if err != nil {
		return err
	}

	lines := []string{
		string(initial),
		s.Users,
		"remote.log.storage.system.enable=true",
		"rsm.config.storage.root=" + s.Store,
	}

	return s.WriteLines(NodeConfig(id), append(lines, settings...)...)
}

// Launch starts a node with the site's current release and more variables, and does not wait for it. Call WriteConfig first.
func (s *Site) Launch(id int, env ...string) error {
	server := launcher.ServerCommand(s.Release, s.Path(NodeConfig(id)))
	s.Nodes[id] = &launcher.Process{
		Args: slices.Concat([]string{"env", "-i"}, s.environment(NodeDir(id)), env, server),
		Log:  s.Path(NodeDir(id) + ".log"),
	}

	return s.Nodes[id].Start()
}

// KillNodes ends all nodes, and forgets them.
func (s *Site) KillNodes() {
	for _, n := range s.Nodes {
		n.Kill()
	}
	clear(s.Nodes)
}

// DataDir returns the log directory of a node.
func (s *Site) DataDir(id int) string { return s.Path(SecureDir, NodeDir(id), "data") }

// CheckReady returns an error unless each node has logged that it is ready.
func (s *Site) CheckReady() error {
	for id, n := range s.Nodes {
		if !n.Ready() {
			return fmt.Errorf("node %d is not ready; its log ends with %s", id, launcher.Tail(n.Log, 1))
		}
	}

	return nil
}

// ReplaceDisk gives a node that does not run an empty log directory.
func (s *Site) ReplaceDisk(ctx context.Context, id int) error {
	if err := os.RemoveAll(s.DataDir(id)); err != nil {
		return err
	}

	return s.Do(ctx, From("run-in-production.md", "format", "--config", NodeConfig(id)))
}

// NodeDir returns the name of a node's folder in SecureDir.
func NodeDir(id int) string { return fmt.Sprint("node-", id) }

// NodeConfig returns the name of the file that WriteConfig writes.
func NodeConfig(id int) string { return NodeDir(id) + ".properties" }

// Login returns the settings with which a service authenticates, each with a prefix.
func Login(prefix, user, password string) []string {
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
	return []string{
		prefix + "sasl.mechanism=SCRAM-SHA-512",
		fmt.Sprintf("%ssasl.jaas.config=%s required username=%q password=%q;", prefix, module, user, password),
	}
}
