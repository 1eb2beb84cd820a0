package console

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/security/auth"
)

func pageRoutes() []route { return []route{{"GET /pages/closed", reads, listClosedPages}} }

// pages returns the condition of each page that needs a right, by its path. The other pages show what the user may see.
func pages() map[string]condition {
	cluster := func(op auth.Operation) condition { return on(auth.ClusterName, may(op, auth.Cluster)) }
	describe, configs := cluster(auth.Describe), cluster(auth.DescribeConfigs)

	return map[string]condition{
		"overview/cluster": describe,
		"topics/deleted":   describe,
		"connectors":       mayListConnectors,
		"tables":           mayListConnectors,
		"nodes/moves":      describe,
		"nodes/balancer":   describe,
		"nodes/config":     configs,
		"tiers":            describe,
		"backups":          describe,
		"mirrors":          on(mirrors.StateTopic, may(auth.Read, auth.Topic)),
		"clients":          configs,
		"teams":            anyOf(configs, isInTeam),
		"security":         anyOf(describe, configs),
		"security/users":   describe,
		"security/acls":    describe,
		"security/explain": describe,
		"security/quotas":  configs,
	}
}

// topicTabs is like pages, for the tabs of a topic.
func topicTabs() map[string]condition {
	return map[string]condition{
		"records": may(auth.Read, auth.Topic),
		"pending": may(auth.Read, auth.Topic),
		"config":  may(auth.DescribeConfigs, auth.Topic),
		"access":  on(auth.ClusterName, may(auth.Describe, auth.Cluster)),
		"erasures": anyOf(may(auth.Read, auth.Topic), may(auth.Delete, auth.Topic),
			on(auth.ClusterName, may(auth.Describe, auth.Cluster))),
	}
}

func listClosedPages(q *request) (any, error) { return q.closed(pages(), target{}), nil }

// closed returns the sorted keys of the conditions that do not hold. One without an answer holds, so that its page can
// report the outage.
func (q *request) closed(conditions map[string]condition, t target) []string {
	ctx, cancel := context.WithTimeout(q.ctx, actionTimeout)
	defer cancel()

	limited := *q
	limited.ctx = ctx

	closed := []string{}
	for _, key := range slices.Sorted(maps.Keys(conditions)) {
		if holds, err := conditions[key](&limited, t); !holds && err == nil {
			closed = append(closed, key)
		}
	}
	return closed
}

// may is like has, but shares its answers with the rest of a GET, and always holds in a console without logins.
func may(op auth.Operation, resource auth.ResourceType) condition {
	return func(q *request, t target) (bool, error) {
		return client.Forbidden(q.ctx, op, resource, t.name) == nil, nil
	}
}

func isInTeam(q *request, _ target) (bool, error) {
	self, err := acls.Identify(q.ctx, q.client)
	return len(self.Teams) > 0, err
}

func mayListConnectors(q *request, _ target) (bool, error) {
	url, web, err := q.connectWorker()
	if err != nil {
		return false, err
	}

	topic, err := q.operatorTopic(web, url)
	if topic == "" {
		return true, err
	}
	return may(auth.DescribeConfigs, auth.Topic)(q, target{name: topic})
}

// askingFirst runs the handler of a GET so that it asks for the user's rights before it sends what a broker could refuse.
// Otherwise each column that the user may not see would be a denial in her name in the audit log, and those would crowd
// out her real attempts.
//
// If the handler fails as a whole for lack of a right, the user has asked for something forbidden. That is such an
// attempt, so the handler runs again, and lets the broker refuse it.
func (q *request) askingFirst(handle func() (any, error)) (any, error) {
	if !q.console.requiresLogin() {
		return handle()
	}

	var heldBack atomic.Bool
	plain, check := q.ctx, acls.RightsCheck(q.client)
	q.ctx = client.WithRightsCheck(plain, func(ctx context.Context, rights []auth.Right) []auth.Right {
		lacking := check(ctx, rights)
		if len(lacking) > 0 {
			heldBack.Store(true)
		}
		return lacking
	})

	result, err := handle()
	if err == nil || !heldBack.Load() || failure.From(err).Code != failure.CodeAuth {
		return result, err
	}

	q.ctx = plain
	return handle()
}
