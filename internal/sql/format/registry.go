package format

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/serde"
)

// ErrNoSchema is wrapped by the error for a subject or an id that the registry does not have.
var ErrNoSchema = errors.New("the schema registry has no such schema")

// ErrNoRegistry is the error of a format that needs a registry when none is configured.
var ErrNoRegistry = fmt.Errorf("%w: none is configured; set ksql.schema.registry.url for a server, or --registry for a command", serde.ErrUnavailable)

// Registry is a schema registry. It is safe for concurrent use. An outage gives an error that wraps serde.ErrUnavailable.
type Registry interface {
	// Schema returns the schema that a record names.
	Schema(ctx context.Context, h schema.Header) (schema.Schema, error)
	// Latest returns the id of a subject's latest version.
	Latest(ctx context.Context, subject string) (int, error)
	// Register adds a schema to a subject, unless it has it, and returns its id.
	Register(ctx context.Context, subject string, t schema.Type, text string) (int, error)
	// Delete deletes a subject, but not the schemas behind its ids. A missing subject is no error.
	Delete(ctx context.Context, subject string) error
}

// HeaderOf returns the header for the id of a schema.
func HeaderOf(id int) schema.Header { return schema.Header{Magic: schema.MagicID, ID: int32(id)} }

// NewRegistry returns the registry behind a client.
func NewRegistry(c *registryclient.Client) Registry {
	return remoteRegistry{c, registryclient.NewResolver(c, formats.Parse)}
}

type remoteRegistry struct {
	client   *registryclient.Client
	resolver *registryclient.Resolver[schema.Schema]
}

// Schema implements Registry.
func (r remoteRegistry) Schema(ctx context.Context, h schema.Header) (schema.Schema, error) {
	s, err := r.resolver.Resolve(ctx, h, "")
	return s, classify(err)
}

// Latest implements Registry.
func (r remoteRegistry) Latest(ctx context.Context, subject string) (int, error) {
	found, err := r.client.SchemaByVersion(ctx, subject, -1)
	return found.ID, classify(err)
}

// Register implements Registry.
func (r remoteRegistry) Register(ctx context.Context, subject string, t schema.Type, text string) (int, error) {
	s := sr.Schema{Schema: text}
	if err := s.Type.UnmarshalText([]byte(t)); err != nil {
		return 0, err
	}
	id, err := r.client.RegisterSchema(ctx, subject, s, -1, -1)
	return id, classify(err)
}

// Delete implements Registry.
func (r remoteRegistry) Delete(ctx context.Context, subject string) error {
	if _, err := r.client.DeleteSubject(ctx, subject, sr.SoftDelete); !registryclient.IsNotFound(err) {
		return classify(err)
	}
	return nil
}

func classify(err error) error {
	switch {
	case err == nil:
		return nil
	case registryclient.IsNotFound(err):
		return ErrNoSchema
	case registryclient.IsVerdict(err), errors.As(err, new(*budget.ExceededError)):
		return err
	}
	return fmt.Errorf("%w: %w", serde.ErrUnavailable, registryclient.Brief(err))
}
