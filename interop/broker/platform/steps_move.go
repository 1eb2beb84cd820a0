//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/broker/platform/business"
)

const (
	// mirrorName is the name of the mirror of a move.
	mirrorName = "old"
	// sourcesDir has the secrets that the mirror service may read.
	sourcesDir = "sources"
)

// move moves the whole business to a second site through a mirror, and shuts the first one down. Customers order until the
// shop's programs stop.
func (r *run) move(ctx context.Context) error {
	old := r.site
	s, err := r.prepareSite(ctx, "moved")
	if err != nil {
		return err
	}

	if err := r.follow(ctx, old, s); err != nil {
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

// follow starts a site that mirrors another. Its other services start once the mirror has copied their rights and their topics.
func (r *run) follow(ctx context.Context, old, s *site) (err error) {
	metadata := old.path(secureDir, nodeDir(old.ids()[0]), "data", "__cluster_metadata-0")
	if s.users, err = s.output(ctx, from("migrate.md", "config users", metadata)); err != nil {
		return err
	}

	s.services = []service{mirror}
	if err := errors.Join(s.writeSource(old), s.startCluster(ctx)); err != nil {
		return err
	}

	err = s.do(ctx,
		from("migrate.md", "mirror create", mirrorName, "--config", "old.properties", "--dry-run"),
		from("migrate.md", "mirror create", mirrorName, "--config", "old.properties"),
	)
	if err != nil {
		return err
	}

	err = r.awaitMirror(ctx, s, func(d *mirrors.Description) bool {
		return d.State == mirrors.StateCopying && len(d.Groups) > 0
	})
	if err != nil {
		return err
	}

	s.services = append(slices.Clone(allServices), mirror)
	return errors.Join(r.crashNode(ctx), s.restartNodes(ctx, hosts...), r.awaitWellEnough(ctx, s))
}

// awaitWellEnough waits until health warns of nothing at a site that only follows another.
func (r *run) awaitWellEnough(ctx context.Context, s *site) error {
	return r.until(ctx, func() error {
		report, err := s.health(ctx)
		if err != nil {
			return err
		}
		return complaints(report)
	})
}

// writeSource writes the file of the mirror, and its secret.
func (s *site) writeSource(old *site) error {
	if err := os.MkdirAll(s.path(sourcesDir), 0o700); err != nil {
		return err
	}

	var brokers []string
	for _, id := range old.ids() {
		brokers = append(brokers, old.address(id))
	}

	const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
	return errors.Join(
		os.Link(old.authority(), s.path(sourcesDir, "ca.pem")),
		s.writeLines(filepath.Join(sourcesDir, "old"), "password="+old.adminPassword()),
		s.writeLines("old.properties",
			"bootstrap.servers="+strings.Join(brokers, ","),
			"security.protocol=SASL_SSL",
			"ssl.truststore.type=PEM",
			"ssl.truststore.location="+s.path(sourcesDir, "ca.pem"),
			"sasl.mechanism=SCRAM-SHA-512",
			fmt.Sprintf(`sasl.jaas.config=%s required username="admin" password="${file:%s:password}";`, module,
				s.path(sourcesDir, "old")),
		),
	)
}

// stopWork stops everything that reads or writes the site's topics.
func (s *site) stopWork(ctx context.Context) error {
	for _, p := range s.programs {
		p.Stop()
	}

	s.services = nil
	for _, id := range hosts {
		s.nodes[id].Stop()
		if err := errors.Join(s.startNode(id), s.checkRuns(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// checkRuns waits until all nodes are ready. Health would fail, because the stored work has no services.
func (s *site) checkRuns(ctx context.Context) error { return launcher.Retry(ctx, s.checkReady) }

// promote makes all topics writable while a node is killed, after it has proved that they are equal.
func (r *run) promote(ctx context.Context, old *site) error {
	s := r.site
	err := r.awaitMirror(ctx, s, func(d *mirrors.Description) bool {
		return !slices.ContainsFunc(d.Groups, func(g mirrors.GroupDescription) bool { return g.State != mirrors.GroupReady })
	})
	if err != nil {
		return err
	}

	err = s.do(ctx,
		from("migrate.md", "profile create", mirrorName, "--use=false", "-b", old.address(1),
			"-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location="+old.authority(), "-X", "sasl.mechanism=SCRAM-SHA-512",
			"-X", "sasl.username=admin", "-X", "sasl.password=file:"+old.path(secureDir, "clients", "password")),
		from("migrate.md", "cluster compare", "--profile", mirrorName, "--to-profile", secureDir, "--wait", "--timeout", "2m"),
	)
	if err != nil {
		return err
	}

	promote := from("migrate.md", "mirror promote", mirrorName, "--timeout", "3m")
	id := hosts[r.rng.IntN(len(hosts))]
	s.note("kill -9 node %d\n", id)
	s.nodes[id].Kill()

	return errors.Join(s.startNode(id), s.do(ctx, promote,
		from("migrate.md", "mirror delete", mirrorName, "--confirm", mirrorName)))
}

// awaitMirror waits until the site's mirror has no problem, and a condition holds.
func (r *run) awaitMirror(ctx context.Context, s *site, holds func(*mirrors.Description) bool) error {
	return r.until(ctx, func() error {
		var d mirrors.Description
		if err := s.parse(ctx, from("migrate.md", "mirror describe", mirrorName), &d); err != nil {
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
	return s.do(ctx, from("topics.md", "topic alter", args...))
}
