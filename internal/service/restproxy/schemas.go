package restproxy

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/avro"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/process/budget"
)

// schemas is the schema registry as one user sees it. It is safe for concurrent use.
type schemas struct {
	registry *subjects.Registry
	parsed   *registryclient.Resolver[schema.Schema]
	client   *client.Client
}

// schemaChoice is how a request names a schema. The zero value is the latest version of the topic's subject.
type schemaChoice struct {
	plain   bool // the JSON is a request's whole body, and not part of Confluent's API
	subject string
	version int
	id      int
	// text is a schema to register.
	text string
}

// encoder converts JSON to Confluent's wire format.
type encoder struct {
	plain  bool // see schemaChoice
	id     int
	schema schema.Schema
}

func (s *Service) hasRegistry() bool { return s.o.Registry[registryclient.KeyURL] != "" }

func errNoRegistry() error {
	return refuse(http.StatusNotImplemented, "this format needs a schema registry; set %s in the proxy's configuration",
		registryclient.KeyURL)
}

// openRegistry returns the schema registry, with the login of a user's configuration.
func (s *Service) openRegistry(config *client.Config) (*subjects.Registry, error) {
	if !s.hasRegistry() {
		return nil, errNoRegistry()
	}

	o, err := config.Registry(s.o.Registry, true)
	if err != nil {
		return nil, err
	}
	return subjects.New(o, "of this proxy")
}

// schemasOf returns the schemas of a session, which keeps those that it has parsed.
func (s *Service) schemasOf(session *session) (*schemas, error) {
	if known := session.schemas.Load(); known != nil {
		return known, nil
	}

	registry, err := s.openRegistry(session.client.Config)
	if err != nil {
		return nil, err
	}

	fresh := &schemas{registry: registry, parsed: registryclient.NewResolver(registry.Client(), formats.Parse)}
	fresh.client = session.client
	session.schemas.Store(fresh)
	return fresh, nil
}

// encoder returns the encoder for a part of a topic's records. kind may be "" unless the choice has a text.
func (s *schemas) encoder(ctx context.Context, topic string, part schema.Part, kind schema.Type,
	c schemaChoice) (encoder, error) {
	id, err := s.findID(ctx, topic, part, kind, c)
	if err != nil {
		return encoder{}, asSchemaProblem(err)
	}

	parsed, err := s.parsed.Resolve(ctx, schema.Header{ID: int32(id)}, "")
	if err != nil {
		if _, explained := s.registry.ByID(ctx, id); explained != nil {
			err = explained
		}
		return encoder{}, asSchemaProblem(err)
	}

	if kind != "" && parsed.Type() != kind {
		return encoder{}, refuse(codeInvalidSchema, "the %s's schema, id %d, is %s, but the request says %s", part, id,
			parsed.Type(), kind)
	}
	return encoder{id: id, schema: parsed, plain: c.plain}, nil
}

func (s *schemas) targetOf(ctx context.Context, topic string) string {
	return delays.TargetOf(ctx, s.client, topic)
}

func (s *schemas) findID(ctx context.Context, topic string, part schema.Part, kind schema.Type,
	c schemaChoice) (int, error) {
	if c.id != 0 {
		return c.id, nil
	}

	choice := subjects.Choice{Subject: c.subject, Version: c.version, TargetOf: s.targetOf}
	if c.text == "" {
		found, err := s.registry.Find(ctx, topic, part, choice)
		return found.ID, err
	}

	const name = "the schema of the request"
	subject := choice.SubjectOf(ctx, topic, part)
	verdict, err := s.registry.Create(ctx, subject, subjects.Draft{File: name, Text: c.text, Type: kind})
	if err != nil {
		return 0, err
	}
	return client.Deref(verdict.ID), verdict.Failure(name)
}

// asSchemaProblem keeps a missing or refused schema from looking like a missing topic or a broker's error.
func asSchemaProblem(err error) *problem {
	p := problemOf(err)
	refusals := []string{failure.CodeNotFound, failure.CodeUsage, failure.CodeInput, failure.CodeUnhealthy}
	f, isFailure := errors.AsType[*failure.Error](err)
	if isFailure && slices.Contains(refusals, f.Code) || errors.Is(err, registryclient.ErrUnusable) {
		return &problem{Code: codeInvalidSchema, Message: p.Message}
	}
	return p
}

func (e encoder) encode(ctx context.Context, json []byte) ([]byte, error) {
	scratch := budget.FromContext(ctx).Child()
	defer scratch.Close()
	if err := scratch.Charge("a record", budget.JSONBytes(json)); err != nil {
		return nil, err
	}

	encoded, err := e.appendPayload(schema.Header{ID: int32(e.id)}.Append(nil), json)
	if err != nil {
		return nil, refuse(codeSchemaMismatch, "it does not match schema id %d: %v", e.id, err)
	}
	return encoded, charge(ctx, "the records", int64(len(encoded)))
}

func (e encoder) appendPayload(dst, json []byte) ([]byte, error) {
	if s, ok := e.schema.(*avro.Schema); ok && !e.plain {
		return s.AppendStandardPayload(dst, json)
	}
	return e.schema.AppendPayload(dst, json, "")
}

// encodeAll replaces one part of records. It returns the id of the schema, or 0 if that part is null in all of them.
func (s *schemas) encodeAll(ctx context.Context, batch []*kgo.Record, part schema.Part, kind schema.Type,
	c schemaChoice) (int, error) {
	var e encoder
	for i, r := range batch {
		content := &r.Value
		if part == schema.Key {
			content = &r.Key
		}
		if *content == nil {
			continue
		}

		var err error
		if e.schema == nil {
			if e, err = s.encoder(ctx, r.Topic, part, kind, c); err != nil {
				return 0, err
			}
		}
		if *content, err = e.encode(ctx, *content); err != nil {
			return 0, within(err, "the %s of records[%d]", part, i)
		}
	}
	return e.id, nil
}
