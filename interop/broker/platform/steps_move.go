//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

// mirrorName is the name of the mirror of a move, and of a standby.
const mirrorName = "old"

// move moves the whole business to a second site through a mirror, and shuts the first one down. Customers order until the
// shop's programs stop.
func (r *run) move(ctx context.Context) error {
	old := r.site
	s, err := r.prepareSite(ctx, "moved")
	if err != nil {
		return err
	}

	err = r.follow(ctx, old, s, rig.From("migrate.md", "mirror create", mirrorName, "--config", "old.properties"))
	if err == nil {
		err = errors.Join(r.crashNode(ctx), s.addServices(ctx), r.awaitWellEnough(ctx, s))
	}
	if err != nil {
		s.kill()
		return err
	}

	// From here on, the business has no other home.
	r.customers.stop()
	r.site, r.customers.site = s, s
	defer old.kill()

	if err := old.stopWork(ctx); err != nil {
		return err
	}
	if err := r.promote(ctx, old); err != nil {
		return err
	}

	// Their files and their registry are the old site's.
	return errors.Join(s.startPrograms(), r.startCapture(ctx), r.startSink(ctx), s.tier(ctx))
}

// follow starts a site that mirrors another. It returns once the mirror has copied the rights and the topics of the services.
func (r *run) follow(ctx context.Context, old, s *site, create rig.Command) (err error) {
	metadata := filepath.Join(old.DataDir(old.IDs()[0]), "__cluster_metadata-0")
	if s.Users, err = s.Output(ctx, rig.From("migrate.md", "config users", metadata)); err != nil {
		return err
	}

	s.services = []service{mirror}
	if err := errors.Join(s.WriteSource(old.Site), s.startCluster(ctx)); err != nil {
		return err
	}

	dryRun := create
	dryRun.Args = append(slices.Clone(create.Args), "--dry-run")
	if err := s.Do(ctx, dryRun, create); err != nil {
		return err
	}

	return r.awaitMirror(ctx, s, func(d *mirrors.Description) bool {
		return d.State == mirrors.StateCopying && len(d.Groups) > 0
	})
}

// addServices starts all services at a site that has only the mirror service.
func (s *site) addServices(ctx context.Context) error {
	s.services = allServices
	return s.restartNodes(ctx, s.IDs()...)
}

// awaitWellEnough waits until health warns of nothing at a site that only follows another.
func (r *run) awaitWellEnough(ctx context.Context, s *site) error {
	return r.until(ctx, func() error {
		report, err := s.Health(ctx)
		if err != nil {
			return err
		}
		return rig.Complaints(report)
	})
}

// stopWork stops everything that reads or writes the site's topics, except for some services.
func (s *site) stopWork(ctx context.Context, except ...service) error {
	for _, p := range s.programs {
		p.Stop()
	}

	s.services = except
	for _, id := range s.IDs() {
		s.Nodes[id].Stop()
		if err := errors.Join(s.startNode(id), s.checkRuns(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// checkRuns waits until all nodes are ready. Health would fail, because the stored work has no services.
func (s *site) checkRuns(ctx context.Context) error { return launcher.Retry(ctx, s.CheckReady) }

// promote makes all topics writable while a node is killed, after it has proved that they are equal.
func (r *run) promote(ctx context.Context, old *site) error {
	s := r.site
	err := r.awaitMirror(ctx, s, func(d *mirrors.Description) bool {
		return !slices.ContainsFunc(d.Groups, func(g mirrors.GroupDescription) bool { return g.State != mirrors.GroupReady })
	})
	if err != nil {
		return err
	}

	err = s.Do(ctx,
		rig.From("migrate.md", "profile create", mirrorName, "--use=false", "-b", old.Address(1),
			"-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location="+old.Authority(), "-X", "sasl.mechanism=SCRAM-SHA-512",
			"-X", "sasl.username=admin", "-X", "sasl.password=file:"+old.Path(rig.SecureDir, "clients", "password")),
		rig.From("migrate.md", "cluster compare", "--profile", mirrorName, "--to-profile", rig.SecureDir, "--wait",
			"--timeout", "2m"),
	)
	if err != nil {
		return err
	}

	promote := rig.From("migrate.md", "mirror promote", mirrorName, "--timeout", "3m")
	id := hosts[r.rng.IntN(len(hosts))]
	s.Note("kill -9 node %d\n", id)
	s.Nodes[id].Kill()

	return errors.Join(s.startNode(id), s.Do(ctx, promote,
		rig.From("migrate.md", "mirror delete", mirrorName, "--confirm", mirrorName)))
}

// awaitMirror waits until the site's mirror has no problem, and a condition holds.
func (r *run) awaitMirror(ctx context.Context, s *site, holds func(*mirrors.Description) bool) error {
	return r.until(ctx, func() error {
		var d mirrors.Description
		if err := s.Parse(ctx, rig.From("migrate.md", "mirror describe", mirrorName), &d); err != nil {
			return err
		}
		if !holds(&d) {
			return fmt.Errorf("the mirror is %s (%s), and its groups are %+v", d.State, d.Reason, d.Groups)
		}
		return nil
	})
}

// tier turns tiering on again. A mirror copies no settings about storage.
func (s *site) tier(ctx context.Context) error {
	args := []string{business.WebOrders, business.Orders, business.Jobs}
	for _, config := range tiered {
		args = append(args, "--set", config)
	}
	return s.Do(ctx, rig.From("topics.md", "topic alter", args...))
}
