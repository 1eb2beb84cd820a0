package api

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/security/team"
)

const (
	// usageTimeout is how long a description of teams waits for the controller. After that it goes without their usage.
	usageTimeout = 2 * time.Second
	// mostBreaches is how many breaches of a team are described.
	mostBreaches = 20
)

// teamAPI describes teams, in a tagged field of DescribeClientQuotas.
type teamAPI struct {
	permissions
	failures
	endpoints
	settings
	controller *controllerClient
	listeners  []team.Listener // see Deps.TeamListeners
}

// describe returns the status of the team with a name, or of all if it is empty. Members may see their teams.
func (api *teamAPI) describe(ctx context.Context, c *rpc.Call, name string) wire.Message {
	image := api.feed.Image()
	status := team.Status{Teams: []team.Description{}}
	isOther := func(t team.Team) bool { return name != "" && t.Name != name }

	teams := slices.DeleteFunc(team.Of(image, c.Conn.Subject()), isOther)
	switch {
	case api.sees(c, auth.DescribeConfigs, auth.Cluster, auth.ClusterName):
		teams = slices.DeleteFunc(team.All(image), isOther)
		status.Cluster = api.describeCluster(image, c.Conn)
	case len(teams) == 0:
		api.refused(c.Conn, c.Header.Key, auth.DescribeConfigs, auth.Cluster, auth.ClusterName)
		return &wire.DescribeClientQuotasResponse{ErrorCode: int16(code.ClusterAuthorizationFailed)}
	}

	usage := api.askUsage(ctx, teams)
	for _, t := range teams {
		status.Teams = append(status.Teams, api.describeTeam(image, t, usage[t.Name]))
	}

	a := &wire.DescribeClientQuotasResponse{Entries: []wire.DescribeClientQuotasResponseEntryData{}}
	data, err := json.Marshal(status)
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	a.Tags = wire.OneTag(tagged.Teams, data)
	return a
}

// askUsage returns what the controller knows about teams, by name, or nothing if it does not answer.
func (api *teamAPI) askUsage(ctx context.Context, teams []team.Team) map[string]team.Usage {
	if len(teams) == 0 {
		return nil
	}
	q := wire.NewReportTeamsRequest()
	for _, t := range teams {
		q.Teams = append(q.Teams, wire.ReportTeamsRequestTeam{Name: t.Name})
	}

	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	response, err := api.controller.ask(ctx, nil, q)
	if err != nil {
		return nil // the client shows the usage as unknown
	}

	usage := map[string]team.Usage{}
	for _, t := range response.(*wire.ReportTeamsResponse).Teams {
		u := team.Usage{Produce: new(int64(t.Grants[team.Produce].Used)), Consume: new(int64(t.Grants[team.Consume].Used))}
		if t.Complete {
			u.Storage = &t.Stored
		}
		usage[t.Name] = u
	}
	return usage
}

// describeTeam adds what the metadata says about a team's topics to the controller's figures.
func (api *teamAPI) describeTeam(image *metadata.Image, t team.Team, usage team.Usage) team.Description {
	d := team.Description{Name: t.Name, Prefix: team.Prefix(t.Name), Limits: t.Limits, Usage: usage, Breaches: []string{}}
	d.Groups = t.Groups(image)

	note := func(breach error) {
		if breach == nil {
			return
		}
		d.BreachCount++
		if len(d.Breaches) < mostBreaches {
			d.Breaches = append(d.Breaches, *code.Message(breach))
		}
	}

	layers := api.layers(image)
	for topic := range t.Topics(image) {
		d.Usage.Topics++
		d.Usage.Partitions += int64(len(topic.Partitions))

		layers.Resource = image.Config(metadata.TopicResource, topic.Name)
		for _, key := range team.RetentionKeys(layers.Resource) {
			note(t.CheckRetention(topic.Name, key, api.keys.String(config.Topic, key, layers)))
		}

		fewest := t.Replicas
		for _, p := range topic.Partitions {
			fewest = min(fewest, team.Copies(p))
		}
		note(t.CheckReplicas(topic.Name, fewest))
	}
	return d
}

// describeCluster says whether the cluster can have teams. The listener of conn comes first if teams can use it, because the
// operator is known to reach it.
func (api *teamAPI) describeCluster(image *metadata.Image, conn *rpc.Conn) *team.Cluster {
	cluster := &team.Cluster{
		Level:      image.Feature(releases.TeamsFeature),
		Brokers:    len(image.Brokers()),
		Authorizer: api.authorizer.Enabled(),
		Open:       api.keys.Bool(config.Broker, acl.KeyOpen, config.Layers{Static: api.static}),
	}
	for key, value := range api.static {
		cluster.Groups = cluster.Groups || value != "" && strings.HasSuffix(key, sasl.KeyGroups)
	}
	for _, p := range api.nodes.Super {
		cluster.SuperUsers = append(cluster.SuperUsers, p.String())
	}

	for _, l := range api.listeners {
		for _, b := range image.Brokers() {
			e, ok := b.Endpoint(l.Name)
			host, port := e.Host, int32(e.Port)
			if l.Name == conn.Listener {
				host, port, ok = api.advertised(b, conn)
			}
			if ok {
				l.Brokers = append(l.Brokers, net.JoinHostPort(host, strconv.Itoa(int(port))))
			}
		}

		at := len(cluster.Listeners)
		if l.Name == conn.Listener {
			at = 0
		}
		cluster.Listeners = slices.Insert(cluster.Listeners, at, l)
	}
	return cluster
}
