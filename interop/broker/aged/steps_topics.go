//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/interop/internal/rig"
)

// create starts the cluster, and declares its topics, a user, and an ACL for each topic.
func (r *run) create(ctx context.Context) error {
	c := r.production
	if err := c.WriteFiles(ctx, nodes); err != nil {
		return err
	}
	if err := c.startAll(ctx); err != nil {
		return err
	}
	if err := c.apply(ctx, r.declaration("30d")); err != nil {
		return err
	}

	return c.awaitHealth(ctx)
}

// reapply checks that the cluster's export is no change, and then changes a setting of every topic.
func (r *run) reapply(ctx context.Context) error {
	c := r.production
	exported, err := c.Output(ctx, rig.From("apply.md", "cluster export", "--only", "topics,users,acls"))
	if err != nil {
		return err
	}
	if err := errors.Join(expectNames(exported, topicPattern, r.model.topics()), c.apply(ctx, exported, "--check")); err != nil {
		return err
	}

	changed := r.declaration("60d")
	if err := c.apply(ctx, changed); err != nil {
		return err
	}

	return c.apply(ctx, changed, "--check")
}

// declaration returns the file for klamm apply.
func (r *run) declaration(retention string) string {
	var file strings.Builder
	fmt.Fprintf(&file, "version: 1\nusers:\n  %s:\n    password: ${env:PASSWORD}\n", clientUser)

	file.WriteString("topics:\n")
	for _, t := range r.model.all {
		fmt.Fprintf(&file, "  %s: {partitions: 1, config: {retention.ms: %s}}\n", t.name, retention)
	}

	file.WriteString("acls:\n")
	for _, t := range r.model.all {
		fmt.Fprintf(&file, "  - {principal: %s, operations: read, resources: 'topic:%s'}\n", clientUser, t.name)
	}

	return file.String()
}

func (c *cluster) apply(ctx context.Context, document string, args ...string) error {
	command := patiently(rig.From("apply.md", "apply", append([]string{"-f", "-"}, args...)...))
	command.Env = []string{"PASSWORD=" + clientPassword}
	command.Input = document

	return c.Do(ctx, command)
}

// deleteAll deletes all topics. It purges half of them at once, and the others after they were listed as deleted.
func (r *run) deleteAll(ctx context.Context) error {
	c := r.production
	names := topicNames(r.model.all)
	purged, kept := names[:len(names)/2], names[len(names)/2:]

	err := c.Do(ctx,
		patiently(rig.From("topics.md", "topic delete", slices.Concat(purged, []string{"--now", "-y"})...)),
		patiently(rig.From("topics.md", "topic delete", slices.Concat(kept, []string{"-y"})...)),
	)
	if err != nil {
		return err
	}

	// The broker that answers may not be the one that took the last deletion.
	err = await(ctx, func() error {
		deleted, err := c.Output(ctx, rig.From("topics.md", "topic list", "--deleted"))
		return errors.Join(err, expectNames(deleted, topicPattern, int64(len(kept))))
	})
	if err != nil {
		return err
	}

	if err := c.Do(ctx, patiently(rig.From("topics.md", "topic purge", slices.Concat(kept, []string{"-y"})...))); err != nil {
		return err
	}

	return errors.Join(await(ctx, func() error { return r.checkEmpty(ctx) }), c.awaitHealth(ctx))
}

// checkEmpty returns an error if the cluster has one of the model's topics, or an offset in it.
func (r *run) checkEmpty(ctx context.Context) error {
	cl, err := r.production.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	topics, err := cl.Admin.ListTopics(ctx)
	if err != nil {
		return err
	}
	if err := expectNames(strings.Join(topics.Names(), " "), topicPattern, 0); err != nil {
		return err
	}

	var groups []string
	for i := range r.model.groups() {
		name, _ := r.model.group(i)
		groups = append(groups, name)
	}

	for name, fetched := range cl.Admin.FetchManyOffsets(ctx, groups...) {
		if fetched.Err != nil || len(fetched.Fetched) > 0 {
			return fmt.Errorf("group %s still has offsets in %d topics (%v)", name, len(fetched.Fetched), fetched.Err)
		}
	}

	return nil
}

// await waits for the end of work that a cluster does in the background. It returns the last error if the context ends first.
func await(ctx context.Context, done func() error) error {
	for pause := pollInterval; ; pause = min(2*pause, maxPollInterval) {
		err := done()
		if err == nil || !backoff.Sleep(ctx, pause) {
			return err
		}
	}
}
