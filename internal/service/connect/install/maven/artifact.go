// Package maven downloads artifacts from Maven repositories, and resolves their run-time dependencies as Maven 3 does
// for a project that depends on them. It needs neither Maven nor Java.
package maven

import (
	"cmp"
	"fmt"
	"strings"
)

// Artifact names a file in a repository.
type Artifact struct {
	Group      string `xml:"groupId"`
	Name       string `xml:"artifactId"`
	Version    string `xml:"version"`
	Classifier string `xml:"classifier"`
	// Type is the file's extension. Empty means jar.
	Type string `xml:"type"`
}

// ParseArtifact parses GROUP:ARTIFACT:VERSION or GROUP:ARTIFACT:VERSION:CLASSIFIER.
func ParseArtifact(coordinates string) (Artifact, error) {
	parts := strings.Split(strings.TrimSpace(coordinates), ":")
	if len(parts) != 3 && len(parts) != 4 {
		return Artifact{}, fmt.Errorf("%q is not GROUP:ARTIFACT:VERSION", coordinates)
	}

	a := Artifact{Group: parts[0], Name: parts[1], Version: parts[2]}
	if len(parts) == 4 {
		a.Classifier = parts[3]
	}
	return a, a.validate()
}

// String returns the coordinates that ParseArtifact reads.
func (a Artifact) String() string {
	return strings.TrimSuffix(a.Group+":"+a.Name+":"+a.Version+":"+a.Classifier, ":")
}

// File returns the name of the artifact's file.
func (a Artifact) File() string {
	return strings.TrimSuffix(a.Name+"-"+a.Version+"-"+a.Classifier, "-") + "." + cmp.Or(a.Type, "jar")
}

// Path returns the file's path in a repository.
func (a Artifact) Path() string { return a.directory() + "/" + a.Version + "/" + a.File() }

func (a Artifact) directory() string { return strings.ReplaceAll(a.Group, ".", "/") + "/" + a.Name }

func (a Artifact) pom() Artifact {
	return Artifact{Group: a.Group, Name: a.Name, Version: a.Version, Type: "pom"}
}

// key is the same for all versions of an artifact.
func (a Artifact) key() Artifact {
	return Artifact{Group: a.Group, Name: a.Name, Classifier: a.Classifier, Type: cmp.Or(a.Type, "jar")}
}

// validate makes sure that each part is safe in a URL and in a file's name.
func (a Artifact) validate() error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-+"
	for _, part := range []string{a.Group, a.Name, a.Version, "-" + a.Classifier, "-" + a.Type} {
		if part == "" || part[0] == '.' || strings.Trim(part, allowed) != "" {
			return fmt.Errorf("%q is not GROUP:ARTIFACT:VERSION, each of letters, digits and . _ - +", a)
		}
	}
	return nil
}
