package role

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/security/auth"
)

// The roles of people and applications.
const (
	Producer  = "producer"
	Consumer  = "consumer"
	Worker    = "worker"
	Observer  = "observer"
	Developer = "developer"
)

// The roles of services. The console and the REST proxy act only as their users, and have none.
const (
	Registry  = "registry"
	Connect   = "connect"
	SQL       = "sql"
	Scheduler = "scheduler"
	Mirror    = "mirror"
)

// All returns the roles for people and applications, followed by the roles for services.
func All() []Role {
	return []Role{producer(), consumer(), worker(), observer(), developer(), registry(), connect(), sql(), scheduler(), mirror()}
}

// allow returns a grant without a reason.
func allow(resources []Resource, operations ...auth.Operation) Grant {
	return Grant{Operations: operations, Resources: resources}
}

// to returns the grant with its reason.
func (g Grant) to(purpose string) Grant {
	g.Why = purpose
	return g
}

// each returns a target for one type of resource.
func each(kind auth.ResourceType, operations ...auth.Operation) Target {
	return Target{kind.String(), func(name string) []Grant { return []Grant{allow([]Resource{{kind, name}}, operations...)} }}
}

func producer() Role {
	toQueue := func(name string) []Grant {
		names := []string{name}
		if !strings.HasSuffix(name, "*") { // a prefix includes the delay topics
			names = append(names, name+".later")
		}
		return []Grant{allow(topics(names...), auth.Write, auth.DescribeConfigs)}
	}

	return Role{
		Name:    Producer,
		Doc:     "writes to topics, and sends jobs to queues",
		Example: "topic:orders, queue:emails or txn:shop-*",
		Targets: []Target{
			each(auth.Topic, auth.Write, auth.DescribeConfigs),
			{"queue", toQueue},
			each(auth.TransactionalID, auth.Write),
		},
	}
}

func consumer() Role {
	return Role{
		Name:    Consumer,
		Doc:     "reads topics, alone or in groups",
		Example: "topic:orders group:billing",
		Targets: []Target{each(auth.Topic, auth.Read, auth.DescribeConfigs), each(auth.Group, auth.Read)},
	}
}

func worker() Role {
	// A queue is a topic and a group with the same name. Without the right to write its dead jobs, a worker would depend on
	// the rights of the queue's creator, and stop when that user is deleted.
	ofQueue := func(name string) []Grant {
		return []Grant{
			allow(slices.Concat(topics(name), groups(name)), auth.Read, auth.DescribeConfigs),
			allow(topics("dlq."+name), auth.Write),
		}
	}

	return Role{
		Name:    Worker,
		Doc:     "runs the jobs of queues",
		Example: "queue:emails",
		Targets: []Target{{"queue", ofQueue}, {auth.Topic.String(), ofQueue}, each(auth.Group, auth.Read, auth.DescribeConfigs)},
	}
}

func observer() Role {
	const doc = "sees all settings, lag, health and jobs, reads no records and changes nothing"
	return Role{Name: Observer, Doc: doc, Grants: []Grant{
		allow(slices.Concat(topics("*"), groups("*"), cluster), auth.Describe, auth.DescribeConfigs),
		allow(transactions("*"), auth.Describe),
		allow(topics(copying.ReportsTopic, copying.LossesTopic, mirrorsTopic), auth.Read).to("see the state of jobs and mirrors"),
	}}
}

func developer() Role {
	return Role{Name: Developer, Doc: "uses all topics and services, but changes no users, ACLs or nodes", Grants: []Grant{
		allow(slices.Concat(topics("*"), groups("*"), transactions("*")), auth.All),
		allow(cluster, auth.Describe, auth.DescribeConfigs).to("see health"),
		allow(cluster, auth.Create).to("take restore points, and restore topics"),
	}}
}

// reporting lets a service publish its health and its jobs.
func reporting() Grant {
	return allow(topics(copying.ReportsTopic), auth.Create, auth.Write).to("report its health")
}

func registry() Role {
	return Role{Name: Registry, Doc: "runs the schema registry", Service: true, Grants: []Grant{
		allow(topics(schemasTopic), auth.Create, auth.Read, auth.Write, auth.DescribeConfigs).to("store schemas"),
		allow(transactions(schemasTopic), auth.Write),
		reporting(),
	}}
}

func connect() Role {
	return Role{Name: Connect, Doc: "runs Connect", Service: true, Grants: []Grant{
		allow(topics("*"), auth.Create, auth.Read, auth.Write, auth.AlterConfigs).to("run connectors for any topic"),
		allow(topics("connect-configs-klamm-java*", "connect-status-klamm-java*"), auth.Delete).to("run Java's workers"),
		allow(topics("connect-configs"), auth.Delete).to("erase the secrets of deleted connectors"),
		allow(groups("*"), auth.Read, auth.Delete).to("run sinks in any group, and reset their offsets"),
		allow(transactions("connect-cluster-*"), auth.Write).to("store connectors, and write exactly once"),
	}}
}

func sql() Role {
	const why = "run queries and views, including teams' own"
	return Role{Name: SQL, Doc: "runs a SQL server", Service: true, Grants: []Grant{
		allow(topics("*"), auth.Create, auth.Read, auth.Write, auth.Delete, auth.AlterConfigs).to(why),
		allow(groups("*"), auth.Read, auth.Delete, auth.AlterConfigs),
		allow(transactions("*"), auth.Write),
		allow(cluster, auth.Describe, auth.DescribeConfigs).to("check the rights of their creators"),
	}}
}

func scheduler() Role {
	const prefix = "klamm-scheduler-*"
	return Role{Name: Scheduler, Doc: "runs the scheduler", Service: true, Grants: []Grant{
		allow(topics("*"), auth.Read, auth.Write, auth.Delete, auth.DescribeConfigs).to("move records from any delay topic"),
		allow(groups(prefix), auth.Read),
		allow(transactions(prefix), auth.Write),
		reporting(),
	}}
}

func mirror() Role {
	return Role{Name: Mirror, Doc: "runs the mirror service", Service: true, Grants: []Grant{
		allow(slices.Concat(topics("*"), groups("*")), auth.All).to("copy any topic and group"),
		allow(transactions(mirrorsTopic), auth.Write).to("store mirrors"),
		allow(cluster, auth.Alter, auth.AlterConfigs).to("copy ACLs and quotas, and keep a standby"),
	}}
}
