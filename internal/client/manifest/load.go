package manifest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
)

const (
	maxFileBytes = 64 << 20
	// maxShown is how many problems a failure lists.
	maxShown = 50
)

// Options say where Load finds what the files refer to.
type Options struct {
	// Stdin is the file "-".
	Stdin io.Reader
	// Environ has the variables for ${env:NAME}, as NAME=value.
	Environ []string
	// SecretsDir has secrets in files called NAME/KEY. It may be empty.
	SecretsDir string
}

// loader is one call of Load.
type loader struct {
	*Manifest
	Options

	documents []node
	visited   map[string]bool // real paths
	visits    int             // of nodes
	problems  []string
	reported  map[string]bool
	secrets   map[string][]node // Kubernetes' Secrets among the documents, by name
	cluster   string            // the first that a Strimzi resource names
}

// Load reads files, and the YAML files in and below directories. Its error lists all mistakes with their lines.
func Load(paths []string, o Options) (*Manifest, error) {
	l := &loader{
		Manifest: New(),
		Options:  o,
		visited:  map[string]bool{},
		reported: map[string]bool{},
		secrets:  map[string][]node{},
	}
	for _, path := range paths {
		if err := l.readPath(path); err != nil {
			return nil, failure.Input(err, "could not read %s", path)
		}
	}

	for _, document := range l.documents {
		if document.get("apiVersion").isPresent() {
			l.resource(document)
		} else {
			l.document(document)
		}
	}

	switch {
	case l.visits > maxVisits:
		l.problems = []string{fmt.Sprintf("the files have over %d values, counting each use of an alias", maxVisits)}
	case len(l.documents)+len(l.problems) == 0:
		l.report("found no YAML documents in " + strings.Join(paths, ", "))
	}
	return l.Manifest, Refusal(l.problems)
}

// Refusal returns the failure for some problems that were found before the first change, or nil if there are none.
func Refusal(problems []string) error {
	if len(problems) == 0 {
		return nil
	}

	why := strings.Join(problems[:min(len(problems), maxShown)], "\n")
	if len(problems) > maxShown {
		why += fmt.Sprintf("\nand %d more", len(problems)-maxShown)
	}
	return &failure.Error{
		Code: failure.CodeConfig,
		What: "nothing was changed, because of " + humanize.Count(len(problems), "problem"),
		Why:  why,
	}
}

func (l *loader) report(problem string) {
	if !l.reported[problem] {
		l.reported[problem] = true
		l.problems = append(l.problems, problem)
	}
}

func (l *loader) readPath(path string) error {
	if path == "-" {
		content, err := text.ReadAll(l.Stdin, maxFileBytes)
		l.parse("standard input", content)
		return err
	}

	if target, err := filepath.EvalSymlinks(path); err == nil { // a pipe has none
		if l.visited[target] {
			return nil
		}
		l.visited[target] = true
	}
	if isDir(path) {
		return l.readDir(path)
	}

	content, err := text.ReadFile(path, maxFileBytes)
	l.parse(path, content)
	return err
}

func (l *loader) readDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		name := strings.ToLower(entry.Name())
		path := filepath.Join(dir, entry.Name())
		isYAML := slices.Contains([]string{".yaml", ".yml"}, filepath.Ext(name))

		switch {
		case strings.HasPrefix(name, "."):
		case isYAML && strings.HasPrefix(name, "kustomization."):
			l.Warnings = append(l.Warnings, path+" is skipped; if it changes resources, apply the output of kustomize")
		case isYAML || isDir(path):
			if err := l.readPath(path); err != nil {
				return fmt.Errorf("%s: %w", entry.Name(), err)
			}
		}
	}
	return nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (l *loader) parse(file, content string) {
	if strings.TrimSpace(content) == "" {
		l.report(file + " is empty") // as a failed export leaves it
	}

	root := node{loader: l, place: Place{File: file}}
	decoder := yaml.NewDecoder(strings.NewReader(content))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			l.report(syntaxProblem(file, content, err))
			return
		}

		for _, top := range document.Content {
			l.add(root.child("a document", top.Line, top))
		}
	}
}

func syntaxProblem(file, content string, err error) string {
	reason := strings.TrimPrefix(err.Error(), "yaml: ")
	switch {
	case strings.HasPrefix(content, "```"):
		reason += "; remove the lines with Markdown's ```"
	case strings.Contains(content, "\n\t"):
		reason += "; indent with spaces, not tabs"
	case strings.Contains(content, "\u00a0"):
		reason += "; replace the file's no-break spaces with ordinary ones"
	}

	if numbered, ok := strings.CutPrefix(reason, "line "); ok {
		return file + ":" + numbered
	}
	return file + ": " + reason
}

// add keeps a document for later, when all Secrets are known.
func (l *loader) add(document node) {
	resources := []node{document}
	if strings.HasSuffix(document.get("kind").text(), "List") { // from kubectl get -o yaml
		resources = document.get("items").items()
	}

	for _, n := range resources {
		if n.get("kind").text() == "Secret" {
			name := n.get("metadata").get("name").text()
			l.secrets[name] = append(l.secrets[name], n)
		} else if n.is(yaml.MappingNode) {
			l.documents = append(l.documents, n)
		}
	}
}

// declare records where an object is, and reports a second one with its name.
func (l *loader) declare(section Section, name string, n node) {
	if name == "" {
		n.fail("a name among the %s is empty", section)
	}
	if l.Mentions(section, name) {
		n.fail("%s is also among the %s at %s; declare it once", name, section, l.Place(section, name, ""))
	}

	l.places[address{section, name, ""}] = n.place
}
