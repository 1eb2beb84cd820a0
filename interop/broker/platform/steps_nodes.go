//go:build unix

package main

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/klamm/klamm/interop/internal/rig"
)

// growAndDrain adds a node, and then removes that one or an older one. A node is killed while replicas move.
func (r *run) growAndDrain(ctx context.Context) error {
	s := r.site
	added := maxNodes
	if s.Nodes[added] != nil {
		added = firstNodes
	}

	if err := r.grow(ctx, added); err != nil {
		return err
	}

	return r.drain(ctx, firstNodes+r.rng.IntN(2)) // the shop uses the others' services
}

func (r *run) grow(ctx context.Context, id int) error {
	s := r.site
	if err := s.WriteFiles(ctx, maxNodes); err != nil {
		return err
	}
	if err := s.startNode(id); err != nil {
		return err
	}

	return s.Do(ctx, rig.From("clusters.md", "node add", strconv.Itoa(id), "--wait"))
}

func (r *run) drain(ctx context.Context, id int) error {
	s := r.site
	node := strconv.Itoa(id)
	if err := s.Do(ctx, rig.From("clusters.md", "node drain", node)); err != nil {
		return err
	}
	if err := r.crashNode(ctx); err != nil {
		return err
	}
	if err := s.Do(ctx, rig.From("clusters.md", "node drain", node, "--wait")); err != nil {
		return err
	}

	s.Nodes[id].Stop()
	delete(s.Nodes, id)
	if err := s.Do(ctx, rig.From("clusters.md", "node remove", node)); err != nil {
		return err
	}

	return s.ReplaceDisk(ctx, id)
}

// restart is a rolling restart in a random order.
func (r *run) restart(ctx context.Context) error {
	ids := r.site.IDs()
	r.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })

	return errors.Join(r.crashProgram(), r.site.restartNodes(ctx, ids...))
}

// upgrade installs the release under test on the nodes of an earlier one, and raises the feature levels.
func (r *run) upgrade(ctx context.Context) error {
	s := r.site
	if err := r.crashNode(ctx); err != nil {
		return err
	}

	s.Release = r.klamm
	if err := s.restartNodes(ctx, s.IDs()...); err != nil {
		return err
	}

	return s.Do(ctx, rig.From("upgrade.md", "cluster upgrade", "--dry-run"), rig.From("upgrade.md", "cluster upgrade"))
}

// forgetServices restarts the nodes without the services that run stored work. Health must name all that work.
func (r *run) forgetServices(ctx context.Context) error {
	s := r.site
	s.services = slices.DeleteFunc(slices.Clone(allServices), func(name service) bool {
		return name == connect || name == sql || name == scheduler
	})

	err := s.restartNodes(ctx, s.IDs()...)
	if err == nil {
		err = r.awaitLoud(ctx, "no worker runs .*"+capture+".*"+sink, "no SQL server runs .*TOTALS",
			"no SQL server runs .*STANDINGS", "no scheduler serves")
	}

	s.services = allServices
	return errors.Join(err, s.restartNodes(ctx, s.IDs()...))
}
