//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/interop/internal/rig"
)

// drill restores a point at a second site while the first goes on, and runs the shop's programs there. The drill's answers must
// be the model's at that point. The checks after the step show whether it has touched the first site or the database.
func (r *run) drill(ctx context.Context) error {
	old, err := r.site.ID(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := r.backUp(ctx); err != nil {
		return err
	}

	s, err := r.prepareSite(ctx, "drill")
	if err != nil {
		return err
	}
	defer s.kill()

	if err := errors.Join(s.restore(ctx, old), r.crashProgram()); err != nil {
		return err
	}

	r.customers.stop()
	if err := s.startPrograms(); err != nil {
		return err
	}
	if err := r.awaitAnswers(ctx, audit{site: s, model: r.model.forkAt(began, r.settled)}).err(); err != nil {
		return fmt.Errorf("in the drill: %w", err)
	}

	// The connectors must stay paused. Nobody reads the sink's topic then, which does not make its group stuck.
	const paused = "^2 of 2 connectors are paused since the cluster was restored"
	if err := r.awaitWell(ctx, s, paused); err != nil {
		return fmt.Errorf("in the drill: %w", err)
	}

	return nil
}

// disaster loses all nodes with their disks while customers order, and restores the cluster at the same addresses.
func (r *run) disaster(ctx context.Context) error {
	s := r.site
	old, err := s.ID(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := r.backUp(ctx); err != nil {
		return err
	}

	backoff.Sleep(ctx, time.Duration(r.rng.Int64N(int64(time.Second)))) // so that there is something to lose
	if err := s.lose(ctx); err != nil {
		return err
	}
	r.customers.stop()
	r.model.rewind(began)

	if err := s.restore(ctx, old); err != nil {
		return err
	}

	// The database has totals that include lost orders, until each customer's next one, which deploy places.
	return errors.Join(
		s.Do(ctx, s.withServices(rig.From("connect.md", "connect resume", capture))),
		s.Do(ctx, s.withServices(rig.From("connect.md", "connect resume", sink))),
		r.deploy(ctx),
		s.Do(ctx, rig.From("backup.md", "cluster restore", "--from-store", old, "--take-over")),
	)
}

// backUp returns when the store has what was confirmed before.
func (r *run) backUp(ctx context.Context) error {
	return r.site.Do(ctx, rig.From("backup.md", "backup create"), rig.From("backup.md", "backup verify"))
}

// restore starts a new cluster with its services, and restores another one from the store.
func (s *site) restore(ctx context.Context, old string) (err error) {
	if err := s.configureNode(1); err != nil {
		return err
	}
	if s.Users, err = s.Output(ctx, rig.From("backup.md", "config users", rig.NodeConfig(1), "--from-store", old)); err != nil {
		return err
	}
	if err := s.startCluster(ctx); err != nil {
		return err
	}

	return s.Do(ctx,
		rig.From("backup.md", "cluster stored"),
		rig.From("backup.md", "cluster restore", "--from-store", old, "--dry-run"),
		rig.From("backup.md", "cluster restore", "--from-store", old),
	)
}
