package maven

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	maxDepth = 32   // of parents, imports and relocations
	maxPOMs  = 5000 // that one resolution reads
)

// resolver keeps the POMs of one resolution.
type resolver struct {
	client    *Client
	inherited map[Artifact]pom
	effective map[Artifact]pom
}

// edge is a dependency with the exclusions of its whole path.
type edge struct {
	dependency
	from        string // the artifact that needs it; empty for a root
	relocations int
}

// Resolve returns the jars of the roots and of their run-time dependencies. Of several versions, the one nearest to a
// root wins. Dependencies with the group and name of an exclusion are left out; either may be "*".
func (c *Client) Resolve(ctx context.Context, roots, exclusions []Artifact) ([]Artifact, error) {
	r := resolver{client: c, inherited: map[Artifact]pom{}, effective: map[Artifact]pom{}}

	var queue []edge
	for _, root := range roots {
		queue = append(queue, edge{dependency: dependency{Artifact: root, Exclusions: exclusions}})
	}

	var jars []Artifact
	seen := map[Artifact]bool{}
	for len(queue) > 0 {
		e := queue[0]
		queue = queue[1:]
		if seen[e.key()] {
			continue
		}

		project, err := r.visit(ctx, &e)
		if err != nil && e.from != "" {
			err = fmt.Errorf("a dependency of %s: %w", e.from, err)
		}
		if err != nil {
			return nil, err
		}

		if e.relocate(project.Relocation) {
			queue = slices.Insert(queue, 0, e)
			continue
		}

		seen[e.key()] = true
		if jar, ok := e.jar(); ok && !slices.Contains(jars, jar) {
			jars = append(jars, jar)
		}
		for _, d := range project.Dependencies {
			if e.needs(d) {
				d.Exclusions = slices.Concat(e.Exclusions, d.Exclusions)
				queue = append(queue, edge{dependency: d, from: e.String()})
			}
		}
	}
	return jars, nil
}

// visit chooses the version of a dependency, and returns its project.
func (r *resolver) visit(ctx context.Context, e *edge) (project pom, err error) {
	if isRange(e.Version) {
		if e.Version, err = r.newest(ctx, e.Artifact); err != nil {
			return project, err
		}
	}
	return r.effectivePOM(ctx, e.pom(), e.relocations)
}

// newest returns the highest released version in an artifact's range.
func (r *resolver) newest(ctx context.Context, a Artifact) (string, error) {
	if !strings.Contains(a.Version, ",") {
		return strings.Trim(a.Version, "[] "), nil
	}
	if err := (Artifact{Group: a.Group, Name: a.Name, Version: "0"}).validate(); err != nil {
		return "", err
	}

	var metadata struct {
		Versions []string `xml:"versioning>versions>version"`
	}
	for _, repository := range r.client.repositories {
		var data bytes.Buffer
		err := get(ctx, repository.JoinPath(a.directory(), "maven-metadata.xml"), &data, maxDocumentBytes)
		if err == nil {
			err = decodeXML(data.Bytes(), &metadata) // appends
		}
		if err != nil && !errors.Is(err, ErrNotFound) {
			return "", fmt.Errorf("list the versions of %s: %w", a, err)
		}
	}

	versions := slices.DeleteFunc(metadata.Versions, func(v string) bool {
		return !inRange(v, a.Version) || strings.HasSuffix(v, "-SNAPSHOT")
	})
	if len(versions) == 0 {
		return "", fmt.Errorf("a version of %s was %w", a, ErrNotFound)
	}
	return slices.MaxFunc(versions, compareVersions), nil
}

// effectivePOM returns a project with its properties, imports and managed versions applied.
func (r *resolver) effectivePOM(ctx context.Context, a Artifact, depth int) (pom, error) {
	if p, ok := r.effective[a]; ok && depth <= maxDepth {
		return p, nil
	}
	p, err := r.inheritedPOM(ctx, a, depth)
	if err != nil {
		return p, err
	}
	p.interpolate()

	var own, imported []dependency
	for _, d := range p.Managed {
		if d.Scope != "import" || d.Type != "pom" {
			own = append(own, d)
			continue
		}
		bom, err := r.effectivePOM(ctx, d.pom(), depth+1)
		if err != nil {
			return p, err
		}
		imported = append(imported, bom.Managed...)
	}
	p.Managed = keepFirst(append(own, imported...))

	for i := range p.Dependencies {
		p.Dependencies[i].complete(p.Managed)
	}
	r.effective[a] = p
	return p, nil
}

// inheritedPOM returns a project with what its parents add. References stay, because a child may override properties.
func (r *resolver) inheritedPOM(ctx context.Context, a Artifact, depth int) (pom, error) {
	if depth > maxDepth || len(r.inherited) > maxPOMs {
		return pom{}, fmt.Errorf("%s is part of a cycle of POMs, or there are more than %d", a, maxPOMs)
	}
	if p, ok := r.inherited[a]; ok {
		return p, nil
	}

	var data bytes.Buffer
	if err := r.client.fetch(ctx, a, "", &data, maxDocumentBytes); err != nil {
		return pom{}, err
	}
	p, err := parsePOM(data.Bytes())
	if err != nil {
		return p, fmt.Errorf("read the POM of %s: %w", a, err)
	}

	if p.Parent != nil {
		parent, err := r.inheritedPOM(ctx, variables{}.artifact(*p.Parent).pom(), depth+1)
		if err != nil {
			return p, err
		}
		p.inherit(parent)
	}
	r.inherited[a] = p
	return p, nil
}

// complete takes what a dependency leaves open from its managed declaration.
func (d *dependency) complete(managed []dependency) {
	i := slices.IndexFunc(managed, func(m dependency) bool { return m.key() == d.key() })
	if i < 0 {
		return
	}

	d.Version = cmp.Or(d.Version, managed[i].Version)
	d.Scope = cmp.Or(d.Scope, managed[i].Scope)
	if len(d.Exclusions) == 0 {
		d.Exclusions = managed[i].Exclusions
	}
}

// relocate follows a relocation, and reports whether it leads elsewhere.
func (e *edge) relocate(to *Artifact) bool {
	if to == nil {
		return false
	}

	before := e.Artifact
	e.Group = cmp.Or(to.Group, e.Group)
	e.Name = cmp.Or(to.Name, e.Name)
	e.Version = cmp.Or(to.Version, e.Version)
	e.relocations++
	return e.Artifact != before
}

// needs reports whether one of the artifact's dependencies is needed at run time.
func (e *edge) needs(d dependency) bool {
	excluded := slices.ContainsFunc(e.Exclusions, func(x Artifact) bool {
		return (x.Group == "*" || x.Group == d.Group) && (x.Name == "*" || x.Name == d.Name)
	})
	atRunTime := d.Scope == "" || d.Scope == "compile" || d.Scope == "runtime"
	return atRunTime && !excluded && !strings.EqualFold(d.Optional, "true")
}

// jar returns the file that the dependency adds to a class path, if any.
func (e *edge) jar() (Artifact, bool) {
	jar := e.Artifact
	jar.Type = ""
	if e.Type == "test-jar" {
		jar.Classifier = cmp.Or(jar.Classifier, "tests")
	}
	return jar, slices.Contains([]string{"", "jar", "bundle", "test-jar", "ejb", "maven-plugin"}, e.Type)
}
