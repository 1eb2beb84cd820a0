package console

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/registry"
)

// actionTimeout is how long a button stays hidden if the cluster does not say whether the user may press it.
const actionTimeout = 5 * time.Second

// target is what an action works on.
type target struct {
	name   string   // empty if the user has yet to choose it
	topics []string // of a group or an application
}

// condition reports whether the user may take an action. It only decides what the page offers, and holds if the
// answer is not to be had. The brokers and the services enforce the rights.
type condition func(*request, target) (bool, error)

// actions returns the condition of each route that changes something, by its path.
func actions() map[string]condition {
	topic := func(op auth.Operation) condition { return has(op, auth.Topic) }
	group := func(op auth.Operation) condition { return has(op, auth.Group) }
	cluster := func(op auth.Operation) condition { return on(auth.ClusterName, has(op, auth.Cluster)) }
	createTopics := anyOf(cluster(auth.Create), on("", topic(auth.Create)))
	takeLetters := prefixed(team.Prefix(team.Letters), allOf(topic(auth.Read), topic(auth.Delete)))

	return map[string]condition{
		"/topics/create":    createTopics,
		"/topic/config":     topic(auth.AlterConfigs),
		"/topic/delete":     anyOf(topic(auth.Delete), cluster(auth.Delete)),
		"/topic/partitions": topic(auth.Alter),
		"/topic/replicas":   cluster(auth.Alter),
		"/topic/trim":       topic(auth.Delete),
		"/topic/erase":      allOf(topic(auth.Delete), topic(auth.Read)),
		"/topic/restore":    allOf(topic(auth.Delete), createTopics),
		"/records/produce":  topic(auth.Write),
		"/record/replay":    topic(auth.Write),

		"/group/seek":        allOf(group(auth.Read), onTopics(anyOf, topic(auth.Read))),
		"/group/redrive":     allOf(group(auth.DescribeConfigs), mayRedrive),
		"/group/delete":      group(auth.Delete),
		"/application/reset": allOf(group(auth.Delete), onTopics(allOf, topic(auth.Delete))),
		"/queue/create":      allOf(createTopics, group(auth.AlterConfigs)),
		"/queue/retry":       allOf(topic(auth.Write), group(auth.DescribeConfigs), takeLetters),
		"/queue/discard":     allOf(group(auth.DescribeConfigs), takeLetters, maySettle),
		"/queue/pause":       allOf(topic(auth.DescribeConfigs), group(auth.AlterConfigs)),
		"/queue/resume":      allOf(topic(auth.DescribeConfigs), group(auth.AlterConfigs)),
		"/transaction/abort": has(auth.Write, auth.TransactionalID),

		"/queue/schedule/add":    maySchedule,
		"/queue/schedule/remove": maySchedule,

		"/subject/register":    onSubject(topic(auth.Write)),
		"/subject/delete":      onSubject(topic(auth.Delete)),
		"/subject/level":       maySetLevel,
		"/connector/save":      mayChangeConnectors,
		"/connector/control":   mayChangeConnectors,
		"/tables/create":       mayChangeConnectors,
		"/table/delete":        mayChangeConnectors,
		"/sql/queries/control": topic(auth.Write),
		"/sql/views/drop":      onTopics(allOf, allOf(topic(auth.Write), topic(auth.Delete))),
		"/stop/accept":         on(loss.TopicName, topic(auth.Write)),

		"/node/drain":       allOf(cluster(auth.Alter), cluster(auth.AlterConfigs)),
		"/node/undrain":     cluster(auth.AlterConfigs),
		"/moves/cancel":     cluster(auth.Alter),
		"/moves/unthrottle": cluster(auth.AlterConfigs),
		"/balancer/pause":   cluster(auth.AlterConfigs),
		"/balancer/resume":  cluster(auth.AlterConfigs),

		"/users/create":   cluster(auth.Alter),
		"/users/password": cluster(auth.Alter),
		"/users/delete":   cluster(auth.Alter),
		"/acls/grant":     cluster(auth.Alter),
		"/acls/revoke":    cluster(auth.Alter),
		"/quotas/set":     cluster(auth.AlterConfigs),
		"/quotas/clear":   cluster(auth.AlterConfigs),
	}
}

func actionRoutes() []route { return []route{{"GET /allowed", reads, isAllowed}} }

func isAllowed(q *request) (any, error) {
	holds, known := actions()[q.query.Get("action")]
	if !known {
		return nil, failure.NotFound("action", q.query.Get("action"), "reload the page, which may be older than the server")
	}
	if q.checkWritable() != nil {
		return false, nil
	}

	ctx, cancel := context.WithTimeout(q.ctx, actionTimeout)
	defer cancel()

	limited := *q
	limited.ctx = ctx
	return holds(&limited, target{name: q.query.Get("name"), topics: config.SplitList(q.query.Get("topics"))})
}

// has needs a right on the target, or on any resource of the type if the target has no name.
func has(op auth.Operation, resource auth.ResourceType) condition {
	return func(q *request, t target) (bool, error) {
		lacks, err := acls.Lacks(q.ctx, q.client, auth.Right{Operation: op, Resource: resource, Name: t.name})
		return !lacks, err
	}
}

func allOf(conditions ...condition) condition {
	return func(q *request, t target) (bool, error) {
		for _, holds := range conditions {
			if ok, err := holds(q, t); !ok || err != nil {
				return false, err
			}
		}
		return true, nil
	}
}

func anyOf(conditions ...condition) condition {
	return func(q *request, t target) (bool, error) {
		for _, holds := range conditions {
			if ok, err := holds(q, t); ok || err != nil {
				return ok, err
			}
		}
		return len(conditions) == 0, nil
	}
}

// on applies a condition to another name than the target's.
func on(name string, holds condition) condition {
	return func(q *request, _ target) (bool, error) { return holds(q, target{name: name}) }
}

func prefixed(prefix string, holds condition) condition {
	return func(q *request, t target) (bool, error) { return holds(q, target{name: prefix + t.name}) }
}

// onTopics applies a condition to each of the target's topics, and joins the answers.
func onTopics(join func(...condition) condition, holds condition) condition {
	return func(q *request, t target) (bool, error) {
		return join(client.Map(t.topics, func(topic string) condition { return on(topic, holds) })...)(q, t)
	}
}

// maySettle is about the transaction that takes dead jobs off a queue.
func maySettle(q *request, t target) (bool, error) {
	return on(queue.SettlerID(t.name), allOf(has(auth.Write, auth.TransactionalID), has(auth.Read, auth.Group)))(q, t)
}

// maySchedule is about the topic that has a queue's schedules.
func maySchedule(q *request, t target) (bool, error) {
	return on(queues.DelayTopic(t.name), allOf(has(auth.Write, auth.Topic), has(auth.Read, auth.Topic)))(q, t)
}

func mayRedrive(q *request, t target) (bool, error) {
	query := settings.Query{Kind: kmsg.ConfigResourceTypeGroupConfig, Names: []string{t.name}}
	letters := settings.Describe(q.ctx, q.client, query)[t.name].Value(shares.LetterTopicKey)

	return allOf(
		on(cmp.Or(letters, queue.DefaultLetterTopic), has(auth.Read, auth.Topic)),
		on("", has(auth.Write, auth.Topic)),
		prefixed(shares.RedrivePrefix, has(auth.Read, auth.Group)),
	)(q, t)
}

// onSubject applies a condition to the topic of a subject, if the registry goes by the cluster's ACLs.
func onSubject(holds condition) condition {
	return func(q *request, t target) (bool, error) {
		if topic, err := q.registryTopic(); topic == "" {
			return true, err
		}

		if t.name != "" {
			t.name = registry.TopicOf(t.name)
		}
		return holds(q, t)
	}
}

// maySetLevel takes a target without a name for the registry's default.
func maySetLevel(q *request, t target) (bool, error) {
	if t.name != "" {
		return onSubject(has(auth.AlterConfigs, auth.Topic))(q, t)
	}

	return q.isOperator(q.registryTopic())
}

func mayChangeConnectors(q *request, _ target) (bool, error) {
	url, web, err := q.connectWorker()
	if err != nil {
		return false, err
	}

	return q.isOperator(q.operatorTopic(web, url))
}

// isOperator takes the results of operatorTopic.
func (q *request) isOperator(topic string, err error) (bool, error) {
	if topic == "" {
		return true, err
	}

	return has(auth.AlterConfigs, auth.Topic)(q, target{name: topic})
}

// registryTopic is operatorTopic for the first registry that answers.
func (q *request) registryTopic() (topic string, err error) {
	o, err := q.client.Config.Registry(q.console.o.Registry, true)
	if err != nil {
		return "", err
	}

	for _, url := range o.URLs {
		if topic, err = q.operatorTopic(&http.Client{Transport: o.Transport}, url); err == nil {
			break
		}
	}
	return topic, err
}

// operatorTopic returns a service's access.OperatorHeader. It is empty if the service has rules of its own, or none.
func (q *request) operatorTopic(web *http.Client, url string) (string, error) {
	if !q.console.requiresLogin() {
		return "", nil
	}

	r, err := http.NewRequestWithContext(q.ctx, http.MethodGet, strings.TrimRight(url, "/")+"/", nil)
	if err != nil {
		return "", err
	}
	r.Close = true

	response, err := web.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	return response.Header.Get(access.OperatorHeader), nil
}
