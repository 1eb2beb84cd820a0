package binding

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/cancellation"
	"github.com/klamm/klamm/serde"
)

// latest selects the latest version of a subject.
const latest = -1

var errNoSchema = errors.New("the serde has no schema to register; set Options.Schema, Registration.UseLatest or Registration.ID")

// Imports returns references in the form that a parser takes: each once, after its own.
func Imports(references []serde.Reference) ([]schema.Import, error) {
	var imports []schema.Import
	texts := map[string]string{}
	var collect func([]serde.Reference) error
	collect = func(references []serde.Reference) error {
		for _, r := range references {
			text, seen := texts[r.Name]
			switch {
			case r.Name == "" || r.Schema == "":
				return fmt.Errorf("the reference %q needs both a Name and a Schema", r.Name)
			case seen && text != r.Schema:
				return fmt.Errorf("two references have the name %q but different schemas; keep one", r.Name)
			case seen:
				continue
			}
			texts[r.Name] = r.Schema
			if err := collect(r.References); err != nil {
				return err
			}
			imports = append(imports, schema.Import{Name: r.Name, Text: r.Schema})
		}
		return nil
	}
	err := collect(references)
	return imports, err
}

func (b *Binding[S, C]) findID(ctx context.Context, subject string) (int, error) {
	switch {
	case b.registration.ID != 0:
		return b.registration.ID, nil
	case b.registration.UseLatest:
		found, err := b.client.SchemaByVersion(ctx, subject, latest)
		return found.ID, err
	case b.format.Text == "":
		return 0, errNoSchema
	}
	if b.registration.Normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	r := registrar{client: b.client, lookupOnly: b.registration.LookupOnly, done: map[string]sr.SchemaReference{}}
	if err := r.format.UnmarshalText([]byte(b.format.Type)); err != nil {
		return 0, err
	}
	found, err := r.register(ctx, subject, b.format.Text, b.format.References)
	return found.ID, err
}

// registrar registers one schema and its references.
type registrar struct {
	client     *registryclient.Client
	format     sr.SchemaType
	lookupOnly bool
	done       map[string]sr.SchemaReference // by name; the version is 0 while its own references are being registered
}

func (r *registrar) register(ctx context.Context, subject, text string, references []serde.Reference) (sr.SubjectSchema, error) {
	s := sr.Schema{Schema: text, Type: r.format}
	for _, reference := range references {
		registered, err := r.reference(ctx, reference)
		if err != nil {
			return sr.SubjectSchema{}, fmt.Errorf("reference %q: %w", reference.Name, err)
		}
		s.References = append(s.References, registered)
	}
	// Looking first needs no right to write, which a producer often lacks for shared references.
	found, err := r.client.LookupSchema(ctx, subject, s)
	if !registryclient.IsNotFound(err) {
		return found, err
	}
	if r.lookupOnly {
		return found, fmt.Errorf("the schema is not registered; register it, or turn off LookupOnly: %w", err)
	}
	if _, err := r.client.RegisterSchema(ctx, subject, s, -1, -1); err != nil {
		return found, err
	}
	// Older registries answer a registration without the version.
	return r.client.LookupSchema(ctx, subject, s)
}

func (r *registrar) reference(ctx context.Context, reference serde.Reference) (sr.SchemaReference, error) {
	if registered, ok := r.done[reference.Name]; ok {
		return registered, nil
	}
	registered := sr.SchemaReference{Name: reference.Name, Subject: cmp.Or(reference.Subject, reference.Name)}
	r.done[reference.Name] = registered
	found, err := r.register(ctx, registered.Subject, reference.Schema, reference.References)
	registered.Version = found.Version
	r.done[reference.Name] = registered
	return registered, err
}

// classify marks an error from the client with serde.ErrUnavailable, unless it is a verdict on the schema.
func classify(ctx context.Context, err error) error {
	if errors.Is(err, errNoSchema) || registryclient.IsVerdict(err) {
		return err
	}
	return fmt.Errorf("%w: %w", serde.ErrUnavailable, cancellation.Wrap(ctx, registryclient.Brief(err)))
}
