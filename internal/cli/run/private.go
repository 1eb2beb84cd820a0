package run

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/service/sql"
)

// nodeFiles returns the paths with a node's data, and the configurations that name its keys. Connectors must reach neither.
func nodeFiles(cfg nodeconfig.Config) (paths []string, configs []map[string]string) {
	paths = append(slices.Clone(cfg.Dirs()), cfg.Services[services.SQL][sql.KeyStateDir])
	configs = append(slices.Collect(maps.Values(cfg.Services)), cfg.Static, cfg.SharedServiceKeys)
	return paths, configs
}

// userFiles returns the user's profiles, and the default places for the state of queries and streams. Connectors must not reach
// them.
func userFiles(a *app.App) (paths []string) {
	if profiles := a.ProfilesPath(); profiles != "" {
		paths = append(paths, filepath.Dir(profiles))
	}

	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	for _, name := range []string{"klamm", "klamm-sql", "klamm-streams"} {
		paths = append(paths, filepath.Join(cache, name))
	}
	return paths
}

// configFiles returns a configuration file, which may be "", and the files from which config providers take its secrets.
func configFiles(file string, environ, overrides []string) []string {
	values := slices.Concat(environ, overrides)
	if f, err := properties.ReadFile(file); err == nil {
		values = slices.AppendSeq(values, maps.Values(f.Map()))
	}

	files := []string{file}
	for _, value := range values {
		files = append(files, properties.ReferencedFiles(value)...)
	}
	return files
}
