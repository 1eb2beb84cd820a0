//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/interop/internal/rig"
)

const mirrorName = "old"

// backUp takes the first restore point of all topics, and verifies it.
func (r *run) backUp(ctx context.Context) error {
	return r.production.Do(ctx,
		rig.From("backup.md", "cluster config", "--set", "klamm.backup.scope=all"),
		patiently(rig.From("backup.md", "backup create")),
		patiently(rig.From("backup.md", "backup verify")),
	)
}

// restore restores the newest point in a second cluster.
func (r *run) restore(ctx context.Context) error {
	old, err := r.production.ID(ctx)
	if err != nil {
		return err
	}

	c, err := r.prepareCopy(ctx, "restored")
	if err != nil {
		return err
	}
	if err := c.configure(1); err != nil {
		return err
	}

	c.Users, err = c.Output(ctx, rig.From("backup.md", "config users", rig.NodeConfig(1), "--from-store", old))
	if err != nil {
		return err
	}
	if err := c.startAll(ctx); err != nil {
		return err
	}
	if err := c.Do(ctx, patiently(rig.From("backup.md", "cluster restore", "--from-store", old))); err != nil {
		return err
	}

	return c.awaitHealth(ctx)
}

// mirror copies all topics and groups to a second cluster, and promotes the copy.
func (r *run) mirror(ctx context.Context) error {
	c, err := r.prepareCopy(ctx, "mirrored")
	if err != nil {
		return err
	}

	metadata := filepath.Join(r.production.DataDir(1), "__cluster_metadata-0")
	c.Users, err = c.Output(ctx, rig.From("migrate.md", "config users", metadata))
	if err != nil {
		return err
	}

	c.service = serviceSettings("mirror", c.MirrorSettings()...)
	if err := errors.Join(c.WriteSource(r.production.Site), c.startAll(ctx)); err != nil {
		return err
	}
	create := rig.From("migrate.md", "mirror create", mirrorName, "--config", "old.properties")
	if err := c.Do(ctx, patiently(create)); err != nil {
		return err
	}
	if err := await(ctx, func() error { return r.checkMirrored(ctx, c) }); err != nil {
		return err
	}
	if err := c.Do(ctx, patiently(rig.From("migrate.md", "mirror promote", mirrorName))); err != nil {
		return err
	}

	return c.awaitHealth(ctx)
}

// checkMirrored returns an error unless the mirror has copied all topics, and all its groups can move.
func (r *run) checkMirrored(ctx context.Context, c *cluster) error {
	var d mirrors.Description
	if err := c.Parse(ctx, rig.From("migrate.md", "mirror describe", mirrorName), &d); err != nil {
		return err
	}

	var ready int64
	for _, group := range d.Groups {
		if group.State == mirrors.GroupReady {
			ready++
		}
	}

	caughtUp := d.Offsets != nil && *d.Offsets == 0
	if !caughtUp || int64(len(d.Topics)) < r.model.topics() || ready < r.model.groups() {
		return fmt.Errorf("the mirror is %s (%s), with %d topics, and %d groups that can move", d.State, d.Reason,
			len(d.Topics), ready)
	}

	return nil
}

// prepareCopy writes the files of a second cluster, which is going to get the users of the first.
func (r *run) prepareCopy(ctx context.Context, name string) (*cluster, error) {
	r.copy = r.newCluster(name, r.port+clusterPorts)
	if err := r.copy.ShareSecrets(r.production.Site); err != nil {
		return nil, err
	}

	return r.copy, r.copy.WriteFiles(ctx, nodes)
}

// discardCopy kills the second cluster, if there is one, and frees its disk space.
func (r *run) discardCopy() {
	if r.copy == nil {
		return
	}

	r.copy.close()
	_ = os.RemoveAll(r.copy.Path(rig.SecureDir)) // what is left only takes space
	r.copy = nil
}
