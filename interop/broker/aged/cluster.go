//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/interop/internal/rig"
)

const (
	// clusterPorts is how many ports a cluster takes. The others are relative to its first one.
	clusterPorts = 20
	consolePort  = 0
	adminPorts   = 10

	// serviceHost is the node that has the console or the mirror in its process.
	serviceHost = 1

	// pollInterval is the pause between two looks at something that the suite waits for.
	pollInterval = 100 * time.Millisecond
	// maxPollInterval is what that pause grows to, if a look is costly.
	maxPollInterval = 5 * time.Second
)

// nodeSettings keep work that begins by the clock out of the steps, so that each step's counts are its own.
var nodeSettings = []string{
	"klamm.backup.scope=none",
	"klamm.remote.snapshot.interval.ms=3600000",
	"klamm.balancer.heal.uneven.load.trigger=EMPTY_BROKER",
	"klamm.balancer.interval.ms=2000",
}

// cluster is a site whose nodes are metered, and start with a cold page cache.
type cluster struct {
	*rig.Site
	meter *meter
	// service has the settings of the service on serviceHost.
	service []string
}

// startAll starts all nodes of a new cluster, and waits until it is healthy.
func (c *cluster) startAll(ctx context.Context) error {
	var ids []int
	for id := 1; id <= nodes; id++ {
		ids = append(ids, id)
	}

	return c.start(ctx, ids...)
}

// start starts some nodes, and waits until the cluster is healthy.
func (c *cluster) start(ctx context.Context, ids ...int) error {
	for _, id := range ids {
		if err := errors.Join(c.configure(id), evict(c.DataDir(id))); err != nil {
			return err
		}
	}

	for _, id := range ids {
		// In a container of memoryCap, a node chooses this limit by itself.
		if err := c.Launch(id, fmt.Sprint("GOMEMLIMIT=", memoryCap-memoryCap/4)); err != nil {
			return err
		}
		c.meter.add(c.Nodes[id], func(ctx context.Context) ([]byte, error) { return c.adminPage(ctx, id, "/metrics") })
	}

	return c.awaitHealth(ctx)
}

func (c *cluster) configure(id int) error {
	settings := append([]string{
		fmt.Sprint("admin.listener=SASL_SSL://127.0.0.1:", c.Port+adminPorts+id),
		"klamm.admin.open.pages=/livez,/readyz,/metrics",
		"delegation.token.secret.key=" + c.AdminPassword(), // for klamm token list
	}, nodeSettings...)
	if id == serviceHost {
		settings = append(settings, c.service...)
	}

	return c.WriteConfig(id, settings...)
}

// awaitHealth waits until the next node may stop. Each look of klamm cluster health costs as much as the cluster is large, and a
// slow machine would need more of them. So it first waits for the nodes' readiness probes, which cost next to nothing.
func (c *cluster) awaitHealth(ctx context.Context) error {
	for id, node := range c.Nodes {
		for {
			_, err := c.adminPage(ctx, id, "/readyz")
			if err == nil {
				break
			}
			if exit := node.Exited(); exit != nil || !backoff.Sleep(ctx, pollInterval) {
				return fmt.Errorf("node %d is not ready: %w", id, errors.Join(exit, err))
			}
		}
	}

	return c.AwaitNodes(ctx)
}

// kill ends a node as kill -9 does.
func (c *cluster) kill(ctx context.Context, id int) error {
	c.Note("kill -9 node %d\n", id)
	return c.meter.end(ctx, c.Nodes[id], c.Nodes[id].Kill)
}

// stop ends a node cleanly.
func (c *cluster) stop(ctx context.Context, id int) error {
	c.Note("stop node %d\n", id)
	return c.meter.end(ctx, c.Nodes[id], c.Nodes[id].Stop)
}

// restart stops a node cleanly, starts it, and waits until the next one may stop.
func (c *cluster) restart(ctx context.Context, id int) error {
	if err := c.stop(ctx, id); err != nil {
		return err
	}

	return c.start(ctx, id)
}

// close kills all nodes.
func (c *cluster) close() {
	for _, node := range c.Nodes {
		c.meter.forget(node)
	}
	c.KillNodes()
}

// describeTopics returns the topics that are not internal.
func (c *cluster) describeTopics(ctx context.Context) (kadm.TopicDetails, error) {
	cl, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	return cl.Admin.ListTopics(ctx)
}

// adminPage returns an open page of a node's admin listener.
func (c *cluster) adminPage(ctx context.Context, id int, path string) ([]byte, error) {
	return c.adminPageAs(ctx, nil, id, path)
}

// adminPageAs is adminPage with a login, unless the user is nil.
func (c *cluster) adminPageAs(ctx context.Context, user *url.Userinfo, id int, path string) ([]byte, error) {
	config, err := c.TLSConfig()
	if err != nil {
		return nil, err
	}

	page := url.URL{Scheme: "https", User: user, Host: fmt.Sprint("127.0.0.1:", c.Port+adminPorts+id), Path: path}
	return rig.Get(ctx, &http.Client{Transport: &http.Transport{TLSClientConfig: config}}, page.String())
}

// serviceSettings returns the lines that start a service with some settings of its own.
func serviceSettings(service string, settings ...string) []string {
	lines := []string{"klamm.services=" + service}
	for _, setting := range settings {
		lines = append(lines, "klamm."+service+"."+setting)
	}

	return lines
}
