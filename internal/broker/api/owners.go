package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// Two settings make Klamm write to a topic for others: a delay topic's target, and a share group's dead letter topic.
// Whoever sets one must be allowed to write there, and is recorded as its owner. A client can use the setting for as
// long as the client or the owner has that right.

const keyLetterTopic = "errors.deadletterqueue.topic.name"

// The operations of IncrementalAlterConfigs.
const (
	configSet    = 0
	configDelete = 1
)

// isOperator reports whether the caller can grant any right, and so may name any owner.
func (p permissions) isOperator(c *rpc.Call) bool {
	return p.sees(c, auth.Alter, auth.Cluster, auth.ClusterName)
}

// ownerMayWrite reports whether an owner may write to a topic, from the caller's address.
func (p permissions) ownerMayWrite(c *rpc.Call, owner, topic string) bool {
	who := auth.ParseSubject(strings.TrimSpace(owner))
	return p.authorizer.Allowed(who, c.Conn.Remote, auth.Write, auth.Topic, topic)
}

// ownerFor returns the caller's principal, or the group through which the caller may write to a topic. Brokers do not
// know a user's groups once the user has gone.
func (p permissions) ownerFor(c *rpc.Call, topic string) string {
	caller := c.Conn.Subject()
	if p.ownerMayWrite(c, caller.String(), topic) {
		return caller.String()
	}

	for _, name := range caller.Groups {
		if group := auth.GroupPrincipal(name).String(); p.ownerMayWrite(c, group, topic) {
			return group
		}
	}
	return caller.String()
}

// ownDelayTopic makes the caller the owner of a new delay topic. An operator's copy keeps the owner of its original.
func (p permissions) ownDelayTopic(c *rpc.Call, t *wire.CreateTopicsRequestCreatableTopic) {
	type entry = wire.CreateTopicsRequestCreatableTopicConfig

	valueOf := func(key string) (value string) {
		for _, k := range t.Configs {
			if k.Name == key {
				value = cmp.Or(trimmed(k.Value), value)
			}
		}
		return value
	}

	target := valueOf(delay.KeyTarget)
	if target == "" || valueOf(delay.KeyOwner) != "" && p.isOperator(c) {
		return
	}

	t.Configs = slices.DeleteFunc(slices.Clone(t.Configs), func(k entry) bool { return k.Name == delay.KeyOwner })
	if p.authorizer.Enabled() {
		t.Configs = append(t.Configs, entry{Name: delay.KeyOwner, Value: new(p.ownerFor(c, target))})
	}
}

// nextOwner checks a change of a resource's configs to next. It returns the key of the resource's owner, if it can have
// one, and the value that this key must get.
func (p permissions) nextOwner(c *rpc.Call, image *metadata.Image, resource metadata.ConfigResource,
	next map[string]string) (key, owner string, err error) {
	var topicKey string
	switch resource.Type {
	case metadata.TopicResource:
		key, topicKey = delay.KeyOwner, delay.KeyTarget
	case metadata.GroupResource:
		key, topicKey = delivery.KeyLetterOwner, keyLetterTopic
	default:
		return "", "", nil
	}

	old := image.Config(resource.Type, resource.Name)
	caller := c.Conn.Subject()
	topic := strings.TrimSpace(next[topicKey])
	isNewTopic := topic != strings.TrimSpace(old[topicKey])
	isNewOwner := next[key] != "" && next[key] != old[key]

	switch {
	case topic == "":
		return key, "", nil
	case !isNewTopic && !isNewOwner: // leaving the owner out must not lift the check
		return key, old[key], nil
	case p.isOperator(c) && isNewOwner:
		return key, next[key], nil
	case p.isOperator(c): // the group must not stop when that operator leaves
		return key, "", nil
	case !p.allowed(c, auth.Write, auth.Topic, topic):
		return "", "", code.Errorf(code.TopicAuthorizationFailed,
			"not allowed to write to topic %s, and so not to name it in %s", topic, topicKey)
	case !isNewTopic && !caller.Is(auth.ParseSubject(next[key]).Principal):
		return "", "", code.Errorf(code.ClusterAuthorizationFailed,
			"not allowed to alter the cluster, and so not to set %s to anyone but %s or one of its groups", key, caller)
	case !p.authorizer.Enabled():
		return key, "", nil
	case !isNewTopic && next[key] != caller.String():
		return key, next[key], nil
	}

	return key, p.ownerFor(c, topic), nil
}

// ownReplacement applies nextOwner to a resource of AlterConfigs.
func (api *configAPIs) ownReplacement(c *rpc.Call, r *wire.AlterConfigsRequestAlterConfigsResource) error {
	type entry = wire.AlterConfigsRequestAlterableConfig

	next := map[string]string{}
	for _, k := range r.Configs {
		next[k.Name] = trimmed(k.Value)
	}

	resource := metadata.ConfigResource{Type: r.ResourceType, Name: r.ResourceName}
	key, owner, err := api.nextOwner(c, api.feed.Image(), resource, next)
	if key == "" || owner == next[key] {
		return err
	}

	r.Configs = slices.DeleteFunc(slices.Clone(r.Configs), func(k entry) bool { return k.Name == key })
	if owner != "" {
		r.Configs = append(r.Configs, entry{Name: key, Value: &owner})
	}
	return nil
}

// ownChange applies nextOwner to a resource of IncrementalAlterConfigs.
func (api *configAPIs) ownChange(c *rpc.Call, r *wire.IncrementalAlterConfigsRequestAlterConfigsResource) error {
	type entry = wire.IncrementalAlterConfigsRequestAlterableConfig

	image := api.feed.Image()
	next := map[string]string{}
	maps.Copy(next, image.Config(r.ResourceType, r.ResourceName))
	for _, k := range r.Configs {
		next[k.Name] = trimmed(k.Value)
		if k.ConfigOperation == configDelete {
			delete(next, k.Name)
		}
	}

	resource := metadata.ConfigResource{Type: r.ResourceType, Name: r.ResourceName}
	key, owner, err := api.nextOwner(c, image, resource, next)
	if key == "" || owner == next[key] {
		return err
	}

	change := entry{Name: key, ConfigOperation: configSet, Value: &owner}
	if owner == "" {
		change = entry{Name: key, ConfigOperation: configDelete}
	}

	r.Configs = slices.DeleteFunc(slices.Clone(r.Configs), func(k entry) bool { return k.Name == key })
	r.Configs = append(r.Configs, change)
	return nil
}

// mayDelay returns an error if the caller may not send records to the target of a delay topic.
func (api *produceAPI) mayDelay(c *rpc.Call, t delayTopic) error {
	// A node's dead letters are a client's records, so its own rights do not count.
	if !exempt(api.nodes, c.Conn) && api.sees(c, auth.Write, auth.Topic, t.Target) || !api.authorizer.Enabled() {
		return nil
	}

	if t.owner == "" {
		if !t.warned.Swap(true) {
			api.audit.Warn("a delay topic without an owner lets a user write to its target; set "+delay.KeyOwner,
				"event", "delay_topic_unowned", "topic", t.Name, "target", t.Target, "principal", c.Conn.Principal.String())
		}
		return nil
	}
	if api.ownerMayWrite(c, t.owner, t.Target) {
		return nil
	}

	api.refused(c.Conn, c.Header.Key, auth.Write, auth.Topic, t.Target)
	return code.Errorf(code.TopicAuthorizationFailed,
		"topic %s delivers to %s, and neither you nor its owner %s may write there; grant that right, or change %s",
		t.Name, t.Target, t.owner, delay.KeyOwner)
}

// mayCauseLetters returns an error if the caller may not send records to the dead letter topic of a share group. Any
// record that it acquires can end there.
func (p permissions) mayCauseLetters(c *rpc.Call, image *metadata.Image, group string) error {
	configs := image.Config(metadata.GroupResource, group)
	owner := configs[delivery.KeyLetterOwner]
	topic := strings.TrimSpace(configs[keyLetterTopic])
	if owner == "" || topic == "" || p.ownerMayWrite(c, owner, topic) || p.allowed(c, auth.Write, auth.Topic, topic) {
		return nil
	}

	return code.Errorf(code.GroupAuthorizationFailed,
		"group %s sends dead letters to %s, and neither you nor %s, who chose that topic, may write there; "+
			"grant that right, or change %s", group, topic, owner, keyLetterTopic)
}

func trimmed(value *string) string {
	if value == nil {
		return ""
	}

	return strings.TrimSpace(*value)
}
