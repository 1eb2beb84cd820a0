package role

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/protocol/confidential"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/auth"
)

// The topics in which services keep their state, with default settings.
const (
	schemasTopic   = "_schemas"
	configTopics   = confidential.TopicPrefix + "*"
	offsetsTopic   = "connect-offsets"
	statusTopics   = "connect-status*"
	frontiersTopic = "_klamm-frontiers"
	sqlPrefix      = "_klamm-sql-*"
	mirrorsTopic   = "_klamm_mirrors"
)

// stateTopic is a topic of a service. A role whose pattern includes it gets denials for it.
type stateTopic struct {
	name string
	// reserved has the roles that may perform each operation that is reserved.
	reserved map[auth.Operation][]string
}

// stateTopics returns the topics that only their services may change.
func stateTopics() []stateTopic {
	// The mirror service writes the copies of all other services' topics.
	ownedBy := func(name string, owners ...string) stateTopic {
		t := stateTopic{name: name, reserved: map[auth.Operation][]string{}}
		for _, operation := range []auth.Operation{auth.Write, auth.Delete, auth.Alter, auth.AlterConfigs} {
			t.reserved[operation] = slices.Concat(owners, []string{Mirror})
		}
		return t
	}

	// It has the connectors' passwords. A standby cannot fail over without reading it, and a denial would keep nothing from the
	// mirror service, which changes ACLs.
	configs := ownedBy(configTopics, Connect)
	configs.reserved[auth.Read] = []string{Connect, Mirror}

	// Connect's REST API takes this right for the one to change connectors.
	configs.reserved[auth.AlterConfigs] = []string{Connect, Mirror, Developer}

	// The brokers or many jobs write these, but they are the only record of offsets, transactions or losses.
	shared := func(name string) stateTopic {
		return stateTopic{name: name, reserved: map[auth.Operation][]string{auth.Delete: {Mirror}}}
	}

	return []stateTopic{
		shared("__consumer_offsets"),
		shared("__transaction_state"),
		shared("__share_group_state"),
		shared(copying.LossesTopic),
		shared(queue.DefaultLetterTopic),
		configs,
		ownedBy(offsetsTopic, Connect),
		ownedBy(statusTopics, Connect),
		ownedBy(frontiersTopic, Connect),
		ownedBy(schemasTopic, Registry),
		ownedBy(sqlPrefix, SQL),
		ownedBy(mirrorsTopic),
		ownedBy(copying.ReportsTopic, Registry, Connect, SQL, Scheduler),
	}
}

// deniedTo returns those operations of a grant that a role may not perform on the topic, sorted.
func (t stateTopic) deniedTo(role string, g Grant) (operations []auth.Operation) {
	for operation, roles := range t.reserved {
		if g.allows(operation) && !slices.Contains(roles, role) {
			operations = append(operations, operation)
		}
	}

	slices.Sort(operations)
	return operations
}

// denials returns what keeps the patterns of some grants away from the state of services.
func (r Role) denials(grants []Grant) (denials []Grant) {
	for _, t := range stateTopics() {
		denial := Grant{Resources: topics(t.name)}
		for _, g := range grants {
			if slices.ContainsFunc(g.Resources, func(pattern Resource) bool { return pattern.covers(denial.Resources[0]) }) {
				denial.Operations = append(denial.Operations, t.deniedTo(r.Name, g)...)
			}
		}

		slices.Sort(denial.Operations)
		denial.Operations = slices.Compact(denial.Operations)
		if len(denial.Operations) > 0 {
			denials = append(denials, denial)
		}
	}
	return denials
}

// checkNoState refuses grants that name the state of a service itself. A denial would leave nothing of them.
func (r Role) checkNoState(grants []Grant) error {
	for _, t := range stateTopics() {
		state := Resource{auth.Topic, t.name}
		for _, g := range grants {
			i := slices.IndexFunc(g.Resources, state.covers)
			if denied := t.deniedTo(r.Name, g); i >= 0 && len(denied) > 0 {
				return fmt.Errorf("%s has the state of a service, which the role %s may not %s; if you mean that, "+
					"grant the operation without a role", g.Resources[i], r.Name, denied[0])
			}
		}
	}
	return nil
}
