package subjects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
)

// Plan is what a registry needs to have some Declared subjects.
type Plan struct {
	// Steps must run in order, and only if there are no Problems.
	Steps              []Step
	Problems, Warnings []string
	// Used has the subjects that the declared ones reference.
	Used map[string]bool

	registry     *Registry
	existing     []string // sorted
	defaultLevel string
	subjects     map[string]*plannedSubject
}

// Step is one change of a subject, or of the default level if Subject is empty.
type Step struct {
	Subject, Detail string
	// IsNew says that the registry does not have the subject yet.
	IsNew bool
	Run   func(context.Context) error
}

type plannedSubject struct {
	Declared
	name    string
	own     ownConfig
	history []Version
	highest int // of all numbers, including deleted and planned versions

	planned []*plannedVersion // the first of Versions
	added   []schema.Schema   // the ones that the registry lacks
	busy    bool              // the next version is being planned
	failed  bool
}

type plannedVersion struct {
	DeclaredVersion
	number  int // a forecast while isNew
	isNew   bool
	targets []*plannedVersion // of Links
	imports []schema.Import
}

// errReported ends the planning of a schema that depends on one with a problem.
var errReported = errors.New("a referenced schema has a problem")

// Plan compares subjects with the registry, and checks the new versions. defaultLevel may be empty. It changes nothing.
func (r *Registry) Plan(ctx context.Context, declared map[string]Declared, defaultLevel string) (*Plan, error) {
	existing, err := r.Names(ctx, false)
	if err != nil {
		return nil, err
	}
	defaults, err := r.ownConfig(ctx, "")
	if err != nil {
		return nil, err
	}

	p := &Plan{
		Used:         map[string]bool{},
		registry:     r,
		existing:     existing,
		defaultLevel: cmp.Or(defaultLevel, defaults.level),
		subjects:     map[string]*plannedSubject{},
	}
	p.planLevel("", defaults.level, p.defaultLevel)

	names := slices.Sorted(maps.Keys(declared))
	for _, name := range names {
		if err := p.read(ctx, &plannedSubject{Declared: declared[name], name: name}); err != nil {
			return nil, err
		}
	}

	for _, name := range names {
		s := p.subjects[name]
		if last, err := p.at(ctx, s, len(s.Versions)); err == nil && last.number < s.latest() {
			p.Warnings = append(p.Warnings, fmt.Sprintf("%s: this is version %d of subject %s, whose latest stays %d; "+
				"klamm schema delete removes a version", last.Place, last.number, name, s.latest()))
		}
	}
	return p, nil
}

func (p *Plan) exists(subject string) bool {
	_, found := slices.BinarySearch(p.existing, subject)
	return found
}

func (s *plannedSubject) latest() int {
	if len(s.history) == 0 {
		return 0
	}
	return s.history[len(s.history)-1].Version
}

// read adds what the registry has of a subject, and plans its level.
func (p *Plan) read(ctx context.Context, s *plannedSubject) (err error) {
	r := p.registry
	if err := r.checkName(ctx, s.name); err != nil {
		return err
	}
	if s.own, err = r.ownConfig(ctx, s.name); err != nil {
		return err
	}
	if p.exists(s.name) {
		if s.history, err = r.History(ctx, s.name, false); err != nil {
			return err
		}
	}

	numbers, err := r.api.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), s.name)
	if err != nil && !registryclient.IsNotFound(err) {
		return r.failed(err, "could not read subject %s", s.name)
	}
	s.highest = slices.Max(append(numbers, 0))

	lifts := slices.ContainsFunc(s.Versions, func(v DeclaredVersion) bool { return v.Unchecked })
	if s.Level == "" && s.own.hasMore && (s.own.level != "" || lifts) {
		p.Problems = append(p.Problems, fmt.Sprintf("%s: subject %s would lose its other settings with its level; "+
			"add the key compatibility", s.Versions[0].Place, s.name))
	}

	p.subjects[s.name] = s
	p.planLevel(s.name, s.own.level, s.Level)
	return nil
}

func (p *Plan) planLevel(subject, old, next string) {
	if old == next {
		return
	}

	p.Steps = append(p.Steps, Step{
		Subject: subject,
		Detail:  fmt.Sprintf("compatibility: %s -> %s", cmp.Or(old, "(default)"), cmp.Or(next, "(default)")),
		IsNew:   subject != "" && !p.exists(subject),
		Run:     func(ctx context.Context) error { return p.setLevel(ctx, subject, next) },
	})
}

func (p *Plan) setLevel(ctx context.Context, subject, name string) error {
	if name == "" {
		return p.registry.ResetLevel(ctx, subject)
	}

	level, err := ParseLevel(name)
	if err != nil {
		return err
	}
	return p.registry.SetLevel(ctx, subject, level)
}

// at returns the declared version at a position, after planning it and those before it.
func (p *Plan) at(ctx context.Context, s *plannedSubject, position int) (*plannedVersion, error) {
	for len(s.planned) < position {
		switch {
		case s.failed:
			return nil, errReported
		case s.busy:
			return nil, fmt.Errorf("its references lead back to subject %s", s.name)
		}

		v := &plannedVersion{DeclaredVersion: s.Versions[len(s.planned)]}
		s.busy = true
		err := p.planVersion(ctx, s, v)
		s.busy = false

		s.failed = err != nil
		if err == nil {
			s.planned = append(s.planned, v)
		} else if !errors.Is(err, errReported) {
			p.Problems = append(p.Problems, fmt.Sprintf("%s: subject %s: %v", v.Place, s.name, err))
		}
	}
	return s.planned[position-1], nil
}

func (p *Plan) planVersion(ctx context.Context, s *plannedSubject, v *plannedVersion) error {
	if err := p.resolveLinks(ctx, s, v); err != nil {
		return err
	}
	parsed, err := formats.Parse(v.Type, v.Text, v.imports)
	if err != nil {
		return fmt.Errorf("this is not a valid %s schema: %w", v.Type, err)
	}

	// The registry can only judge a schema whose references it has.
	var verdict Verdict
	if p.exists(s.name) && !slices.ContainsFunc(v.targets, func(t *plannedVersion) bool { return t.isNew }) {
		if verdict, err = p.registry.Check(ctx, s.name, v.draft()); err != nil {
			return err
		}
	}
	if verdict.Exists {
		v.number = *verdict.Version
		if len(s.planned) > 0 && s.planned[len(s.planned)-1].number > v.number {
			return fmt.Errorf("this is version %d, and the schema before it is new or later; "+
				"keep the registry's order, and add new versions at the end", v.number)
		}
		return nil
	}

	// Its verdict is about its own versions and level, so it counts only while this plan changes neither.
	isAccepted := verdict.Compatible && !slices.ContainsFunc(p.Steps, func(step Step) bool {
		return step.Subject == s.name || step.Subject == ""
	})
	if !isAccepted && !v.Unchecked {
		if err := p.checkLevel(ctx, s, parsed); err != nil {
			return err
		}
	}

	s.highest++
	s.added = append(s.added, parsed)
	v.number = s.highest
	v.isNew = true
	p.Steps = append(p.Steps, Step{
		Subject: s.name,
		Detail:  fmt.Sprintf("version %d: from %s", v.number, v.Place),
		IsNew:   !p.exists(s.name),
		Run:     func(ctx context.Context) error { return p.register(ctx, s, v) },
	})
	return nil
}

func (p *Plan) checkLevel(ctx context.Context, s *plannedSubject, next schema.Schema) error {
	var earlier []schema.Schema
	for _, old := range s.history {
		parsed, err := p.registry.parse(ctx, old, fmt.Sprint("version ", old.Version))
		if err != nil {
			return err
		}
		earlier = append(earlier, parsed)
	}

	level := cmp.Or(s.Level, p.defaultLevel)
	if messages := breaches(level, next, append(earlier, s.added...)); len(messages) > 0 {
		return fmt.Errorf("the schema is not compatible at the level %s: %s", level, strings.Join(messages, "; "))
	}
	return nil
}

// resolveLinks finds what a version references. As in Resolve, an import without a link means the subject of its name.
func (p *Plan) resolveLinks(ctx context.Context, s *plannedSubject, v *plannedVersion) error {
	for _, name := range importNames(v.Type, v.Text) {
		subject := strings.TrimPrefix(name, "./")
		isLinked := slices.ContainsFunc(v.Links, func(link Link) bool { return link.Name == name })
		if !isLinked && subject != s.name && (p.subjects[subject] != nil || p.exists(subject)) {
			v.Links = append(slices.Clip(v.Links), Link{Name: name, Subject: subject})
		}
	}

	for _, link := range v.Links {
		if link.Version+link.Position == 0 && len(s.planned) < len(s.Versions)-1 {
			return fmt.Errorf("this older version would change whenever subject %s does; "+
				"give it a reference with a position or a version", link.Subject)
		}

		link.Subject = registryclient.InContextOf(s.name, link.Subject)
		target, err := p.target(ctx, link)
		if err != nil {
			return err
		}
		p.Used[link.Subject] = true
		v.targets = append(v.targets, target)

		for _, next := range append(slices.Clip(target.imports), schema.Import{Name: link.Name, Text: target.Text}) {
			if !slices.ContainsFunc(v.imports, func(i schema.Import) bool { return i.Name == next.Name }) {
				v.imports = append(v.imports, next)
			}
		}
	}
	return nil
}

func (p *Plan) target(ctx context.Context, link Link) (*plannedVersion, error) {
	s := p.subjects[link.Subject]
	switch {
	case link.Position > 0 && (s == nil || link.Position > len(s.Versions)):
		return nil, fmt.Errorf("the files have no schema at position %d of subject %s", link.Position, link.Subject)
	case s != nil && link.Version == 0:
		return p.at(ctx, s, cmp.Or(link.Position, len(s.Versions)))
	case s != nil && link.Version > s.latest():
		for i := range s.Versions {
			if v, err := p.at(ctx, s, i+1); err != nil || v.number == link.Version {
				return v, err
			}
		}
	}

	found, err := p.registry.Get(ctx, link.Subject, cmp.Or(link.Version, Latest), false)
	if err != nil {
		return nil, err
	}

	v := &plannedVersion{DeclaredVersion: DeclaredVersion{Text: found.Schema}, number: found.Version}
	v.imports, err = p.registry.api.Imports(ctx, link.Subject, found.References)
	return v, err
}

func (v *plannedVersion) draft() Draft {
	d := Draft{File: v.Place, Text: v.Text, Type: v.Type}
	for i, link := range v.Links {
		ref := Reference{Name: link.Name, Subject: link.Subject, Version: v.targets[i].number}
		d.References = append(d.References, ref)
	}
	return d
}

func (p *Plan) register(ctx context.Context, s *plannedSubject, v *plannedVersion) (err error) {
	if v.Unchecked {
		if err := p.registry.SetLevel(ctx, s.name, sr.CompatNone); err != nil {
			return err
		}
		// After a crash, the next plan finds that the level differs.
		defer func() { err = cmp.Or(err, p.setLevel(context.WithoutCancel(ctx), s.name, s.Level)) }()
	}

	verdict, err := p.registry.Create(ctx, s.name, v.draft())
	if err != nil {
		return err
	}

	v.number = cmp.Or(client.Deref(verdict.Version), v.number)
	return verdict.Failure(v.Place)
}
