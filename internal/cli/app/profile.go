package app

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/text"
)

// profilesVersion is the format version of the profiles file.
const profilesVersion = 1

// Profile is a named cluster with the settings to connect to it.
type Profile struct {
	// Brokers are host:port.
	Brokers []string `yaml:"brokers" json:"brokers"`
	// Registry is the URL of the cluster's schema registry, or several with commas.
	Registry string `yaml:"registry,omitempty" json:"registry"`
	// Connect and SQL are the URLs of the cluster's Connect workers and SQL servers, with commas. They get the profile's login.
	Connect string `yaml:"connect,omitempty" json:"connect"`
	SQL     string `yaml:"sql,omitempty" json:"sql"`
	// Properties are client properties, named as in librdkafka or Java. Values can refer to a secret: see Secret.
	Properties map[string]string `yaml:"properties,omitempty" json:"properties"`
	// Protect means that destructive commands need --confirm NAME.
	Protect bool `yaml:"protect,omitempty" json:"protect"`
	// Colour marks the cluster on a terminal: red, yellow, green, blue, or empty for none.
	Colour string `yaml:"colour,omitempty" json:"colour"`
}

// Profiles is the profiles file, ~/.config/klamm/config.yaml. Only its owner can read it.
type Profiles struct {
	Version int                `yaml:"version"`
	Current string             `yaml:"current,omitempty"`
	All     map[string]Profile `yaml:"profiles"`

	path string
}

// Names returns the names of all profiles, sorted.
func (p *Profiles) Names() []string { return slices.Sorted(maps.Keys(p.All)) }

// Path returns the path of the file, which need not exist yet.
func (p *Profiles) Path() string { return p.path }

// configDir returns the directory of the user's settings, or "" if the environment names no home directory.
func (a *App) configDir() string {
	if d := a.Env("XDG_CONFIG_HOME"); d != "" {
		return filepath.Join(d, "klamm")
	}
	for _, home := range []string{"HOME", "USERPROFILE"} {
		if d := a.Env(home); d != "" {
			return filepath.Join(d, ".config", "klamm")
		}
	}
	return ""
}

// ProfilesPath returns the path of the profiles file, which need not exist yet, or "" if the environment names no home
// directory.
func (a *App) ProfilesPath() string {
	if dir := a.configDir(); dir != "" {
		return filepath.Join(dir, "config.yaml")
	}
	return ""
}

// Profiles reads the profiles file. If it does not exist, there are no profiles.
func (a *App) Profiles() (*Profiles, error) {
	p := &Profiles{Version: profilesVersion, All: map[string]Profile{}, path: a.ProfilesPath()}
	if p.path == "" {
		return p, nil
	}
	b, err := ReadProfilesFile(p.path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return nil, failure.Input(err, "could not read the profiles")
	}
	if err := ParseProfiles(b, p); err != nil {
		f := failure.Input(err, "the profiles file %s is invalid", p.path)
		f.Try = "klamm profile edit"
		return nil, f
	}
	return p, nil
}

// ReadProfilesFile returns the bytes of a profiles file, or an error if it is too large.
func ReadProfilesFile(path string) ([]byte, error) { return text.ReadFileBytes(path, text.MaxConfig) }

// ParseProfiles parses a profiles file into p. It refuses unknown fields and invalid profiles.
func ParseProfiles(b []byte, p *Profiles) error {
	content, err := text.Decode(b)
	if err != nil {
		return err
	}
	d := yaml.NewDecoder(strings.NewReader(content))
	d.KnownFields(true)
	if err := d.Decode(p); err != nil {
		return err
	}
	if p.Version != profilesVersion {
		return fmt.Errorf("unknown version %d; this klamm reads version %d", p.Version, profilesVersion)
	}
	if p.All == nil {
		p.All = map[string]Profile{}
	}
	for _, name := range p.Names() {
		if err := p.All[name].Check(); err != nil {
			return fmt.Errorf("profile %s: %w", name, err)
		}
	}
	if _, ok := p.All[p.Current]; p.Current != "" && !ok {
		return fmt.Errorf("the current profile, %s, does not exist", p.Current)
	}
	return nil
}

// Check refuses a profile that could not be used to connect. It does not look up secrets.
func (p Profile) Check() error {
	addrs := client.SplitBrokers(strings.Join(p.Brokers, ","))
	if len(addrs) == 0 {
		return errors.New("it has no brokers")
	}
	for _, addr := range addrs {
		if err := client.CheckAddr(addr); err != nil {
			return fmt.Errorf("%s is not a broker address: %w", addr, err)
		}
	}
	if !slices.Contains([]string{"", "red", "yellow", "green", "blue"}, p.Colour) {
		return fmt.Errorf("colour %q is not red, yellow, green or blue", p.Colour)
	}
	for _, text := range slices.Concat(config.SplitList(p.Connect), config.SplitList(p.SQL)) {
		if u, err := url.Parse(text); err != nil || u.Host == "" || u.User != nil || !strings.HasPrefix(u.Scheme, "http") {
			return errors.New("the URLs of Connect and SQL must look like https://kafka-1:8083, without a login")
		}
	}
	for name := range p.Properties {
		if err := client.CheckProperty(name); err != nil {
			return err
		}
	}
	return nil
}

// Save writes the profiles file, completely or not at all.
func (p *Profiles) Save() error {
	if p.path == "" {
		return &failure.Error{Code: failure.CodeInput, What: "could not save the profiles", Why: "neither XDG_CONFIG_HOME nor HOME is set", Try: "set HOME"}
	}
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := errors.Join(enc.Encode(p), enc.Close()); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(p.path), 0o700); err != nil {
		return failure.Input(err, "could not save the profiles")
	}
	if err := WriteFile(p.path, b.Bytes(), 0o600); err != nil {
		return failure.Input(err, "could not save the profiles")
	}
	return nil
}

// WriteFile writes a file completely or not at all, by renaming a temporary file in the same directory.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // fails after the rename, which is fine
	_, err = f.Write(data)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// chosen returns the profile to use and its name, which is empty if there is none. asked reports whether --profile or
// KLAMM_PROFILE named it.
func (a *App) chosen() (name string, p Profile, asked bool, err error) {
	name, asked = a.profile, a.profile != ""
	if name == "" {
		name = a.Env("KLAMM_PROFILE")
		asked = name != ""
	}
	all, err := a.Profiles()
	if err != nil {
		return "", Profile{}, false, err
	}
	name = cmp.Or(name, all.Current)
	if name == "" {
		return "", Profile{}, false, nil
	}
	p, ok := all.All[name]
	if !ok {
		return "", Profile{}, false, failure.Missing("profile", name, "klamm profile list", all.Names())
	}
	return name, p, asked, nil
}

// Protected returns the name of the profile in use if it is protected, otherwise "".
func (a *App) Protected() string {
	t, err := a.target()
	if err == nil && t.protect {
		return t.profile
	}

	// A mistake in a profile's properties must not lift its protection.
	if name, p, _, _ := a.chosen(); err != nil && p.Protect {
		return name
	}
	return ""
}
