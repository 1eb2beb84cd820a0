package tidy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const advisoriesPage = "docs/reference/advisories.md"

func TestTheChangelogBeginsWithALinkToTheAdvisories(t *testing.T) {
	intro, _ := readReleases(t, "CHANGELOG.md")
	if !strings.Contains(intro, "("+advisoriesPage+")") {
		t.Errorf("CHANGELOG.md must link to %s before the first release", advisoriesPage)
	}
}

func TestEachReleaseBeginsWithWhatIsNew(t *testing.T) {
	upgradeSteps := regexp.MustCompile(`^\*\*(Before you|How to upgrade)`)

	_, releases := readReleases(t, "CHANGELOG.md")
	for release, changes := range releases {
		if upgradeSteps.MatchString(changes) {
			t.Errorf("%s must begin with what is new; move the steps for an upgrade to its end", release)
		}
		if strings.Contains(changes, "**Data of earlier releases") || strings.Contains(changes, "*Check:*") {
			t.Errorf("%s lists data that may be wrong; move that to %s", release, advisoriesPage)
		}
	}
}

func TestEachReleaseHasAdvisoriesWithChecks(t *testing.T) {
	_, releases := readReleases(t, "CHANGELOG.md")
	delete(releases, "0.1.0") // no release came before it

	_, advisories := readReleases(t, advisoriesPage)
	for release := range releases {
		entries := strings.Split("\n"+advisories[release], "\n- ")[1:]
		if len(entries) == 0 && !strings.HasPrefix(advisories[release], "None is known.") {
			t.Errorf(`%s needs a section %s with the data that may be wrong, or "None is known."`, advisoriesPage, release)
		}

		for _, entry := range entries {
			if !strings.Contains(entry, "*Check:*") {
				t.Errorf("this advisory of %s does not say how to check the data:\n%s", release, entry)
			}
		}
	}
}

// readReleases returns the text before a page's first release, and the text below each release's heading.
func readReleases(t *testing.T, page string) (intro string, releases map[string]string) {
	t.Helper()

	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}

	sections := strings.Split(string(text), "\n## ")
	if len(sections) < 2 {
		t.Fatalf("%s lists no releases", page)
	}

	releases = map[string]string{}
	for _, section := range sections[1:] {
		release, body, _ := strings.Cut(section, "\n")
		releases[release] = strings.TrimSpace(body)
	}
	return sections[0], releases
}
