//go:build unix

package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/interop/internal/rig"
)

// service is the name of a service in klamm.services.
type service string

const (
	registry  service = "registry"
	connect   service = "connect"
	sql       service = "sql"
	scheduler service = "scheduler"
	rest      service = "rest"
	console   service = "console"
	mirror    service = "mirror"
)

var (
	// listeningServices have a REST API.
	listeningServices = []service{registry, connect, sql, rest, console}
	allServices       = append(slices.Clone(listeningServices), scheduler, mirror)
	// hosts are the nodes whose services the shop and the operator use. They are never drained.
	hosts = []int{1, 2}
)

// urls returns where a service listens, on each host.
func (s *site) urls(of service) (urls []string) {
	for _, id := range hosts {
		urls = append(urls, s.url(of, id))
	}

	return urls
}

func (s *site) url(of service, id int) string {
	return "https://" + s.listener(id, 1+slices.Index(listeningServices, of))
}

// listener returns one of the addresses of a node, besides that for clients. The ports of klamm init may be another suite's.
func (s *site) listener(id, number int) string {
	return fmt.Sprint("127.0.0.1:", s.Port+maxNodes+1+(id-1)*(len(listeningServices)+1)+number)
}

// serviceSettings returns what the suite changes about the services in the files of klamm init: which ones run, their ports,
// and some intervals. Their users, rights and certificates stay as they are.
func (s *site) serviceSettings(id int) (lines []string) {
	var names []string
	for _, name := range s.services {
		names = append(names, string(name))

		own := slices.Concat(s.settingsOf(name, id), s.earlierSettings(name, id))
		if slices.Contains(listeningServices, name) {
			own = append(own, "listeners="+s.url(name, id))
		}
		for _, line := range own {
			lines = append(lines, "klamm."+string(name)+"."+line)
		}
	}

	return append(lines, "klamm.services="+strings.Join(names, ","))
}

// settingsOf returns the settings of one service, without their prefix.
func (s *site) settingsOf(name service, id int) []string {
	switch name {
	case connect:
		return []string{
			"schema.registry.url=" + strings.Join(s.urls(registry), ","),
			"allowed.paths=" + s.Path(publicDir),
			"offset.storage.partitions=2",
			"status.storage.partitions=2",
			"offset.flush.interval.ms=500",
			"session.timeout.ms=3000",
			"heartbeat.interval.ms=250",
			"scheduled.rebalance.max.delay.ms=3000",
		}
	case sql:
		return []string{
			"klamm.postgres.listener=",
			"ksql.advertised.listener=" + s.url(sql, id),
			"ksql.streams.state.dir=" + s.Path(rig.NodeDir(id)+"-sql-state"),
		}
	case mirror:
		return []string{"allowed.paths=" + s.SourcesDir()}
	}

	return nil
}
