package subjects

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
)

// Declared is a subject as a file declares it. It has no ids or version numbers, which each registry chooses itself.
type Declared struct {
	// Level is the subject's own compatibility level, or empty.
	Level string
	// Versions are oldest first.
	Versions []DeclaredVersion
}

// DeclaredVersion is one schema of a Declared subject.
type DeclaredVersion struct {
	// Place says where it is declared, for messages.
	Place string
	Text  string
	Type  schema.Type
	Links []Link
	// Unchecked exempts it from the compatibility level.
	Unchecked bool
}

// Link is a reference of a DeclaredVersion. Without a Version or a Position, it means the subject's last version.
type Link struct {
	Name, Subject string
	// Version is a number in the registry, and Position counts the subject's declared versions from 1.
	Version, Position int
}

// Export returns the subjects that selected accepts, in a form that an empty registry accepts. gaps says what that form
// cannot express.
func (r *Registry) Export(ctx context.Context, selected func(string) bool) (
	all map[string]Declared, gaps []string, err error) {
	names, err := r.Names(ctx, false)
	if err != nil {
		return nil, nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !selected(name) })

	histories := map[string][]Version{}
	for _, name := range names {
		if histories[name], err = r.History(ctx, name, false); err != nil {
			return nil, nil, err
		}
	}

	defaults, err := r.ownConfig(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	if defaults.hasMore {
		gaps = append(gaps, "the registry has defaults besides its compatibility level, which files cannot declare")
	}

	all = map[string]Declared{}
	for _, name := range names {
		own, err := r.ownConfig(ctx, name)
		if err != nil {
			return nil, nil, err
		}
		if own.hasMore || slices.ContainsFunc(histories[name], func(v Version) bool { return v.hasContract }) {
			gaps = append(gaps, fmt.Sprintf("subject %s has metadata, rules or settings that files cannot declare", name))
		}

		versions, err := r.exportVersions(ctx, histories, name, cmp.Or(own.level, defaults.level))
		if err != nil {
			return nil, nil, err
		}
		all[name] = Declared{Level: own.level, Versions: versions}
	}
	return all, gaps, nil
}

func (r *Registry) exportVersions(ctx context.Context, histories map[string][]Version, name, level string) (
	versions []DeclaredVersion, err error) {
	var earlier []schema.Schema
	for _, v := range histories[name] {
		parsed, err := r.parse(ctx, v, "subject "+name)
		if err != nil {
			return nil, err
		}

		// The level may have been another one when the version was registered.
		declared := DeclaredVersion{Text: v.Text(), Type: v.Type, Unchecked: len(breaches(level, parsed, earlier)) > 0}
		earlier = append(earlier, parsed)

		for _, ref := range v.References {
			link := Link{Name: ref.Name, Subject: ref.Subject}
			history := histories[registryclient.InContextOf(name, ref.Subject)]
			link.Position = 1 + slices.IndexFunc(history, func(v Version) bool { return v.Version == ref.Version })
			if link.Position == 0 {
				link.Version = ref.Version
			}
			declared.Links = append(declared.Links, link)
		}
		versions = append(versions, declared)
	}
	return versions, nil
}

// ownConfig is what a subject, or the registry, sets itself.
type ownConfig struct {
	level   string
	hasMore bool
}

func (r *Registry) ownConfig(ctx context.Context, subject string) (own ownConfig, err error) {
	found := r.api.Compatibility(ctx, subject)[0]
	if registryclient.IsNotFound(found.Err) {
		return own, nil
	}
	if found.Err != nil {
		return own, r.failed(found.Err, "could not read the compatibility level of %s", cmp.Or(subject, "the registry"))
	}

	if found.Level != 0 {
		own.level = found.Level.String()
	}
	own.hasMore = found != sr.CompatibilityResult{Subject: found.Subject, Level: found.Level}
	return own, nil
}

// breaches says why a schema may not follow earlier ones at a compatibility level.
func breaches(level string, next schema.Schema, earlier []schema.Schema) (messages []string) {
	direction, isTransitive := strings.CutSuffix(level, "_TRANSITIVE")
	if !isTransitive {
		earlier = earlier[max(len(earlier)-1, 0):]
	}

	var changes []schema.Change
	for _, old := range earlier {
		if direction == "BACKWARD" || direction == "FULL" {
			changes = append(changes, next.Changes(old, schema.Options{})...)
		}
		if direction == "FORWARD" || direction == "FULL" {
			changes = append(changes, old.Changes(next, schema.Options{})...)
		}
	}

	for _, change := range schema.Breaking(changes) {
		messages = append(messages, change.Message)
	}
	return messages
}

// DeletionOrder orders subjects so that each comes before those that it references. It leaves out those that the
// registry would not delete, because a schema that stays references them.
func (r *Registry) DeletionOrder(ctx context.Context, names []string) (ordered []string, err error) {
	referrers := map[string][]string{}
	for _, name := range names {
		numbers, err := r.Numbers(ctx, name, false)
		if err != nil {
			return nil, err
		}

		for _, number := range numbers {
			found, err := r.api.SchemaReferences(ctx, name, number)
			if err != nil {
				return nil, r.failed(err, "could not find out what references subject %s", name)
			}
			for _, referrer := range found {
				referrers[name] = append(referrers[name], referrer.Subject)
			}
		}
	}

	gone := map[string]bool{}
	for before := -1; before < len(ordered); {
		before = len(ordered)
		for _, name := range names {
			if !gone[name] && !slices.ContainsFunc(referrers[name], func(other string) bool { return !gone[other] }) {
				gone[name] = true
				ordered = append(ordered, name)
			}
		}
	}
	return ordered, nil
}
