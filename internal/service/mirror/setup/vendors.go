package setup

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/security/acl"
)

// eventHubsDomain ends the name of a namespace of Azure Event Hubs.
const eventHubsDomain = ".servicebus.windows.net"

// vendor is a service that keeps some rights outside Kafka's ACLs.
type vendor struct {
	// rights says what it has instead.
	rights string
	// lacksACLs says that nothing is missing if it refuses to list ACLs.
	lacksACLs bool
}

// vendorOf tells a service by its login, its brokers' names or its cluster's id. It returns zero for any other cluster.
func vendorOf(ctx context.Context, cl *client.Client) vendor {
	cluster, _ := cl.Admin.BrokerMetadata(ctx) // the other requests report a failure
	hasHost := func(suffix string) bool {
		for _, broker := range cluster.Brokers {
			if strings.HasSuffix(broker.Host, suffix) {
				return true
			}
		}
		return false
	}

	switch {
	case cl.Config != nil && cl.Config.UsesIAM():
		return vendor{rights: "IAM policies", lacksACLs: true}
	case hasHost(eventHubsDomain), strings.HasSuffix(cluster.Cluster, eventHubsDomain):
		return vendor{rights: "shared access policies and Azure's roles", lacksACLs: true}
	case strings.HasPrefix(cluster.Cluster, "lkc-"):
		return vendor{rights: "API keys and role bindings"}
	}
	return vendor{}
}

// noteForeignRights names the source's rights that cannot move. It returns what could not be read there, and matters.
func (c *clusters) noteForeignRights(ctx context.Context) []reconcile.Unread {
	const try = "create the clients' users in the destination, and give them their rights with klamm acl grant"

	v := vendorOf(ctx, c.From)
	if v.rights != "" {
		c.inform(reconcile.KindACL, "", try, "%s has %s, which are not copied", source, v.rights)
	}

	c.noteRoles()
	return slices.DeleteFunc(slices.Clone(c.from.Unread), func(u reconcile.Unread) bool {
		return v.lacksACLs && u.Kind == reconcile.KindACL && failure.From(u.Err).Code == failure.CodeAuth
	})
}

// noteRoles names Redpanda's roles.
func (c *clusters) noteRoles() {
	principals, denies := map[string]bool{}, false
	for _, e := range c.from.ACLs {
		if kind, _, _ := strings.Cut(e.Principal, ":"); kind == "RedpandaRole" {
			principals[e.Principal] = true
			denies = denies || e.PermissionType == acl.Deny
		}
	}
	if len(principals) == 0 {
		return
	}

	// Without a denial, the members only lose rights, which they will notice.
	note := c.inform
	if denies {
		note = c.problem
	}
	note(reconcile.KindACL, "", "in the source, give each member ACLs of its own, and then remove those of the role",
		"the ACLs of %s apply to nobody in %s, because the members of roles are not copied",
		humanize.List(slices.Sorted(maps.Keys(principals))), destination)
}

// translateTopics turns the settings of a source's topics into Kafka's terms.
func translateTopics(state *reconcile.State) {
	for name, t := range state.Topics {
		t.Configs = copying.Translate(t.Configs)

		// Topics share their inherited values. One that Kafka lacks is no default of the destination, so the copy sets it.
		for _, key := range copying.RetainingKeys() {
			value, _ := state.Effective(name, key)
			if translated := copying.TranslateValue(key, value); translated != value {
				t.Configs[key] = translated
			}
		}

		// Nothing deletes the records of such a topic, or nobody knows what does.
		if policy, _ := state.Effective(name, "cleanup.policy"); policy == "none" || state.Details[name].Undescribed {
			maps.Copy(t.Configs, copying.KeepAll())
		}
		state.Topics[name] = t
	}
}

// overridden returns the keys of a topic that the mirror's file sets.
func (l Link) overridden(topic string) map[string]string {
	if l.Definition == nil {
		return nil
	}
	return l.Definition.Overrides(topic)
}

// override applies the mirror's file to the wanted settings of a topic. Those belong to the mirror's own cluster, so on the way
// back the source keeps its own.
func (l Link) override(topic string, wanted reconcile.Values) {
	for key, value := range l.overridden(topic) {
		if value == "" || l.Reversed {
			delete(wanted, key)
		} else {
			wanted[key] = value
		}
	}
}

// isOptional reports whether topics may do without a key that the destination refuses. One that the file sets is never optional.
func (l Link) isOptional(key string) bool {
	return isOptional(key) && (l.Definition == nil || !l.Definition.OverridesAny(key))
}

// noteUndescribed names the topics whose settings the source does not reveal.
func (p pair) noteUndescribed(n *notes) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(p.from.Topics)) {
		if overridden := p.overridden(name); p.from.Details[name].Undescribed && overridden["retention.ms"] == "" {
			names = append(names, name)
		}
	}

	if len(names) > 0 {
		n.inform(reconcile.KindTopic, "", "set klamm.topic.config.retention.ms, and perhaps cleanup.policy, in the mirror's file",
			"%s does not reveal the settings of topics, so these will keep all records after their promotion: %s",
			source, humanize.List(names))
	}
}
