// Package changes says what Kafka's requests change, and reads from their responses how each change has ended. Package api
// writes the result to the audit log.
package changes

import (
	"reflect"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Cluster is the cluster as it was before a request.
type Cluster struct {
	// Image names the topics and tokens that a request identifies in another way.
	Image *metadata.Image
	// Keys says which values are secret.
	Keys *config.Set
	// TokenSecret is delegation.token.secret.key.
	TokenSecret string
}

// Change is what a request does to one object.
type Change struct {
	audit.Entry
	// result is the name of its result in the response, as appendNames gives it.
	result string
	// isWhole says that the whole response is about it instead.
	isWhole bool
}

func change(resource, name, detail string) Change {
	return Change{Entry: audit.Entry{Resource: resource, Name: name, Detail: detail}, result: name}
}

// in returns the change with its result under another name than its own.
func (c Change) in(result string) Change {
	c.result = result
	return c
}

// whole returns the change as one that all results of the response are about.
func (c Change) whole() Change {
	c.isWhole = true
	return c
}

// Covers reports whether the requests of an API can have changes for Report.
func Covers(key int16) bool {
	return Cluster{Image: metadata.New("")}.describe(wire.NewRequest(key), func(Change) {})
}

func isDryRun(request wire.Message) bool {
	field := reflect.ValueOf(request).Elem().FieldByName("ValidateOnly")
	return field.IsValid() && field.Bool()
}

// describe emits one change at a time, because a few bytes of a request suffice for each.
func (c Cluster) describe(request wire.Message, emit func(Change)) (covered bool) {
	return c.ofTopics(request, emit) || c.ofConfigs(request, emit) || c.ofGroups(request, emit) ||
		c.ofSecurity(request, emit) || ofNodes(request, emit)
}

// topicName returns the name of a topic that a request gives by name or by id.
func (c Cluster) topicName(name string, id wire.UUID) string {
	if name != "" {
		return name
	}
	if t := c.Image.TopicByID(id); t != nil {
		return t.Name
	}
	if t := c.Image.DeletedTopic(id); t != nil {
		return t.Name
	}
	return id.String()
}

func orElse(text *string, fallback string) string {
	if text == nil {
		return fallback
	}
	return *text
}
