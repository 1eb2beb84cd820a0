//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"
)

// stepPrefix begins the comment that names the upgrade step of some differences, by its bold title in the changelog.
const stepPrefix = "# Step: "

// readDifferences returns the names of the results that may differ, by the ids of their cases. Each needs a reason, and a step
// in the changelog unless it differs by chance.
func readDifferences(path, changelogPath string) (map[string][]string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	changelog, err := os.ReadFile(changelogPath)
	if err != nil {
		return nil, err
	}

	listed := map[string][]string{}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		if !strings.HasPrefix(paragraph, "# ") {
			return nil, fmt.Errorf("%s: %.60q has no reason; begin its paragraph with a comment", path, paragraph)
		}

		hasStep := false
		for line := range strings.SplitSeq(paragraph, "\n") {
			id, name, _ := strings.Cut(line, " ")
			step, isStep := strings.CutPrefix(line, stepPrefix)

			switch {
			case isStep && !strings.Contains(string(changelog), "**"+step+"**"):
				return nil, fmt.Errorf("%s: %s has no step with the title %q", path, changelogPath, step)
			case id == "#":
				hasStep = hasStep || isStep
			case !hasStep && !strings.HasSuffix(name, varies):
				return nil, fmt.Errorf("%s: %q has no step in %s; name one with %q", path, line, changelogPath, stepPrefix+"TITLE")
			default:
				listed[id] = append(listed[id], name)
			}
		}
	}
	return listed, nil
}
