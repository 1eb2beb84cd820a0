//go:build unix

package main

import (
	"context"
	"errors"
	"regexp"
	"time"

	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

// deleteTopic deletes the queue by mistake, and restores it. Meanwhile, health must name it.
func (r *run) deleteTopic(ctx context.Context) error {
	if err := r.site.Do(ctx, rig.From("topics.md", "topic delete", business.Jobs, "-y")); err != nil {
		return err
	}

	return errors.Join(
		r.awaitLoud(ctx, regexp.QuoteMeta(business.Jobs)+", the target of .* does not exist"),
		r.site.Do(ctx, rig.From("topics.md", "topic restore", business.Jobs)),
	)
}

// exportAndImport copies the web shop's orders through a file, which is extended while a node is down.
func (r *run) exportAndImport(ctx context.Context) error {
	s := r.site
	name := r.newName("export")
	export := rig.From("backup.md", "topic export", business.WebOrders, "--file", name+".klamm", "--binary", "--resume")
	if err := s.Do(ctx, export); err != nil {
		return err
	}
	if err := r.crashNode(ctx); err != nil {
		return err
	}

	began := time.Now()
	if err := s.Do(ctx, export, rig.From("backup.md", "topic import", name, "--file", name+".klamm")); err != nil {
		return err
	}

	return errors.Join(r.checkCopy(ctx, name, began), s.Do(ctx, purge(name)))
}

// rewindTopic brings the web shop's orders back from a restore point, under another name.
func (r *run) rewindTopic(ctx context.Context) error {
	s := r.site
	began := time.Now()
	point, err := s.Line(ctx, rig.From("backup.md", "backup create", "-o", "name"))
	if err != nil {
		return err
	}

	name := r.newName("rewound")
	if err := s.Do(ctx, rig.From("backup.md", "topic restore", business.WebOrders, "--at", point, "--as", name)); err != nil {
		return err
	}

	return errors.Join(r.checkCopy(ctx, name, began), r.crashProgram(), s.Do(ctx, purge(name)))
}

// checkCopy checks that a topic has the web shop's orders once each, at least up to some time.
func (r *run) checkCopy(ctx context.Context, topic string, upTo time.Time) error {
	a := r.audit()
	if err := a.open(ctx); err != nil {
		return err
	}
	defer a.cl.Close()

	found, err := a.readOrders(ctx, topic)
	if err != nil {
		return err
	}

	return r.model.forkAt(upTo, r.settled).admit(business.WebOrders, found)
}

// purge returns the command that deletes a topic for good.
func purge(topic string) rig.Command {
	return rig.From("topics.md", "topic delete", topic, "--now", "-y")
}
