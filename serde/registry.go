package serde

import (
	"crypto/tls"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/serde/internal/handle"
)

// Registry is a client of a schema registry with Confluent's API, for the serdes of the packages avro, protobuf and
// jsonschema. It is safe for concurrent use, and does not have to be closed.
type Registry struct{ client *registryclient.Client }

// RegistryOptions say how to reach a registry. Only URLs is required.
type RegistryOptions struct {
	// URLs are the instances of the registry, such as http://localhost:8081. A request goes to the first that it can reach.
	URLs []string
	// User and Password are for basic authentication.
	User, Password string
	// Token is for bearer authentication.
	Token string
	// TLS is for https URLs. If it is nil, the system's certificate authorities are trusted.
	TLS *tls.Config
	// Timeout limits one request. Zero means 30 seconds.
	Timeout time.Duration
}

// NewRegistry returns a client. It connects when a serde first needs a schema or an id.
func NewRegistry(o RegistryOptions) (*Registry, error) {
	switch {
	case len(o.URLs) == 0:
		return nil, errors.New("RegistryOptions.URLs is empty; give the registry's URL, such as http://localhost:8081")
	case o.User != "" && o.Token != "":
		return nil, errors.New("RegistryOptions has both User and Token; set only one")
	}
	client, err := registryclient.New(registryclient.Options{
		URLs: o.URLs, User: o.User, Password: o.Password, Token: o.Token, TLS: o.TLS, Timeout: o.Timeout,
	})
	if err != nil {
		return nil, err
	}
	return &Registry{client}, nil
}

func init() {
	handle.Client = func(registry any) *registryclient.Client { return registry.(*Registry).client }
}

// Registration says how a serde finds the schema id that it writes. The zero value registers the serde's schema under
// TOPIC-key or TOPIC-value, unless the subject has it already. Set at most one of LookupOnly, UseLatest and ID.
//
// A serde asks the registry once for each topic, and keeps the id. Decoding does not depend on these settings.
type Registration struct {
	// Strategy derives the subject.
	Strategy Strategy
	// LookupOnly fails if the subject lacks the schema, like Confluent's auto.register.schemas=false.
	LookupOnly bool
	// UseLatest writes with the subject's latest version, like use.latest.version=true.
	UseLatest bool
	// ID, if it is not zero, writes with the schema that has this id, like use.schema.id.
	ID int
	// Normalize makes the registry ignore differences in a schema that have no meaning, like normalize.schemas=true.
	Normalize bool
}

// Strategy derives the subject of a key or value.
type Strategy int

// The subject naming strategies. The record name is the full name of an Avro record or a Protobuf message, or the title of
// a JSON Schema.
const (
	TopicName       Strategy = iota // orders-value
	RecordName                      // shop.Order
	TopicRecordName                 // orders-shop.Order
)

// Reference is a schema that an Avro schema or a JSON Schema refers to. A serde registers it, or looks it up, before the
// schema that needs it.
type Reference struct {
	// Name is the full name of the type in Avro, and the target of $ref in JSON Schema.
	Name string
	// Subject is where the registry keeps the schema. The default is Name.
	Subject string
	// Schema is the text of the schema.
	Schema string
	// References are the schemas that this one refers to.
	References []Reference
}
