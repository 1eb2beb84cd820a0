package install

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/service/connect/install/maven"
)

const parallelDownloads = 6

// packagings are the files in which projects publish a plugin with its dependencies, best first.
var packagings = []maven.Artifact{
	{Classifier: "plugin", Type: "tar.gz"},
	{Classifier: "plugin", Type: "zip"},
	{Classifier: "package", Type: "tar.gz"},
	{Classifier: "package", Type: "zip"},
	{Classifier: "all"},
	{Classifier: "jar-with-dependencies"},
}

// provided are the dependencies that a plugin must get from the worker.
var provided = []maven.Artifact{
	{Group: "org.apache.kafka", Name: "kafka-clients"},
	{Group: "org.apache.kafka", Name: "connect-api"},
	{Group: "org.apache.kafka", Name: "connect-runtime"},
	{Group: "org.apache.kafka", Name: "connect-json"},
	{Group: "org.apache.kafka", Name: "connect-transforms"},
	{Group: "org.apache.kafka", Name: "connect-file"},
	{Group: "org.slf4j", Name: "slf4j-api"},
}

// fetch fills a folder from a file or from coordinates.
func (in *installer) fetch(ctx context.Context, source, folder string) (Plugin, error) {
	switch {
	case !isMissing(source):
		return in.fetchFile(ctx, source, folder)
	case strings.Contains(source, "://"):
		return Plugin{}, errors.New("a URL cannot be added; download the file, and add that")
	case !strings.Contains(source, ":") || strings.ContainsAny(source, `/\`):
		return Plugin{}, fmt.Errorf("%s: %w, and it is not GROUP:ARTIFACT:VERSION, nor one of the sets: %s",
			source, fs.ErrNotExist, in.setNames())
	}

	a, err := maven.ParseArtifact(source)
	if err != nil {
		return Plugin{}, err
	}
	in.Progress("fetching %s", a)

	err = in.fetchPackage(ctx, a, folder)
	if errors.Is(err, maven.ErrNotFound) {
		err = in.fetchWithDependencies(ctx, a, folder)
	}
	return Plugin{Name: a.Name, Version: a.Version, Source: a.String()}, err
}

func (in *installer) fetchFile(ctx context.Context, path, folder string) (Plugin, error) {
	p := Plugin{Source: absolute(path)}
	if info, err := os.Stat(path); err != nil {
		return p, err
	} else if !info.Mode().IsRegular() {
		return p, fmt.Errorf("%s is not a file; add a JAR or an archive, or name folders in plugin.path", path)
	}

	if in.SHA256 != "" {
		sum, err := sumFile(path)
		if err != nil {
			return p, err
		}
		if !strings.EqualFold(sum, in.SHA256) {
			return p, fmt.Errorf("%s has the wrong checksum %s instead of %s; download it again", path, sum, in.SHA256)
		}
	}
	if err := unpack(ctx, path, folder); err != nil {
		return p, fmt.Errorf("%s: %w", path, err)
	}

	p.Name, p.Version = splitFileName(path)
	readHubManifest(&p, folder)
	return p, nil
}

// readHubManifest takes the name and version from an archive of Confluent Hub. Other archives may have any
// file of that name, so it ignores one that it cannot read.
func readHubManifest(p *Plugin, folder string) {
	nested, _ := fs.Glob(os.DirFS(folder), "*/manifest.json") // the pattern is valid
	for _, name := range append(nested, "manifest.json") {
		var manifest struct{ Name, Version string }
		data, err := text.ReadFileBytes(filepath.Join(folder, name), maxEntryBytes)
		if err == nil && text.UnmarshalJSON(data, &manifest) == nil && manifest.Name != "" {
			p.Name = strings.TrimSpace(manifest.Name)
			p.Version = cmp.Or(manifest.Version, p.Version)
			return
		}
	}
}

// fetchPackage returns maven.ErrNotFound if the project has no file that includes its dependencies.
func (in *installer) fetchPackage(ctx context.Context, a maven.Artifact, folder string) error {
	candidates := packagings
	if a.Classifier != "" {
		candidates = []maven.Artifact{{Type: "tar.gz"}, {Type: "zip"}}
		if slices.Contains([]string{"all", "jar-with-dependencies", "shaded", "uber", "standalone"}, a.Classifier) {
			candidates = append(candidates, maven.Artifact{})
		}
	}

	for _, candidate := range candidates {
		packaged := a
		packaged.Classifier = cmp.Or(a.Classifier, candidate.Classifier)
		packaged.Type = candidate.Type

		path := filepath.Join(in.tx.dir, packaged.File())
		if err := in.client.Download(ctx, packaged, in.SHA256, path); errors.Is(err, maven.ErrNotFound) {
			continue
		} else if err != nil {
			return err
		}

		if err := unpack(ctx, path, folder); err != nil {
			return fmt.Errorf("%s: %w", packaged, err)
		}
		return os.Remove(path)
	}
	return maven.ErrNotFound
}

func (in *installer) fetchWithDependencies(ctx context.Context, a maven.Artifact, folder string) error {
	exclusions := slices.Clone(provided)
	for _, exclusion := range in.Exclude {
		group, name, _ := strings.Cut(exclusion, ":")
		exclusions = append(exclusions, maven.Artifact{Group: group, Name: cmp.Or(name, "*")})
	}

	jars, err := in.client.Resolve(ctx, []maven.Artifact{a}, exclusions)
	if err != nil {
		return err
	}
	_, err = downloadAll(ctx, in.client, jars, map[maven.Artifact]string{jars[0]: in.SHA256}, folder)
	return err
}

// downloadAll returns the names that the jars have in the folder. Those without a sum get the repository's check.
func downloadAll(
	ctx context.Context, client *maven.Client, jars []maven.Artifact, sums map[maven.Artifact]string, folder string,
) (names []string, err error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelDownloads)

	for _, jar := range jars {
		name := jar.File()
		if slices.Contains(names, name) {
			name = jar.Group + "." + name
		}
		names = append(names, name)
		group.Go(func() error { return client.Download(ctx, jar, sums[jar], filepath.Join(folder, name)) })
	}
	return names, group.Wait()
}

// splitFileName finds the name and version in a path such as "h2-2.3.232.jar" or "a-1.0-plugin (1).tar.gz".
func splitFileName(path string) (name, version string) {
	const pattern = `(?is)^(.*?)(?:-v?(\d+(?:\.\d.*?)?))?(?:-(?:plugin|package|all|jar-with-dependencies))?` +
		`(?: ?\(\d+\))?(?:\.(?:jar|zip|tgz|tar|tar\.gz))?$`
	match := regexp.MustCompile(pattern).FindStringSubmatch(filepath.Base(path))
	return strings.ReplaceAll(match[1], " ", "-"), match[2]
}

func sumFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()

	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return hex.EncodeToString(hash.Sum(nil)), err
}
