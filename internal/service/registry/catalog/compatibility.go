package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/footprint"
	"github.com/klamm/klamm/internal/process/budget"
)

// maxProblems is how many incompatibilities are listed.
const maxProblems = 20

// Level is a compatibility level.
type Level string

// The compatibility levels. Backward means that a new schema reads the data of the previous version, and forward the reverse.
// A transitive level compares with all versions.
const (
	None               Level = "NONE"
	Backward           Level = "BACKWARD"
	BackwardTransitive Level = "BACKWARD_TRANSITIVE"
	Forward            Level = "FORWARD"
	ForwardTransitive  Level = "FORWARD_TRANSITIVE"
	Full               Level = "FULL"
	FullTransitive     Level = "FULL_TRANSITIVE"
)

var levels = []Level{None, Backward, BackwardTransitive, Forward, ForwardTransitive, Full, FullTransitive}

// ParseLevel parses a level in upper or lower case.
func ParseLevel(text string) (Level, error) {
	level := Level(strings.ToUpper(strings.TrimSpace(text)))
	if !slices.Contains(levels, level) {
		return "", Errorf(InvalidLevel, "Compatibility level %q is invalid. Use one of %v.", text, levels)
	}
	return level, nil
}

func (l Level) backward() bool   { return l != None && !strings.HasPrefix(string(l), string(Forward)) }
func (l Level) forward() bool    { return l != None && !strings.HasPrefix(string(l), string(Backward)) }
func (l Level) transitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// Check returns why a schema could not become the next version of a subject, a sentence for each reason. If against is not nil,
// it compares with that version only.
func (c *Catalog) Check(ctx context.Context, subject string, q Request, against *Version) ([]string, error) {
	candidate, err := c.prepare(ctx, subject, q)
	if err != nil {
		return nil, err
	}
	defer candidate.parsed.Release()

	if err := candidate.checkDefaults(); err != nil {
		return nil, err
	}
	if against != nil {
		return c.incompatibilities(ctx, subject, candidate, []*Version{against})
	}
	return c.incompatibilities(ctx, subject, candidate, c.subjects[subject])
}

// incompatibilities compares a candidate with earlier versions, and returns the problems with the newest one that has any.
func (c *Catalog) incompatibilities(ctx context.Context, subject string, candidate *candidate,
	earlier []*Version) ([]string, error) {
	config := c.EffectiveConfig(subject)
	if config.Level == None {
		return nil, nil
	}
	for _, v := range slices.Backward(earlier) {
		if group := config.Group; v.Deleted || group != "" && v.Schema.Metadata.properties()[group] != candidate.Metadata.properties()[group] {
			continue
		}
		if problems, err := c.compare(ctx, candidate, v, config); err != nil || len(problems) > 0 || !config.Level.transitive() {
			return problems, err
		}
	}
	return nil, nil
}

func (c *Catalog) compare(ctx context.Context, candidate *candidate, v *Version, config Config) (problems []string, err error) {
	old, err := c.Parse(ctx, v.Schema.Context, v.Schema.Definition)
	if IsRefusal(err) {
		problem := fmt.Sprintf("Version %d cannot be compared, so delete it or set the level %s. %s", v.Number, None, err)
		return []string{problem}, nil
	}
	if err != nil {
		return nil, err
	}
	defer old.Release()

	account, bytes := budget.FromContext(ctx), footprint.CompareBytes(old.cost, candidate.parsed.cost)
	if err := account.Charge("the compatibility check", bytes); err != nil {
		return nil, err
	}
	defer account.Release(bytes)

	list := func(direction string, changes []schema.Change) {
		for _, change := range schema.Breaking(changes) {
			problems = append(problems, fmt.Sprintf("%s: %s at %s: %s", direction, change.Rule, cmp.Or(change.Path, "the top"), change.Message))
		}
	}
	o := schema.Options{Lenient: config.Policy == lenient}
	if config.Level.backward() {
		list(fmt.Sprintf("The schema cannot read data of version %d", v.Number), candidate.parsed.Changes(old.Schema, o))
	}
	if config.Level.forward() {
		list(fmt.Sprintf("Version %d cannot read data of the schema", v.Number), old.Changes(candidate.parsed.Schema, o))
	}
	if len(problems) > maxProblems {
		problems = append(problems[:maxProblems], fmt.Sprintf("There are %d more problems.", len(problems)-maxProblems))
	}
	return problems, nil
}
