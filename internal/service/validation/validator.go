// Package validation checks keys and values against a schema registry, for the topics in which a broker demands that.
package validation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// lookupTimeout is how long a produce request waits for the registry.
	lookupTimeout = 5 * time.Second
	// retryDelay is how long the registry counts as unavailable after a failure, so that requests do not queue behind it.
	retryDelay = time.Second
	// recheckAfter is how long a schema counts as registered under a subject before the registry is asked again.
	recheckAfter = time.Minute
	// maxAccepted is how many pairs of a schema and a subject are remembered.
	maxAccepted = 100_000
)

// Validator validates records. It is safe for concurrent use.
type Validator struct {
	client   *registryclient.Client
	resolver *registryclient.Resolver[schema.Schema]
	memory   atomic.Pointer[budget.Pool] // nil without a limit
	log      *slog.Logger

	mu       sync.RWMutex // guards what follows
	accepted map[use]time.Time
	failedAt time.Time // when the registry last failed
}

// use is a schema in the records of a topic.
type use struct {
	header     schema.Header
	validation schema.Validation
	recordName string // only if the strategy needs it
}

// New returns a Validator that asks the registry of client.
func New(client *registryclient.Client, log *slog.Logger) *Validator {
	return &Validator{client: client, resolver: registryclient.NewResolver(client, formats.Parse), log: log, accepted: map[use]time.Time{}}
}

// LimitMemory charges the parsing of schemas to a budget from now on, and bounds the schemas that are kept.
func (v *Validator) LimitMemory(memory *budget.Pool) { v.memory.Store(memory) }

// Validate checks a key or a value that is not null. recordHeader is the record header that names its schema, or nil. If the
// registry cannot be asked, the error wraps schema.ErrUnavailable. Other errors say what is wrong with the data. steps is
// the work that the payload took.
func (v *Validator) Validate(ctx context.Context, validation schema.Validation, recordHeader, data []byte) (steps int, err error) {
	header, payload, err := schema.Split(recordHeader, data)
	if err != nil {
		return 0, err
	}
	u := use{header: header, validation: validation}
	var parsed schema.Schema
	if byName := validation.Strategy != schema.TopicNameStrategy; byName || validation.Payload {
		if parsed, err = v.resolve(ctx, header); err != nil {
			return 0, err
		}
		if byName {
			if u.recordName, err = recordName(parsed, payload); err != nil {
				return 0, err
			}
		}
	}
	if err := v.checkSubject(ctx, u); err != nil || !validation.Payload {
		return 0, err
	}
	if steps, err = parsed.ValidateSteps(payload); err != nil {
		return steps, fmt.Errorf("does not match schema %s: %w", header, err)
	}
	return steps, nil
}

func (v *Validator) resolve(ctx context.Context, header schema.Header) (parsed schema.Schema, err error) {
	if parsed, ok := v.resolver.Cached(header, ""); ok {
		return parsed, nil
	}
	err = v.ask(ctx, header, func(ctx context.Context) (err error) {
		account := v.memory.Load().Open()
		defer account.Close()

		parsed, err = v.resolver.Resolve(budget.NewContext(ctx, account), header, "")
		return err
	})
	return parsed, err
}

// checkSubject checks that a schema is registered under the subject of its use. What was accepted before stays accepted while the
// registry is unavailable. A refusal is not remembered, because the producer may be about to register its schema.
func (v *Validator) checkSubject(ctx context.Context, u use) error {
	v.mu.RLock()
	checked, known := v.accepted[u]
	v.mu.RUnlock()
	if known && time.Since(checked) < recheckAfter {
		return nil
	}
	subject, err := u.validation.Strategy.Subject(u.validation.Topic, u.validation.Part, u.recordName)
	if err != nil {
		return err
	}
	var subjects []string
	err = v.ask(ctx, u.header, func(ctx context.Context) (err error) {
		subjects, err = v.subjectsOf(ctx, u.header)
		return err
	})
	if known && errors.Is(err, schema.ErrUnavailable) {
		err, subjects = nil, []string{subject}
	}
	if err == nil && !slices.Contains(subjects, subject) {
		err = fmt.Errorf("schema %s is not registered under subject %s", u.header, subject)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if delete(v.accepted, u); err != nil {
		return err
	}
	if len(v.accepted) >= maxAccepted {
		clear(v.accepted)
	}
	v.accepted[u] = time.Now()
	return nil
}

// subjectsOf returns the subjects of the default context that have a schema.
func (v *Validator) subjectsOf(ctx context.Context, header schema.Header) ([]string, error) {
	if header.Magic == schema.MagicID {
		return v.client.SubjectsByID(ctx, int(header.ID))
	}
	ids, err := v.client.SchemaIDsByGUID(ctx, header.GUID.String())
	if i := slices.IndexFunc(ids, func(id sr.ContextID) bool { return id.Context == "." }); i >= 0 {
		return v.client.SubjectsByID(ctx, ids[i].ID)
	}
	return nil, err
}

// ask runs requests about a schema, and tells the registry's verdicts from its failures.
func (v *Validator) ask(ctx context.Context, header schema.Header, requests func(context.Context) error) error {
	v.mu.RLock()
	failedAt := v.failedAt
	v.mu.RUnlock()
	if time.Since(failedAt) < retryDelay {
		return schema.ErrUnavailable
	}
	// A producer that disconnects says nothing about the registry.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	err := requests(ctx)
	exceeded, noMemory := errors.AsType[*budget.ExceededError](err)
	switch {
	case noMemory && exceeded.Temporary:
		return schema.ErrUnavailable // so that the producer tries again
	case registryclient.IsNotFound(err):
		return fmt.Errorf("the registry has no schema %s", header)
	case err != nil && !errors.Is(err, registryclient.ErrUnusable) && !errors.Is(err, schema.ErrTooLarge):
		v.log.Warn("cannot validate records", "event", "schema_registry_unavailable", "error", err)
		v.mu.Lock()
		defer v.mu.Unlock()
		v.failedAt = time.Now()
		return schema.ErrUnavailable // without the reason, which may name hosts and users
	}
	return err
}

// recordName returns the name that a subject is derived from. A Protobuf payload says which message of its file it is.
func recordName(parsed schema.Schema, payload []byte) (string, error) {
	file, ok := parsed.(*protobuf.Schema)
	if !ok {
		return parsed.Name(), nil
	}
	message, _, err := file.SplitIndexes(payload)
	if err != nil {
		return "", err
	}
	return string(message.FullName()), nil
}
