//go:build unix

package main

import (
	"slices"
)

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

	return s.Launch(id)
}

// configureNode writes a node's configuration, with the site's current services.
func (s *site) configureNode(id int) error {
	own := []string{"admin.listener=" + s.adminAddress(id)}
	return s.WriteConfig(id, slices.Concat(own, quickNodes, s.serviceSettings(id))...)
}

// adminAddress returns where a node serves its metrics.
func (s *site) adminAddress(id int) string { return s.listener(id, 0) }
