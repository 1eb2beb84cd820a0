// Package install keeps Java's plugins and Apache's worker in a directory, and finds their classes without Java.
//
// The directory has this layout:
//
//	klamm-layout                      the layout's version
//	worker/                           Apache's worker, or only the path of an installation
//	plugins/NAME/                     a plugin
//	plugins/NAME/klamm-added/NAME/    a library that only this plugin sees
//	libraries/NAME/                   a library on the worker's class path
//	klamm-staging/                    a change in progress; see transaction
//
// Each installed folder describes itself in klamm-plugin.json.
package install

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

const (
	layoutVersion = "1"
	layoutFile    = "klamm-layout"
	recordFile    = "klamm-plugin.json"
	pluginsDir    = "plugins"
	librariesDir  = "libraries"
	addedDir      = "klamm-added"
)

var errNoHome = errors.New("this user has no home directory for plugins; set KLAMM_PLUGINS to a directory")

// Home is a directory of plugins. It need not exist. With an empty Dir, nothing is installed and nothing can be.
type Home struct{ Dir string }

// Plugin describes something that was added.
type Plugin struct {
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	// Source is the Maven coordinates or the absolute path that it came from, or the source of a Set.
	Source string `json:"source"`
	// Library is set if it has no class that Connect loads as a plugin, or was put into a plugin.
	Library bool `json:"library,omitempty"`
	// Into names the plugin that holds the library, if any.
	Into string `json:"into,omitempty"`
	// Connectors are the classes of its connectors.
	Connectors []string `json:"connectors,omitempty"`
}

// DefaultHome returns $KLAMM_PLUGINS, or else klamm/plugins in the user's data directory.
func DefaultHome() Home { return HomeFrom(os.Getenv) }

// HomeFrom is like DefaultHome, with another environment.
func HomeFrom(env func(string) string) Home {
	if dir := env("KLAMM_PLUGINS"); dir != "" {
		return Home{Dir: dir}
	}

	data := cmp.Or(env("XDG_DATA_HOME"), env("LOCALAPPDATA"))
	switch {
	case data != "":
	case env("HOME") == "":
		return Home{}
	case runtime.GOOS == "darwin":
		data = filepath.Join(env("HOME"), "Library", "Application Support")
	default:
		data = filepath.Join(env("HOME"), ".local", "share")
	}
	return Home{Dir: filepath.Join(data, "klamm", "plugins")}
}

// PluginPath returns an entry for Java's plugin.path. It holds one folder for each plugin, and may not exist.
func (h Home) PluginPath() string { return h.path(pluginsDir) }

// Libraries returns the jars that every plugin should see. They belong on the class path after those of Worker.
func (h Home) Libraries() ([]string, error) {
	if err := h.open(); err != nil {
		return nil, err
	}
	found := locate(h.path(librariesDir))
	return found.jars, errors.Join(found.errs...)
}

// Installed returns the plugins, each followed by its own libraries, and then the shared libraries.
func (h Home) Installed() ([]Plugin, error) {
	if err := h.open(); err != nil {
		return nil, err
	}

	plugins, err := h.list(pluginsDir, Plugin{})
	if err != nil {
		return nil, err
	}
	libraries, err := h.list(librariesDir, Plugin{Library: true})
	return append(plugins, libraries...), err
}

// list describes the entries of a folder, also those that were copied there by hand. kind has their Library and Into.
func (h Home) list(dir string, kind Plugin) (all []Plugin, err error) {
	entries, err := os.ReadDir(h.path(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for _, entry := range entries {
		p := Plugin{Source: h.path(dir, entry.Name())}
		if entry.IsDir() {
			err := readJSON(h.path(dir, entry.Name(), recordFile), &p)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
		p.Name = entry.Name()
		p.Library = kind.Library
		p.Into = kind.Into
		all = append(all, p)

		if entry.IsDir() && !p.Library {
			added, err := h.list(filepath.Join(p.dir(), addedDir), Plugin{Library: true, Into: p.Name})
			if err != nil {
				return nil, err
			}
			all = append(all, added...)
		}
	}
	return all, nil
}

// open refuses an unknown layout, and completes a change that was interrupted after its commit.
func (h Home) open() error {
	data, err := os.ReadFile(h.path(layoutFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}

	if version := strings.TrimSpace(string(data)); version != layoutVersion {
		return fmt.Errorf("the plugins in %s have layout %.20q, and this release reads layout %s; "+
			"upgrade Klamm, or use another directory", h.Dir, version, layoutVersion)
	}
	return h.applyJournal()
}

// path returns an absolute path, because Java's worker may run in another directory.
func (h Home) path(parts ...string) string {
	if h.Dir == "" {
		return ""
	}
	return filepath.Join(absolute(h.Dir), filepath.Join(parts...))
}

// ID returns the name by which Remove knows it: NAME, or PLUGIN/NAME for a library in a plugin.
func (p Plugin) ID() string { return strings.TrimPrefix(p.Into+"/"+p.Name, "/") }

// dir returns its folder, relative to the home.
func (p Plugin) dir() string {
	switch {
	case p.Into != "":
		return filepath.Join(pluginsDir, p.Into, addedDir, p.Name)
	case p.Library:
		return filepath.Join(librariesDir, p.Name)
	}
	return filepath.Join(pluginsDir, p.Name)
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

func readJSON(path string, v any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

func writeJSON(path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(data, '\n'), 0o644)
}
