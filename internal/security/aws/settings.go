package aws

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/klamm/klamm/internal/foundation/text"
)

// Settings are those that AWS's tools share. They come from the variables of the process, and otherwise from a profile.
type Settings struct {
	env     config.EnvConfig
	profile config.SharedConfig // empty if it does not exist
	bundle  []byte              // the certificate authorities in PEM format, or nil

	profileName                 string
	configFile, credentialsFile string
}

// LoadSettings reads the settings. If profile is empty, the variables choose it.
func LoadSettings(profile string) (*Settings, error) {
	env, err := config.NewEnvConfig()
	if err != nil {
		return nil, err
	}

	s := &Settings{
		env:             env,
		profileName:     cmp.Or(profile, env.SharedConfigProfile, config.DefaultSharedConfigProfile),
		configFile:      expandHome(cmp.Or(env.SharedConfigFile, "~/.aws/config")),
		credentialsFile: expandHome(cmp.Or(env.SharedCredentialsFile, "~/.aws/credentials")),
	}

	// A service often has no home, or may not enter it, which is like having no file.
	if _, err := os.Stat(s.configFile); err == nil || env.SharedConfigFile != "" {
		if err := checkReadable(s.configFile); err != nil {
			return nil, err
		}
	}

	s.profile, err = config.LoadSharedConfigProfile(context.Background(), s.profileName, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{s.configFile}
		o.CredentialsFiles = []string{s.credentialsFile}
	})
	if _, isMissing := err.(config.SharedConfigProfileNotExistError); err != nil && !isMissing { // unwrapped, so not its source
		return nil, s.refuse("is invalid: " + err.Error())
	}
	return s, s.readBundle()
}

// Roots returns the system's certificate authorities and those in AWS_CA_BUNDLE, or nil if there is no bundle.
func (s *Settings) Roots() *x509.CertPool {
	if s.bundle == nil {
		return nil
	}

	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM(s.bundle)
	return roots
}

// StoreEndpoint returns the scheme and the host of the store: the configured URL unless that is empty, or else the
// one in the settings, or else AWS's for the region. custom is false for the last.
func (s *Settings) StoreEndpoint(configured, region string) (endpoint url.URL, custom bool, err error) {
	address, origin := configured, "the store's URL"
	if address == "" {
		if address, origin, err = s.endpoint("S3"); err != nil {
			return url.URL{}, false, err
		}
	}

	standard := "https://s3." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		standard += ".cn"
	}

	endpoint, ok := ParseEndpoint(cmp.Or(address, standard))
	if !ok {
		return url.URL{}, false, fmt.Errorf("%s is not the URL of a host; write https://HOST:PORT, and nothing else", origin)
	}
	return endpoint, address != "", nil
}

// ParseEndpoint returns the scheme and the host of a URL, and whether it is one of HTTP that has nothing else.
func ParseEndpoint(text string) (url.URL, bool) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return url.URL{}, false
	}

	bare := u.Host != "" && u.User == nil && strings.Trim(u.Path, "/") == "" && u.RawQuery == ""
	return url.URL{Scheme: u.Scheme, Host: u.Host}, bare
}

// endpoint returns the URL that the settings have for a service, or "", and where it is set.
func (s *Settings) endpoint(service string) (address, origin string, err error) {
	if *cmp.Or(s.env.IgnoreConfiguredEndpoints, s.profile.IgnoreConfiguredEndpoints, new(false)) {
		return "", "", nil
	}

	for _, name := range []string{"AWS_ENDPOINT_URL_" + service, "AWS_ENDPOINT_URL"} {
		if address := strings.TrimSpace(os.Getenv(name)); address != "" {
			return address, name, nil
		}
	}

	if name := s.profile.ServicesSectionName; name != "" && s.profile.Services.ServiceValues == nil {
		return "", "", s.refuse("finds no section [services " + name + "]")
	}
	address, _, err = s.profile.GetServiceBaseEndpoint(context.Background(), service)
	return cmp.Or(address, s.profile.BaseEndpoint), "endpoint_url in " + s.configFile, err
}

func (s *Settings) readBundle() (err error) {
	file, origin := s.env.CustomCABundle, "AWS_CA_BUNDLE"
	if file == "" {
		file, origin = s.profile.CustomCABundle, "ca_bundle in "+s.configFile
	}
	if file == "" {
		return nil
	}

	s.bundle, err = text.ReadFileBytes(expandHome(file), text.MaxConfig)
	if err == nil {
		s.bundle, err = text.Transcode(s.bundle)
	}
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(s.bundle) {
		err = errors.New(file + " has no certificate")
	}
	if err != nil {
		return fmt.Errorf("%s: %w; name a file with certificates in PEM format", origin, err)
	}
	return nil
}

func (s *Settings) refuse(reason string) error {
	return fmt.Errorf("profile %s %s; correct it in %s or %s, or name another one in AWS_PROFILE",
		s.profileName, reason, s.configFile, s.credentialsFile)
}

// checkReadable refuses a file of profiles that the SDK would skip, wholly or in part, because the process would then get
// another identity or another store.
func checkReadable(file string) error {
	data, err := text.ReadFileBytes(file, text.MaxConfig)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case bytes.HasPrefix(data, []byte("\ufeff")) || bytes.IndexByte(data, 0) >= 0:
		return fmt.Errorf("AWS's SDK cannot read %s; save it as UTF-8 without a byte order mark", file)
	}
	return err
}

func expandHome(path string) string {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		home, _ := os.UserHomeDir()
		return filepath.Join(cmp.Or(home, "/"), rest)
	}
	return path
}
