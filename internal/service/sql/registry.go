package sql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/serde"
)

// openRegistry returns nil if there is none. It logs in as config does, unless the properties have a login.
func openRegistry(config *client.Config, properties map[string]string) (*registryclient.Client, error) {
	if properties[registryclient.KeyURL] == "" {
		return nil, nil
	}

	o, err := config.Registry(properties, true)
	if err != nil {
		return nil, err
	}

	return registryclient.New(o)
}

// registryOf returns the registry behind a client, or nil if that is nil.
func registryOf(cl *registryclient.Client) format.Registry {
	if cl == nil {
		return nil
	}

	return format.NewRegistry(cl)
}

// hasOwnLogin reports whether the properties of a registry identify the server: by a password, a token or a certificate.
func hasOwnLogin(properties map[string]string) bool {
	for key, value := range properties {
		isCredential := key == registryclient.KeyLogin || key == registryclient.KeyToken || strings.HasPrefix(key, "ssl.key")
		if isCredential && value != "" {
			return true
		}
	}

	return strings.Contains(properties[registryclient.KeyURL], "@")
}

// guardedRegistry is a registry that sees the server's login instead of the user's. It checks the user's rights as Klamm's
// registry would, so that nobody borrows the server's.
type guardedRegistry struct {
	registry     format.Registry
	client       *registryclient.Client
	authenticate authenticator
}

// Schema implements format.Registry.
func (g guardedRegistry) Schema(ctx context.Context, h schema.Header) (schema.Schema, error) {
	subjects, err := g.subjectsOf(ctx, h)
	if registryclient.IsNotFound(err) {
		return nil, format.ErrNoSchema
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", serde.ErrUnavailable, registryclient.Brief(err))
	}

	allowed, err := g.allows(ctx, kmsg.ACLOperationDescribe, subjects)
	if err != nil {
		return nil, err
	}
	if !allowed {
		return nil, fmt.Errorf("you may not read this schema: %w; ask for the right to describe the topic of its subject",
			engine.ErrForbidden)
	}

	return g.registry.Schema(ctx, h)
}

// Latest implements format.Registry.
func (g guardedRegistry) Latest(ctx context.Context, subject string) (int, error) {
	if err := g.authorize(ctx, kmsg.ACLOperationDescribe, subject); err != nil {
		return 0, err
	}

	return g.registry.Latest(ctx, subject)
}

// Register implements format.Registry.
func (g guardedRegistry) Register(ctx context.Context, subject string, t schema.Type, text string) (int, error) {
	if err := g.authorize(ctx, kmsg.ACLOperationWrite, subject); err != nil {
		return 0, err
	}

	return g.registry.Register(ctx, subject, t, text)
}

// Delete implements format.Registry.
func (g guardedRegistry) Delete(ctx context.Context, subject string) error {
	if err := g.authorize(ctx, kmsg.ACLOperationDelete, subject); err != nil {
		return err
	}

	return g.registry.Delete(ctx, subject)
}

// subjectsOf returns the subjects of a schema. Records outlive a soft deletion, so it includes those subjects.
func (g guardedRegistry) subjectsOf(ctx context.Context, h schema.Header) (subjects []string, _ error) {
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	if h.Magic != schema.MagicGUID {
		return g.client.SubjectsByID(ctx, int(h.ID))
	}

	ids, err := g.client.SchemaIDsByGUID(ctx, h.GUID.String())
	if err != nil {
		return nil, err
	}

	for _, id := range ids {
		more, err := g.client.SubjectsByID(sr.WithParams(ctx, sr.Subject(":"+id.Context+":")), id.ID)
		if err != nil {
			return nil, err
		}
		subjects = append(subjects, more...)
	}

	return subjects, nil
}

func (g guardedRegistry) authorize(ctx context.Context, op kmsg.ACLOperation, subject string) error {
	allowed, err := g.allows(ctx, op, []string{subject})
	if allowed || err != nil {
		return err
	}

	return fmt.Errorf("you may not use subject %s: %w; ask for the right to %s topic %s",
		subject, engine.ErrForbidden, strings.ToLower(op.String()), registry.TopicOf(subject))
}

// allows reports whether the user may perform an operation on the topic of any of the subjects.
func (g guardedRegistry) allows(ctx context.Context, op kmsg.ACLOperation, subjects []string) (bool, error) {
	caller, err := g.authenticate(ctx) // a Caller remembers its rights, and a session outlives that

	var allowed []bool
	if err == nil {
		allowed, err = caller.Allowed(ctx, op, client.Map(subjects, registry.TopicOf))
	}
	if err != nil {
		return false, fmt.Errorf("%w: %w", serde.ErrUnavailable, err)
	}

	return slices.Contains(allowed, true), nil
}

// authenticator checks the credentials of one session.
type authenticator = func(context.Context) (*access.Caller, error)
