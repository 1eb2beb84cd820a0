package maven

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"io"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// javaVersion is the version for which profiles are activated.
const javaVersion = "17.0.1"

// pom is the part of a project's model that decides its dependencies.
type pom struct {
	XMLName xml.Name `xml:"project"`
	Artifact
	section
	Parent     *Artifact `xml:"parent"`
	Relocation *Artifact `xml:"distributionManagement>relocation"`
	Profiles   []profile `xml:"profiles>profile"`
}

// section is what both a project and a profile may have.
type section struct {
	Properties struct {
		List []property `xml:",any"`
	} `xml:"properties"`
	Dependencies []dependency `xml:"dependencies>dependency"`
	Managed      []dependency `xml:"dependencyManagement>dependencies>dependency"`
}

type property struct {
	XMLName xml.Name
	Value   string `xml:",chardata"`
}

type dependency struct {
	Artifact
	Scope      string     `xml:"scope"`
	Optional   string     `xml:"optional"`
	Exclusions []Artifact `xml:"exclusions>exclusion"`
}

type profile struct {
	section
	Default  string    `xml:"activation>activeByDefault"`
	JDK      string    `xml:"activation>jdk"`
	Property string    `xml:"activation>property>name"`
	Value    string    `xml:"activation>property>value"`
	Family   string    `xml:"activation>os>family"`
	System   string    `xml:"activation>os>name"`
	Arch     string    `xml:"activation>os>arch"`
	File     *struct{} `xml:"activation>file"`
}

// parsePOM reads a POM, and applies its active profiles.
func parsePOM(data []byte) (pom, error) {
	var p pom
	if err := decodeXML(data, &p); err != nil {
		return p, err
	}

	active := slices.DeleteFunc(slices.Clone(p.Profiles), func(f profile) bool { return !f.isActive() })
	if len(active) == 0 {
		active = slices.DeleteFunc(p.Profiles, func(f profile) bool { return strings.TrimSpace(f.Default) != "true" })
	}
	for _, f := range active {
		p.Properties.List = append(p.Properties.List, f.Properties.List...)
		p.Dependencies = append(p.Dependencies, f.Dependencies...)
		p.Managed = append(p.Managed, f.Managed...)
	}

	p.Dependencies = keepLast(p.Dependencies)
	p.Managed = keepLast(p.Managed)
	return p, nil
}

// decodeXML ignores the declared character set, because coordinates are ASCII.
func decodeXML(data []byte, v any) error {
	d := xml.NewDecoder(transform.NewReader(bytes.NewReader(data), unicode.BOMOverride(unicode.UTF8.NewDecoder())))
	d.Entity = xml.HTMLEntity
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	return d.Decode(v)
}

// keepLast puts the last declaration of each artifact in the place of the first.
func keepLast(all []dependency) (kept []dependency) {
	index := map[Artifact]int{}
	for _, d := range all {
		if i, ok := index[d.key()]; ok {
			kept[i] = d
			continue
		}
		index[d.key()] = len(kept)
		kept = append(kept, d)
	}
	return kept
}

// keepFirst removes later declarations of each artifact, in place.
func keepFirst(all []dependency) []dependency {
	seen := map[Artifact]bool{}
	return slices.DeleteFunc(all, func(d dependency) bool {
		repeated := seen[d.key()]
		seen[d.key()] = true
		return repeated
	})
}

// inherit adds what the project does not override.
func (p *pom) inherit(parent pom) {
	p.Group = cmp.Or(p.Group, p.Parent.Group)
	p.Version = cmp.Or(p.Version, p.Parent.Version)
	p.Properties.List = slices.Concat(parent.Properties.List, p.Properties.List)
	p.Dependencies = slices.Concat(p.Dependencies, parent.Dependencies)
	p.Managed = slices.Concat(p.Managed, parent.Managed)
}

// interpolate replaces references to properties. It copies what it changes, because children share it.
func (p *pom) interpolate() {
	v := variables{}
	v.define("", p.Artifact)
	for _, property := range p.Properties.List {
		v[property.XMLName.Local] = property.Value
	}
	v.define("project.", p.Artifact)
	v.define("pom.", p.Artifact)
	if p.Parent != nil {
		v.define("project.parent.", *p.Parent)
		v.define("parent.", *p.Parent)
	}

	p.Dependencies = v.dependencies(p.Dependencies)
	p.Managed = v.dependencies(p.Managed)
	if p.Relocation != nil {
		p.Relocation = new(v.artifact(*p.Relocation))
	}
}

// isActive reports whether the profile has conditions, and all hold on this system with no properties set.
func (f profile) isActive() bool {
	if f.File != nil || f.JDK+f.Property+f.Family+f.System+f.Arch == "" {
		return false
	}

	systems := map[string][]string{"darwin": {"mac", "mac os x", "unix"}, "linux": {"unix"}}[runtime.GOOS]
	isSystem := func(name string) bool { return name == runtime.GOOS || slices.Contains(systems, name) }
	isArch := func(name string) bool { return name == strings.Replace(runtime.GOARCH, "arm64", "aarch64", 1) }
	isJava := func(spec string) bool { return strings.HasPrefix(javaVersion, spec) || inRange(javaVersion, spec) }
	isSet := func(string) bool { return false }

	return holds(f.JDK, isJava) && holds(cmp.Or(f.Value, f.Property), isSet) &&
		holds(f.Family, isSystem) && holds(f.System, isSystem) && holds(f.Arch, isArch)
}

// holds tests a condition that may be empty, or negated with "!".
func holds(condition string, test func(string) bool) bool {
	name, negated := strings.CutPrefix(strings.ToLower(strings.TrimSpace(condition)), "!")
	return name == "" || test(name) != negated
}

// variables are the values of ${NAME}.
type variables map[string]string

func (v variables) define(prefix string, a Artifact) {
	v[prefix+"groupId"] = a.Group
	v[prefix+"artifactId"] = a.Name
	v[prefix+"version"] = a.Version
}

// expand leaves unknown and circular references in place, so that they fail only where they are needed.
func (v variables) expand(s string) string {
	const maxReferences, maxBytes = 32, 1024
	for range maxReferences {
		before, rest, _ := strings.Cut(s, "${")
		name, after, closed := strings.Cut(rest, "}")
		value, known := v[name]
		if !closed || !known || len(s)+len(value) > maxBytes {
			break
		}
		s = before + strings.TrimSpace(value) + after
	}
	return strings.TrimSpace(s)
}

func (v variables) artifact(a Artifact) Artifact {
	return Artifact{
		Group:      v.expand(a.Group),
		Name:       v.expand(a.Name),
		Version:    v.expand(a.Version),
		Classifier: v.expand(a.Classifier),
		Type:       v.expand(a.Type),
	}
}

func (v variables) dependencies(all []dependency) (expanded []dependency) {
	for _, d := range all {
		next := dependency{Artifact: v.artifact(d.Artifact), Scope: v.expand(d.Scope), Optional: v.expand(d.Optional)}
		for _, exclusion := range d.Exclusions {
			next.Exclusions = append(next.Exclusions, v.artifact(exclusion))
		}
		expanded = append(expanded, next)
	}
	return keepFirst(expanded)
}
