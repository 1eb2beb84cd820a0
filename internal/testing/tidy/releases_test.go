package tidy

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/releases"
)

// namedRelease matches a release of Klamm in prose, and captures its minor number. A plain number such as 0.5 has none of these
// words before it.
var namedRelease = regexp.MustCompile(
	`(?i)\b(?:releases?|klamm|version|brokers?|servers?|nodes?|before|since|from|in|of|or|to)\s+0\.(\d+)\b(?:[^.]|\.\D|\.?$)`)

// notReleases are the phrases in which such a number is something else.
var notReleases = []string{"100/s or 0.5", "up to 0.2 s", "Kafka before 0.9"}

// Today's code deals with releases.Oldest and later ones. What reads older data is in one place in each package.
func TestOnlyUpgradeFilesNameUnsupportedReleases(t *testing.T) {
	oldest, err := strconv.Atoi(strings.TrimPrefix(releases.Oldest, "0."))
	if err != nil {
		t.Fatal(err)
	}

	files(t, root, func(path string, file *ast.File, set *token.FileSet) {
		if filepath.Base(path) == "upgrade.go" || !isProduct(path) {
			return
		}

		check := func(at token.Pos, text string) {
			for _, phrase := range notReleases {
				text = strings.ReplaceAll(text, phrase, "")
			}
			for _, m := range namedRelease.FindAllStringSubmatch(text, -1) {
				if minor, _ := strconv.Atoi(m[1]); minor < oldest && len(m[1]) == 1 {
					t.Errorf("%s names release 0.%d; delete what exists for its nodes and programs, and move what reads its "+
						"data to upgrade.go", set.Position(at), minor)
				}
			}
		}

		for _, comment := range file.Comments {
			check(comment.Pos(), comment.Text())
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				check(literal.Pos(), literal.Value)
			}
			return true
		})
	})
}

func isProduct(path string) bool {
	relative := strings.TrimPrefix(filepath.ToSlash(path), root+"/")
	for _, harness := range []string{"bench/", "interop/", "release/", "internal/testing/"} {
		if strings.HasPrefix(relative, harness) {
			return false
		}
	}
	return true
}
