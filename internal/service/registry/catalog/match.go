package catalog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"reflect"
	"slices"

	"github.com/klamm/klamm/internal/data/schema"
)

// textHashes identify a schema as this registry prints and resolves it. Another registry may have stored its text differently.
type textHashes struct{ canonical, normalized, resolution [sha256.Size]byte }

func hashTexts(s schema.Schema) textHashes {
	return textHashes{
		canonical:  sha256.Sum256([]byte(s.Canonical())),
		normalized: sha256.Sum256([]byte(s.Normalized())),
		resolution: s.Resolution(),
	}
}

// match returns the newest version of a subject that has the candidate's schema, or nil.
func (c *Catalog) match(ctx context.Context, subject string, candidate *candidate, f Filter) (*Version, error) {
	for _, v := range slices.Backward(f.Select(c.subjects[subject])) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}

		same, err := c.matches(ctx, v.Schema, candidate)
		if err != nil {
			return nil, err
		}

		if same {
			return v, nil
		}
	}

	return nil, nil
}

// matches reports whether a stored schema is the candidate's. They then share an id, so they must encode every value alike. It
// is not enough that they are compatible: Avro writes fields, symbols and branches by their positions.
func (c *Catalog) matches(ctx context.Context, s *Schema, candidate *candidate) (bool, error) {
	if s.Type != candidate.Type {
		return false, nil
	}

	if !candidate.anyMetadata && !reflect.DeepEqual(s.Metadata.withoutVersion(), candidate.Metadata.withoutVersion()) {
		return false, nil
	}

	if s.Text == candidate.Text && slices.Equal(s.References, candidate.References) {
		return true, nil
	}

	// Java's Avro serializer sends a schema with all referenced types written out.
	writtenOut := s.Type == schema.Avro && len(s.References) > 0 && len(candidate.References) == 0
	if !writtenOut && !slices.Equal(sortedReferences(s.References), sortedReferences(candidate.References)) {
		return false, nil
	}

	stored, err := c.hashesOf(ctx, s)
	if err != nil || stored.resolution != candidate.hashes.resolution {
		return false, err
	}

	sameNormalized := candidate.normalize && stored.normalized == candidate.hashes.normalized
	return writtenOut || stored.canonical == candidate.hashes.canonical || sameNormalized, nil
}

// hashesOf returns the hashes of a stored schema. They are zero if it is invalid.
func (c *Catalog) hashesOf(ctx context.Context, s *Schema) (textHashes, error) {
	if h := s.hashes.Load(); h != nil {
		return *h, nil
	}

	parsed, err := c.Parse(ctx, s.Context, s.Definition)
	if IsRefusal(err) {
		return textHashes{}, nil // not kept, because a missing reference may still be imported
	}
	if err != nil {
		return textHashes{}, err
	}
	defer parsed.Release()

	h := hashTexts(parsed)
	s.hashes.Store(&h)
	return h, nil
}

// normalizeReferences sorts the references of a candidate, unless their order decides what a name stands for.
func (c *Catalog) normalizeReferences(ctx context.Context, in string, candidate *candidate) error {
	sorted := candidate.Definition
	sorted.References = sortedReferences(candidate.References)
	if slices.Equal(sorted.References, candidate.References) {
		return nil
	}

	parsed, err := c.Parse(ctx, in, sorted)
	if IsRefusal(err) {
		return nil // it is valid only in the given order
	}
	if err != nil {
		return err
	}
	defer parsed.Release()

	if parsed.Resolution() == candidate.hashes.resolution {
		candidate.References = sorted.References
	}

	return nil
}

func sortedReferences(references []Reference) []Reference {
	return slices.Compact(slices.SortedStableFunc(slices.Values(references), func(a, b Reference) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	}))
}
