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
	// mirror runs only for a move or a failover, so it is not among allServices.
	mirror service = "mirror"
)

var (
	allServices = []service{registry, connect, sql, scheduler, rest, console}
	// hosts are the nodes that have the services beside them.
	hosts = []int{1, 2}
)

const (
	// servicesUser is the user of all services but the scheduler, which has the name and the rights from the manual.
	servicesUser = "services"
	// servicePassword is the password of both.
	servicePassword = "platform-suite"
)

// urls returns where a service listens, on each host.
func (s *site) urls(of service) (urls []string) {
	for _, id := range hosts {
		urls = append(urls, s.url(of, id))
	}

	return urls
}

func (s *site) url(of service, host int) string {
	return fmt.Sprintf("https://127.0.0.1:%d", s.Port+10*host+slices.Index(allServices, of))
}

// serviceSettings returns the lines for the services beside a node.
func (s *site) serviceSettings(id int) (lines []string) {
	if !slices.Contains(hosts, id) || len(s.services) == 0 {
		return nil
	}

	var names []string
	for _, name := range s.services {
		names = append(names, string(name))
		for _, line := range s.settingsOf(name, id) {
			lines = append(lines, "klamm."+string(name)+"."+line)
		}
	}

	return append(lines, "klamm.services="+strings.Join(names, ","))
}

// settingsOf returns the settings of one service, without their prefix.
func (s *site) settingsOf(name service, id int) []string {
	certificate := "ssl.keystore.location=" + s.Path(rig.SecureDir, rig.NodeDir(id), "node.pem")
	listener := []string{"listeners=" + s.url(name, id), "listeners.https." + certificate}

	switch name {
	case registry:
		return append(rig.Login("kafkastore.", servicesUser, servicePassword), listener[0], certificate)
	case connect:
		return slices.Concat(listener, rig.Login("", servicesUser, servicePassword), []string{
			"allowed.paths=" + s.Path(publicDir),
			"offset.storage.partitions=2",
			"status.storage.partitions=2",
			"offset.flush.interval.ms=500",
			"session.timeout.ms=3000",
			"heartbeat.interval.ms=250",
			"scheduled.rebalance.max.delay.ms=3000",
		})
	case sql:
		return slices.Concat(listener, rig.Login("", servicesUser, servicePassword), []string{
			"klamm.postgres.listener=",
			"ksql.streams.state.dir=" + s.Path(rig.NodeDir(id)+"-sql-state"),
			"ksql.schema.registry.url=" + strings.Join(s.urls(registry), ","),
		})
	case scheduler:
		return rig.Login("", string(scheduler), servicePassword)
	case mirror:
		return s.MirrorSettings()
	}

	return listener // it has only its users' logins
}
