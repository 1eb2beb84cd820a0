package registry

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

// maxTopicName is the longest name that a broker reports rights for.
const maxTopicName = 249

// right is what a request needs: an operation in the cluster's ACLs, on the topic that a subject belongs to.
type right struct {
	operation kmsg.ACLOperation
	name      string // as klamm acl grant calls it
}

var (
	mayRead      = right{kmsg.ACLOperationDescribe, "describe"} // Read and Write imply it
	mayRegister  = right{kmsg.ACLOperationWrite, "write"}
	mayDelete    = right{kmsg.ACLOperationDelete, "delete"}
	mayConfigure = right{kmsg.ACLOperationAlterConfigs, "alter-configs"}
)

// TopicOf returns the topic name whose ACLs apply to a subject. That is "orders" for "orders-value", and ".test.orders" in the
// context ".test". Other subjects keep their names, with an underscore for each character that a topic cannot have.
func TopicOf(subject string) string {
	context, name := catalog.Split(subject)
	if topic, ok := strings.CutSuffix(name, "-value"); ok {
		name = topic
	} else {
		name = strings.TrimSuffix(name, "-key")
	}
	if context != catalog.DefaultContext {
		name = context + "." + name
	}
	name = strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '-' {
			return r
		}
		return '_'
	}, name)
	if name == "" || name == "." || name == ".." {
		name += "_"
	}
	return name[:min(len(name), maxTopicName)]
}

func (c *call) authenticate() (err error) {
	if c.registry.logins != nil && !isLocal(c.request.Context()) {
		c.caller, err = c.registry.logins.Authenticate(c.request)
	}
	return err
}

// subject returns the subject of the path, after an alias, if the caller has a right on it. It refreshes the state.
func (c *call) subject(needed right) (string, error) {
	if err := c.refresh(); err != nil {
		return "", err
	}
	subject, _ := view(c, func(cat *catalog.Catalog) (string, error) { return cat.ResolveAlias(c.scope()), nil })
	return subject, c.authorize(needed, subject)
}

// authorize checks a right on a scope. Everybody may read the settings of a context, and only operators may change them.
func (c *call) authorize(needed right, scope string) error {
	if _, name := catalog.Split(scope); name != "" {
		return c.authorizeTopic(needed, TopicOf(scope), fmt.Sprintf("subject %q", scope))
	}
	if needed == mayRead {
		return nil
	}
	return c.authorizeOperator()
}

// authorizeOperator checks that the caller may configure the registry's topic, which stands for the whole registry.
func (c *call) authorizeOperator() error {
	if c.caller == nil {
		if err := c.authenticate(); err != nil {
			return err
		}
	}
	return c.authorizeTopic(mayConfigure, c.registry.o.Topic, "the whole registry")
}

func (c *call) authorizeTopic(needed right, topic, what string) error {
	allowed, err := c.caller.Allowed(c.request.Context(), needed.operation, []string{topic})
	if err != nil || allowed[0] {
		return err
	}
	c.registry.logger.Warn("refused a request", "event", "registry_refused",
		"user", c.user(), "method", c.request.Method, "path", c.request.URL.Path, "operation", needed.name, "topic", topic)
	return catalog.Errorf(catalog.Forbidden, "For %s, this request needs the right to %s topic %s: klamm acl grant %s %s topic:%s",
		what, needed.name, topic, cmp.Or(c.caller.Name, "USER"), needed.name, topic)
}

// readable returns the items whose subjects the caller may read.
func readable[T any](c *call, items []T, subject func(T) string) ([]T, error) {
	if c.caller == nil {
		return items, nil
	}
	topics := client.Map(items, func(item T) string { return TopicOf(subject(item)) })
	allowed, err := c.caller.Filter(c.request.Context(), mayRead.operation, topics)
	if err != nil {
		return nil, err
	}
	var kept []T
	for i, item := range items {
		if allowed[i] {
			kept = append(kept, item)
		}
	}
	return kept, nil
}

// user returns the name of the caller for the log.
func (c *call) user() string {
	if c.caller == nil {
		return "ANONYMOUS"
	}
	return cmp.Or(c.caller.Name, "bearer token")
}
