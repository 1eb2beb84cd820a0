package rest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/sql/settings"
)

// healthTimeout is how long /healthcheck waits for the brokers.
const healthTimeout = 5 * time.Second

func (a *api) clusterID(c *call) (string, error) {
	id, err := a.server.ClusterID(c.r.Context())
	if err != nil {
		return "", &apiError{status: http.StatusServiceUnavailable, err: err}
	}
	return id, nil
}

func (a *api) info(c *call) error {
	id, err := a.clusterID(c)
	if err != nil {
		return err
	}
	return c.reply(object{
		"KsqlServerInfo": object{"version": version.Current, "kafkaClusterId": id, "ksqlServiceId": a.serviceID, "serverStatus": "RUNNING"},
	})
}

func (a *api) metadata(c *call) error {
	id, err := a.clusterID(c)
	if err != nil {
		return err
	}
	cluster := object{"id": "", "scope": object{"path": []string{}, "clusters": object{"kafka-cluster": id, "ksql-cluster": a.serviceID}}}
	if strings.HasSuffix(c.r.URL.Path, "/id") {
		return c.reply(cluster)
	}
	return c.reply(object{"version": version.Current, "clusterId": cluster})
}

// health needs no login, so a server that has logins keeps the details to itself.
func (a *api) health(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	problem := a.server.Health(ctx)

	part := object{"isHealthy": problem == nil}
	body := object{"isHealthy": problem == nil, "details": object{"metastore": part, "kafka": part, "commandRunner": part}}
	if problem == nil {
		a.addViews(body)
		writeJSON(w, http.StatusOK, body)
		return
	}

	body["message"] = problem.Error()
	if a.server.RequiresLogin() {
		body["message"] = problem.Public()
	}
	writeJSON(w, http.StatusServiceUnavailable, body)
}

// addViews adds the materialized views to the answer of /healthcheck. They do not decide its status, because one bad
// row would take every server out of its load balancer.
func (a *api) addViews(body object) {
	views := health.ViewsOf(a.server.QueryStates())
	if views.Count == 0 {
		return
	}

	entity := object{"isHealthy": views.IsHealthy()}
	if !a.server.RequiresLogin() {
		entity["totals"] = views
	}
	body["materializedViews"] = entity
}

// clusterStatus lists only this server, since servers do not know each other.
func (a *api) clusterStatus(c *call) error {
	now := time.Now().UnixMilli()
	return c.reply(object{"clusterStatus": object{c.r.Host: object{
		"hostAlive": true, "lastStatusUpdateMs": now, "activeStandbyPerQuery": object{},
		"hostStoreLags": object{"stateStoreLags": object{}, "updateTimeMs": now},
	}}})
}

func (a *api) statuses(c *call) error {
	statuses, err := c.Statuses(c.r.Context())
	if err != nil {
		return err
	}
	outcomes := object{}
	for id := range statuses {
		outcomes[id] = "SUCCESS" // a statement that fails leaves no record
	}
	return c.reply(object{"commandStatuses": outcomes})
}

func (a *api) status(c *call) error {
	statuses, err := c.Statuses(c.r.Context())
	if err != nil {
		return err
	}
	wanted := c.r.PathValue("id")
	for id, status := range statuses {
		if id == wanted || strings.ReplaceAll(id, "`", "") == wanted {
			return c.reply(commandStatus(status.Message, status.QueryID))
		}
	}
	return &apiError{status: http.StatusNotFound, err: fmt.Errorf("there is no command %s; GET /status lists them", wanted)}
}

func (a *api) isValidProperty(c *call) error {
	name := c.r.PathValue("name")
	if _, err := (settings.Settings{}).Set(name, settings.Settings{}.String(settings.Canonical(name))); err != nil {
		return err
	}
	return c.reply(true)
}
