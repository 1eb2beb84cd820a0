//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// scopeKey makes restore points cover all topics.
const scopeKey = "klamm.backup.scope"

// quickNodes make a node do in seconds what takes minutes by default.
var quickNodes = []string{
	"offsets.topic.num.partitions=3",
	"transaction.state.log.num.partitions=3",
	"share.coordinator.state.topic.num.partitions=3",

	"group.initial.rebalance.delay.ms=0",
	"group.min.session.timeout.ms=3000",
	"group.streams.initial.rebalance.delay.ms=0",
	"group.streams.min.session.timeout.ms=3000",
	"group.streams.session.timeout.ms=3000",
	"group.streams.min.heartbeat.interval.ms=250",
	"group.streams.heartbeat.interval.ms=250",
	"group.share.min.session.timeout.ms=3000",
	"group.share.session.timeout.ms=3000",
	"group.share.min.heartbeat.interval.ms=250",
	"group.share.heartbeat.interval.ms=250",
	"group.share.assignment.interval.ms=0",
	"group.share.min.record.lock.duration.ms=5000",
	"group.share.record.lock.duration.ms=5000",

	"klamm.remote.upload.interval.ms=2000",
	"klamm.remote.snapshot.interval.ms=2000",
	"remote.log.manager.task.interval.ms=500",
	"log.retention.check.interval.ms=1000",
	"log.cleaner.backoff.ms=2000",
	"klamm.balancer.interval.ms=500",
}

// startNode starts a node with the site's current release and services, and does not wait for it.
func (s *site) startNode(id int) error {
	if err := s.configureNode(id); err != nil {
		return err
	}

	server := launcher.ServerCommand(s.release, s.path(nodeConfig(id)))
	s.nodes[id] = &launcher.Process{
		Args: slices.Concat([]string{"env", "-i"}, s.environment(nodeDir(id)), server),
		Log:  s.path(nodeDir(id) + ".log"),
	}
	return s.nodes[id].Start()
}

// checkReady returns an error unless each node has logged that it is ready.
func (s *site) checkReady() error {
	for id, n := range s.nodes {
		if !n.Ready() {
			return fmt.Errorf("node %d is not ready; its log ends with %s", id, launcher.Tail(n.Log, 1))
		}
	}

	return nil
}

// configureNode adds the suite's settings to those of klamm init. If a key is repeated, the last value wins.
func (s *site) configureNode(id int) error {
	initial, err := os.ReadFile(s.path(secureDir, nodeDir(id), "server.properties"))
	if err != nil {
		return err
	}

	lines := []string{
		string(initial),
		s.users,
		"admin.listener=",
		"remote.log.storage.system.enable=true",
		"rsm.config.storage.root=" + s.store,
		scopeKey + "=all",
	}

	return s.writeLines(nodeConfig(id), slices.Concat(lines, quickNodes, s.serviceSettings(id))...)
}

// replaceDisk gives a node that does not run an empty log directory.
func (s *site) replaceDisk(ctx context.Context, id int) error {
	if err := os.RemoveAll(s.path(secureDir, nodeDir(id), "data")); err != nil {
		return err
	}

	return s.do(ctx, from("run-in-production.md", "format", "--config", nodeConfig(id)))
}

func nodeDir(id int) string { return fmt.Sprint("node-", id) }

func nodeConfig(id int) string { return nodeDir(id) + ".properties" }
