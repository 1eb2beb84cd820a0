package run

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/properties"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/sql"
)

// reserveNodeFiles denies connectors access to the data and the keys of the node beside their worker.
func reserveNodeFiles(w *spec.Worker, cfg nodeconfig.Config) {
	w.Reserve(cfg.Dirs()...)
	w.Reserve(cfg.Services[nodeconfig.SQL][sql.KeyStateDir])

	w.ReserveFilesOf(cfg.Static)
	for _, service := range cfg.Services {
		w.ReserveFilesOf(service)
	}
}

// reserveUserFiles denies connectors access to the user's profiles, and to the default places for the state of queries
// and streams.
func reserveUserFiles(w *spec.Worker, a *app.App) {
	if profiles := a.ProfilesPath(); profiles != "" {
		w.Reserve(filepath.Dir(profiles))
	}

	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	for _, name := range []string{"klamm", "klamm-sql", "klamm-streams"} {
		w.Reserve(filepath.Join(cache, name))
	}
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
