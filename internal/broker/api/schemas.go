package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
)

// maxInvalidRecords is how many records of a batch a refusal names. Each may cost a request to the registry.
const maxInvalidRecords = 10

var errBatchSteps = fmt.Errorf("%w: validating the batch takes more than %d steps, %d per record and %d per byte; "+
	"simplify the schema, or send smaller batches", schema.ErrTooLarge, schema.BatchSteps, schema.StepsPerRecord, schema.StepsPerByte)

// SchemaValidator checks data against a schema registry.
type SchemaValidator interface {
	// Validate checks a key or a value that is not null. recordHeader is the record header that names its schema, or nil. The
	// error wraps schema.ErrUnavailable if the registry cannot be asked. steps is the work that the payload took.
	Validate(ctx context.Context, v schema.Validation, recordHeader, data []byte) (steps int, err error)
}

// SchemaChecks validates what is produced to topics that ask for it. It must observe the metadata before the replicas do, so
// that a new topic never accepts an unchecked record.
type SchemaChecks struct {
	validator SchemaValidator // nil if the broker has no registry
	codecs    *record.Codecs
	topics    atomic.Pointer[map[string][]schema.Validation] // nil while no topic asks for it
}

// NewSchemaChecks returns checks that use a validator. Without one, topics that ask for validation accept no records.
func NewSchemaChecks(validator SchemaValidator, codecs *record.Codecs) *SchemaChecks {
	return &SchemaChecks{validator: validator, codecs: codecs}
}

// Observe implements feed.Observer.
func (s *SchemaChecks) Observe(delta *metadata.Delta, image *metadata.Image) {
	var names []string
	for _, resource := range delta.Configs {
		if resource.Type == metadata.TopicResource {
			names = append(names, resource.Name)
		}
	}
	for _, t := range slices.Concat(delta.Created, delta.Deleted) {
		names = append(names, t.Name)
	}
	var changed map[string][]schema.Validation
	for _, name := range names {
		validations := validationsOf(name, image.Config(metadata.TopicResource, name))
		if slices.Equal(validations, s.Validations(name)) {
			continue
		}
		if changed == nil {
			changed = map[string][]schema.Validation{}
			if before := s.topics.Load(); before != nil {
				maps.Copy(changed, *before)
			}
		}
		if changed[name] = validations; len(validations) == 0 {
			delete(changed, name)
		}
	}
	switch {
	case len(changed) > 0:
		s.topics.Store(&changed)
	case changed != nil:
		s.topics.Store(nil)
	}
}

// Validations returns what a topic demands of its records. The caller must not change it. s may be nil.
func (s *SchemaChecks) Validations(topic string) []schema.Validation {
	if s == nil {
		return nil
	}
	if topics := s.topics.Load(); topics != nil {
		return (*topics)[topic]
	}
	return nil
}

// check validates the records for a partition, and notes the invalid ones in produced.
func (s *SchemaChecks) check(ctx context.Context, p *replica.Partition, produced *replica.Produced, validations []schema.Validation) error {
	if s.validator == nil {
		return code.Errorf(code.RequestTimedOut, "topic %s validates schemas, but this broker has no registry; set %s or klamm.services=registry",
			p.Topic(), KeyRegistryURL)
	}
	var index int32
	budget := schema.BatchSteps
	for r, err := range record.All(produced.Records, s.codecs, record.OutputLimit(p.Options().MaxMessageBytes)) {
		if err != nil {
			return err
		}
		steps, err := s.checkRecord(ctx, r, validations)
		budget += schema.StepsPerRecord + schema.StepsPerByte*(len(r.Key)+len(r.Value)) - steps
		if err == nil && budget < 0 {
			err = errBatchSteps
		}
		switch {
		case errors.Is(err, schema.ErrUnavailable):
			produced.RecordErrors = nil
			return code.Errorf(code.RequestTimedOut, "the records for topic %s cannot be validated, because %v", p.Topic(), schema.ErrUnavailable)
		case err != nil:
			produced.RecordErrors = append(produced.RecordErrors, record.RecordError{Index: index, Message: err.Error()})
		}
		if index++; len(produced.RecordErrors) == maxInvalidRecords || budget < 0 {
			break
		}
	}
	return refuseInvalid(p, produced)
}

func (s *SchemaChecks) checkRecord(ctx context.Context, r *record.Record, validations []schema.Validation) (steps int, err error) {
	for _, v := range validations {
		data, headerName := r.Value, schema.ValueHeader
		if v.Part == schema.Key {
			data, headerName = r.Key, schema.KeyHeader
		}
		if data == nil {
			continue
		}
		var header []byte
		for it := r.Headers.Iter(); ; {
			h, ok := it.Next()
			if !ok {
				break
			}
			if string(h.Key) == headerName {
				header = h.Value
			}
		}
		n, err := s.validator.Validate(ctx, v, header, data)
		if steps += n; err != nil {
			return steps, fmt.Errorf("%s: %w", v.Part, err)
		}
	}
	return steps, nil
}

// validationsOf returns what the configs of a topic demand.
func validationsOf(topic string, configs map[string]string) (validations []schema.Validation) {
	if len(configs) == 0 {
		return nil
	}
	isSet := func(key string) bool { return strings.EqualFold(strings.TrimSpace(configs[key]), "true") }
	for _, part := range []schema.Part{schema.Key, schema.Value} {
		keys := validationKeysOf(part)
		if isSet(keys.id) || isSet(keys.payload) {
			strategy, _ := schema.ParseStrategy(strings.TrimSpace(configs[keys.strategy])) // the controller has checked it
			strategy = cmp.Or(strategy, schema.TopicNameStrategy)
			validations = append(validations, schema.Validation{Topic: topic, Part: part, Strategy: strategy, Payload: isSet(keys.payload)})
		}
	}
	return validations
}

// validationKeys are the topic keys for the validation of keys or of values.
type validationKeys struct{ id, strategy, payload string }

func validationKeysOf(part schema.Part) validationKeys {
	p := string(part)
	return validationKeys{"confluent." + p + ".schema.validation", "confluent." + p + ".subject.name.strategy", "klamm." + p + ".payload.validation"}
}

// KeyRegistryURL is the broker key for the registry that validates records. The other keys with the prefix "confluent." are
// the properties of its client.
const KeyRegistryURL = "confluent.schema.registry.url"

func configKeysOfSchemas() []config.Key {
	var all []config.Key
	for _, part := range []schema.Part{schema.Key, schema.Value} {
		keys := validationKeysOf(part)
		all = append(all,
			config.Key{Name: keys.id, Scope: config.Topic, Kind: config.Boolean, Default: "false", Since: "0.4",
				Doc: fmt.Sprintf("Whether each %s must have the id of a schema that is registered under the topic's subject.", part)},
			config.Key{Name: keys.payload, Scope: config.Topic, Kind: config.Boolean, Default: "false", Since: "0.4",
				Doc: fmt.Sprintf("Whether each %s must also conform to its schema. It implies %s.", part, keys.id)},
			config.Key{Name: keys.strategy, Scope: config.Topic, Kind: config.String, Default: string(schema.TopicNameStrategy),
				Since: "0.4",
				Check: func(value string) error { _, err := schema.ParseStrategy(value); return err },
				Doc:   fmt.Sprintf("How validation derives the subject of a %s: TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy.", part)},
		)
	}
	broker := func(name string, kind config.Kind, doc string) {
		all = append(all, config.Key{Name: name, Scope: config.Broker, Kind: kind, Null: true, Since: "0.4", Doc: doc})
	}
	// A URL may hold a password.
	broker(KeyRegistryURL, config.Password, "The URLs of the schema registry that validates records. By default, the registry in this process.")
	broker("confluent.basic.auth.user.info", config.Password, "The login at that registry, as NAME:PASSWORD.")
	broker("confluent.bearer.auth.token", config.Password, "The token for that registry, in place of a name and a password.")
	broker("confluent.ssl.truststore.location", config.String, "The authorities that this broker trusts when it connects to that registry.")
	broker("confluent.ssl.truststore.password", config.Password, "The password of confluent.ssl.truststore.location.")
	broker("confluent.ssl.keystore.location", config.String, "The key and the certificate that this broker shows to that registry.")
	broker("confluent.ssl.keystore.password", config.Password, "The password of confluent.ssl.keystore.location.")
	broker("confluent.ssl.key.password", config.Password, "The password of the key in confluent.ssl.keystore.location.")
	return all
}
