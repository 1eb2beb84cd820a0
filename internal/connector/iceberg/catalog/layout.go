package catalog

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"uuid"

	"github.com/klamm/klamm/connect"
)

const (
	dataDir     = "data"
	metadataDir = "metadata"
	// fileSuffix follows the stem in the name of a metadata file.
	fileSuffix = ".metadata.json"
	// droppedHint is the hint of a table whose files are being deleted.
	droppedHint = "dropped"
	// maxNameBytes is what file systems allow for the name of a directory.
	maxNameBytes = 255
)

var (
	// ownStem matches the stems of this catalog's metadata files. Most other catalogs name theirs alike.
	ownStem = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(\d{5,18})-[0-9a-f-]{36}(\.gz)?$`)
	})
	// hadoopStem and hadoopHint match the file stems and hints that Java's Hadoop catalog writes.
	hadoopStem = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^v(\d{1,18})(\.gz)?$`)
	})
	hadoopHint = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\d+$`)
	})
)

// tableDir is the location of a table in the default catalog.
type tableDir string

// dirOf returns the location of a table in a warehouse.
func dirOf(warehouse string, name connect.TableName) (tableDir, error) {
	if err := checkName(name); err != nil {
		return "", err
	}

	elements := append(slices.Clone(name.Namespace), name.Name)
	for i, element := range elements {
		if len(element) > maxNameBytes || element[0] == '.' || strings.ContainsAny(element, `/\:?#%*`) {
			return "", fmt.Errorf(`%.50q cannot name a directory; `+
				`use at most 255 bytes, no leading period, and none of / \ : ? # %% *`, element)
		}

		// a.b.data would be inside the table a.b, whose maintenance deletes the files that it does not know.
		if i >= 2 && isTableSubdir(element) {
			return "", fmt.Errorf("it could be among the files of the table %s; use another name than %s",
				strings.Join(elements[:i], "."), element)
		}
	}

	return tableDir(warehouse + "/" + strings.Join(elements, "/")), nil
}

// checkName refuses what no catalog could keep.
func checkName(name connect.TableName) error {
	isBad := func(element string) bool {
		return element == "" || element == "." || element == ".." || strings.ContainsFunc(element, unicode.IsControl)
	}

	if len(name.Namespace) == 0 || isBad(name.Name) || slices.ContainsFunc(name.Namespace, isBad) {
		return errors.New("expected NAMESPACE.TABLE, without empty parts and control characters")
	}
	return nil
}

// isTableSubdir ignores case, as some file systems do.
func isTableSubdir(element string) bool {
	return strings.EqualFold(element, dataDir) || strings.EqualFold(element, metadataDir)
}

func (d tableDir) subdir(name string) string { return string(d) + "/" + name }

func (d tableDir) hint() string { return d.subdir(metadataDir) + "/version-hint.text" }

func (d tableDir) file(stem string) string { return d.subdir(metadataDir) + "/" + stem + fileSuffix }

// scratch returns a location that nobody else uses.
func (d tableDir) scratch() string {
	return d.subdir(metadataDir) + "/" + uuid.NewV4().String() + ".check"
}

// stemOf returns the stem of a metadata file of this table, or "" for any other location.
func (d tableDir) stemOf(location string) string {
	name, isInside := strings.CutPrefix(location, d.subdir(metadataDir)+"/")
	stem, isMetadata := strings.CutSuffix(name, fileSuffix)
	if !isInside || !isMetadata {
		return ""
	}

	return stem
}

func newStem(number int64) string { return fmt.Sprintf("%05d-%s", number, uuid.NewV4()) }

// numberOf returns the number in a stem, or -1 if the pattern does not match it.
func numberOf(pattern *regexp.Regexp, stem string) int64 {
	match := pattern.FindStringSubmatch(stem)
	if match == nil {
		return -1
	}

	number, _ := strconv.ParseInt(match[1], 10, 64) // the patterns limit its digits
	return number
}
