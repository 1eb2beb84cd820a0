//go:build unix

package main

import (
	"context"
	"errors"

	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

const (
	// firstNodes is how many nodes a new cluster has, and maxNodes how many it may grow to.
	firstNodes, maxNodes = 3, 4
	// sitePorts is how many ports a site takes.
	sitePorts = 40
)

// site is a cluster with its services, and the shop's programs that use it.
type site struct {
	*rig.Site

	// services are those that start beside each node.
	services []service
	// teamPassword is the shop's.
	teamPassword string

	programs []*launcher.Process
}

func newSite(dir string, port int, klamm, store string) *site {
	s := &site{Site: rig.NewSite(dir, port, klamm, store), services: allServices}
	s.WithServices = true
	return s
}

// startCluster starts the first nodes, and waits for them.
func (s *site) startCluster(ctx context.Context) error {
	for id := 1; id <= firstNodes; id++ {
		if err := s.startNode(id); err != nil {
			return err
		}
	}

	return s.AwaitNodes(ctx)
}

// restartNodes is a rolling restart, with the site's current release and services.
func (s *site) restartNodes(ctx context.Context, ids ...int) error {
	if err := s.AwaitNodes(ctx); err != nil {
		return err
	}

	for _, id := range ids {
		s.Nodes[id].Stop()
		if err := s.startNode(id); err != nil {
			return err
		}
		if err := s.AwaitNodes(ctx); err != nil {
			return err
		}
	}

	return nil
}

// lose kills everything, and deletes the nodes' disks. The local state of the application and of SQL survives.
func (s *site) lose(ctx context.Context) (err error) {
	ids := s.IDs()
	s.kill()

	for _, id := range ids {
		err = errors.Join(err, s.ReplaceDisk(ctx, id))
	}

	return err
}

// kill ends all processes of the site.
func (s *site) kill() {
	s.KillNodes()
	s.killPrograms()
}

// shopAccess returns how the shop's programs reach the site.
func (s *site) shopAccess() business.Access {
	a := business.Access{Registries: s.urls(registry), Authority: s.Authority(), User: business.Team, Password: s.teamPassword}
	for id := 1; id <= firstNodes; id++ {
		a.Brokers = append(a.Brokers, s.Address(id))
	}

	return a
}
