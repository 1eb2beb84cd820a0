//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/interop/internal/rig"
)

// consolePages are the requests of the console's pages about the brokers, with a text that each response must contain.
var consolePages = []struct{ path, contains string }{
	{"/health", "check"},
	{"/health/groups", ""},
	{"/sample", ""},
	{"/history", ""},

	{"/topics", "busy-0"},
	{"/topics?sort=-bytes", "busy-"},
	{"/topics/deleted", ""},
	{"/topic?name=busy-0", "busy-0"},
	{"/topic/config?name=busy-0", "retention.ms"},
	{"/topic/groups?name=quiet-00000", "reader-00000"},

	{"/groups", "reader-"},
	{"/groups?sort=-lag", "reader-"},
	{"/group?name=reader-00000", "quiet-00000"},
	{"/group/explain?name=reader-00000", "reader-00000"},

	{"/transactions", ""},
	{"/transactions/hanging", ""},
	{"/clients", "client-"},
	{"/queues", ""},
	{"/applications", ""},

	{"/nodes", ""},
	{"/nodes/placement", ""},
	{"/node?id=1", ""},
	{"/node/partitions?id=1", ""},
	{"/node/drain?id=5", ""},
	{"/moves", ""},
	{"/balancer", ""},

	{"/tiers", ""},
	{"/backups", ""},
	{"/mirrors", ""},
	{"/teams", ""},
	{"/users", clientUser},
	{"/acls", "quiet-"},
	{"/quotas", ""},
}

// consoleSettings returns the lines that start the console. It takes no samples by the clock during a run.
func (c *cluster) consoleSettings() []string {
	return serviceSettings("console",
		"listeners="+c.consoleURL(),
		"listeners.https.ssl.keystore.location="+c.Path(rig.SecureDir, rig.NodeDir(serviceHost), "node.pem"),
		"history.interval.ms=3600000",
	)
}

func (c *cluster) consoleURL() string { return fmt.Sprint("https://127.0.0.1:", c.Port+consolePort) }

// browse logs in to the console as the administrator, and requests each page.
func (r *run) browse(ctx context.Context) error {
	c := r.production
	console, err := c.LogIn(ctx, c.consoleURL())
	if err != nil {
		return err
	}

	for _, page := range consolePages {
		began := time.Now()
		body, failure := console.Get(ctx, page.path)
		c.Note("GET %s\n%.300s\n[%d bytes after %s]\n", page.path, body, len(body), time.Since(began).Round(time.Millisecond))

		if failure == nil && !(json.Valid(body) && bytes.Contains(body, []byte(page.contains))) {
			failure = fmt.Errorf("%s is not JSON that contains %q", page.path, page.contains)
		}
		if failure == nil && strings.HasPrefix(page.path, "/groups") {
			failure = r.model.checkShownLags(body)
		}
		err = errors.Join(err, failure)
	}

	return errors.Join(err, console.LogOut(ctx))
}
