package subjects

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/footprint"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/process/budget"
)

// Latest is the number that selects a subject's latest version.
const Latest = -1

// maxRequests is how many requests for a list run at once.
const maxRequests = 16

// Reference names a version of a subject that a schema uses.
type Reference = sr.SchemaReference

// Version is a registered schema. Subject and Version are empty if it was found by its id.
type Version struct {
	Subject    string      `json:"subject"`
	Version    int         `json:"version"`
	ID         int         `json:"id"`
	Type       schema.Type `json:"type"`
	Deleted    bool        `json:"deleted"`
	References []Reference `json:"references"`
	Schema     string      `json:"schema"`

	hasContract bool // metadata or rules
}

// Text returns the schema for people to read: indented if it is JSON, and with one line feed at the end.
func (v Version) Text() string {
	var indented bytes.Buffer
	if json.Indent(&indented, []byte(v.Schema), "", "  ") == nil {
		v.Schema = indented.String()
	}
	return strings.TrimSpace(v.Schema) + "\n"
}

func newVersion(s sr.SubjectSchema) Version {
	return Version{
		Subject: s.Subject, Version: s.Version, ID: s.ID, Type: schema.Type(s.Type.String()),
		References: append([]Reference{}, s.References...), Schema: s.Schema.Schema,
		hasContract: s.SchemaMetadata != nil || s.SchemaRuleSet != nil,
	}
}

// ParseVersion parses the number of a version, or "latest".
func ParseVersion(s string) (int, error) {
	if s == "latest" {
		return Latest, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 || n > math.MaxInt32 {
		return 0, failure.Invalid("version %s: expected a number from 1, or latest", s)
	}
	return n, nil
}

// SplitVersion splits SUBJECT[:VERSION]. Subjects can have colons too, so any other ending is part of the subject.
func SplitVersion(s string) (subject string, version int) {
	if i := strings.LastIndexByte(s, ':'); i > 0 {
		if version, err := ParseVersion(s[i+1:]); err == nil {
			return s[:i], version
		}
	}
	return s, Latest
}

// ParseReference parses NAME=SUBJECT[:VERSION].
func ParseReference(s string) (r Reference, ok bool) {
	name, target, _ := strings.Cut(s, "=")
	subject, version := SplitVersion(target)
	return Reference{Name: name, Subject: subject, Version: version}, name != "" && target != ""
}

func withDeleted(ctx context.Context, deleted bool) context.Context {
	if deleted {
		return sr.WithParams(ctx, sr.ShowDeleted)
	}
	return ctx
}

// Names returns the sorted names of the subjects. deleted includes soft-deleted ones.
func (r *Registry) Names(ctx context.Context, deleted bool) ([]string, error) {
	names, err := r.api.Subjects(withDeleted(ctx, deleted))
	if err != nil {
		return nil, r.failed(err, "could not list the subjects")
	}
	slices.Sort(names)
	return names, nil
}

// List returns the latest version of each subject. deleted includes soft-deleted subjects.
func (r *Registry) List(ctx context.Context, deleted bool) ([]Version, error) {
	names, err := r.Names(ctx, deleted)
	if err != nil {
		return nil, err
	}
	return r.LatestOf(ctx, names)
}

// LatestOf returns the latest version of each of some subjects. That of a soft-deleted subject is soft-deleted too.
func (r *Registry) LatestOf(ctx context.Context, names []string) ([]Version, error) {
	return fetchAll(ctx, names, func(ctx context.Context, subject string) (Version, error) {
		found, err := r.api.SchemaByVersion(ctx, subject, Latest)
		if err == nil {
			return newVersion(found), nil
		}
		if !registryclient.IsNotFound(err) {
			return Version{}, r.failed(err, "could not read subject %s", subject)
		}
		numbers, err := r.Numbers(ctx, subject, true)
		if err != nil {
			return Version{}, err
		}
		return r.Get(ctx, subject, numbers[len(numbers)-1], true)
	})
}

// History returns the versions of a subject, oldest first. deleted includes soft-deleted ones.
func (r *Registry) History(ctx context.Context, subject string, deleted bool) ([]Version, error) {
	numbers, err := r.Numbers(ctx, subject, deleted)
	if err != nil {
		return nil, err
	}
	return fetchAll(ctx, numbers, func(ctx context.Context, n int) (Version, error) { return r.Get(ctx, subject, n, deleted) })
}

func fetchAll[K any](ctx context.Context, keys []K, fetch func(context.Context, K) (Version, error)) ([]Version, error) {
	versions := make([]Version, len(keys))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxRequests)
	for i, key := range keys {
		group.Go(func() (err error) {
			versions[i], err = fetch(ctx, key)
			return err
		})
	}
	return versions, group.Wait()
}

// Numbers returns the sorted numbers of a subject's versions, at least one. deleted includes soft-deleted ones.
func (r *Registry) Numbers(ctx context.Context, subject string, deleted bool) ([]int, error) {
	numbers, err := r.api.SubjectVersions(withDeleted(ctx, deleted), subject)
	if errorCode(err) == codeSubjectNotFound || err == nil && len(numbers) == 0 {
		return nil, r.missingSubject(ctx, subject)
	}
	if err != nil {
		return nil, r.failed(err, "could not read subject %s", subject)
	}
	slices.Sort(numbers)
	return numbers, nil
}

// Get returns a version of a subject. deleted also finds a soft-deleted one.
func (r *Registry) Get(ctx context.Context, subject string, version int, deleted bool) (Version, error) {
	found, err := r.api.SchemaByVersion(ctx, subject, version)
	isDeleted := deleted && registryclient.IsNotFound(err)
	if isDeleted {
		found, err = r.api.SchemaByVersion(withDeleted(ctx, true), subject, version)
	}
	switch {
	case errorCode(err) == codeSubjectNotFound:
		return Version{}, r.missingSubject(ctx, subject)
	case errorCode(err) == codeVersionNotFound:
		what := fmt.Sprintf("%d of subject %s", version, subject)
		return Version{}, failure.NotFound("version", what, "klamm schema list --deleted "+humanize.Quote(subject))
	case err != nil:
		return Version{}, r.failed(err, "could not read subject %s", subject)
	}
	v := newVersion(found)
	v.Deleted = isDeleted
	return v, nil
}

// ByID returns the schema with an id.
func (r *Registry) ByID(ctx context.Context, id int) (Version, error) {
	found, err := r.api.SchemaByID(ctx, id)
	if registryclient.IsNotFound(err) {
		return Version{}, failure.NotFound("schema id", strconv.Itoa(id), "klamm schema list")
	}
	if err != nil {
		return Version{}, r.failed(err, "could not read schema id %d", id)
	}
	return newVersion(sr.SubjectSchema{ID: id, Schema: found}), nil
}

func (r *Registry) missingSubject(ctx context.Context, subject string) *failure.Error {
	known, _ := r.Names(ctx, false) // they only improve the advice
	return failure.Missing("subject", subject, "klamm schema list; klamm schema create registers a schema", known)
}

// parse parses a schema with those that it references.
func (r *Registry) parse(ctx context.Context, v Version, name string) (schema.Schema, error) {
	imports, err := r.api.Imports(ctx, v.Subject, v.References)
	if err != nil {
		return nil, r.failed(err, "could not read the references of %s", name)
	}
	if err := budget.FromContext(ctx).Charge("the schema", footprint.Estimate(v.Type, v.Schema, imports).Bytes); err != nil {
		return nil, err
	}

	parsed, err := formats.Parse(v.Type, v.Schema, imports)
	if err != nil {
		return nil, failure.Input(err, "%s is not a valid %s schema", name, v.Type)
	}
	return parsed, nil
}

// Change is one difference between two schemas.
type Change struct {
	Field string `json:"field"`
	Rule  string `json:"rule"`
	// Breaking reports whether the change keeps the new schema from reading data that was written with the old one.
	Breaking bool   `json:"breaking"`
	Message  string `json:"message"`
}

// Diff returns the changes from one schema to another. same reports whether they are equal after normalization.
func (r *Registry) Diff(ctx context.Context, from, to Version) (changes []Change, same bool, err error) {
	older, err := r.parse(ctx, from, "the old schema")
	if err != nil {
		return nil, false, err
	}
	newer, err := r.parse(ctx, to, "the new schema")
	if err != nil {
		return nil, false, err
	}

	comparison := footprint.CompareBytes(footprint.Estimate(from.Type, from.Schema, nil), footprint.Estimate(to.Type, to.Schema, nil))
	if err := budget.FromContext(ctx).Charge("the comparison", comparison); err != nil {
		return nil, false, err
	}

	changes = client.Map(newer.Changes(older, schema.Options{}), func(c schema.Change) Change {
		return Change{Field: c.Path, Rule: c.Rule, Breaking: c.Breaking, Message: c.Message}
	})
	return changes, older.Normalized() == newer.Normalized() && slices.Equal(from.References, to.References), nil
}

// Delete deletes a version of a subject, or the whole subject if version is 0. Records can still be decoded after a soft
// deletion, but not after a permanent one.
func (r *Registry) Delete(ctx context.Context, subject string, version int, permanent bool) error {
	remove := func(how sr.DeleteHow) error {
		if version != 0 {
			return r.api.DeleteSchema(ctx, subject, version, how)
		}
		_, err := r.api.DeleteSubject(ctx, subject, how)
		return err
	}
	// A registry permanently deletes only what is soft-deleted.
	err := remove(sr.SoftDelete)
	if err != nil && !(permanent && registryclient.IsNotFound(err)) {
		return r.failed(err, "could not delete from subject %s", subject)
	}
	if !permanent {
		return nil
	}
	if err := remove(sr.HardDelete); err != nil {
		return r.failed(err, "the deletion from subject %s is only soft", subject)
	}
	return nil
}
