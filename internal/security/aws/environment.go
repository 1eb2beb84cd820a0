package aws

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

// Environment reads a variable of the process. Its methods return the settings that AWS's tools share, which come from
// variables, and otherwise from the profile in AWS's configuration file.
type Environment func(name string) string

// ProcessEnvironment returns the variables of this process.
func ProcessEnvironment() Environment { return os.Getenv }

// With returns an environment in which a variable has a value, unless that is empty.
func (env Environment) With(name, value string) Environment {
	return func(asked string) string {
		if asked == name && value != "" {
			return value
		}
		return env(asked)
	}
}

// StoreEndpoint returns the scheme and the host of the store: the configured URL unless that is empty, or else the
// environment's, or else AWS's for the region. custom is false for the last.
func (env Environment) StoreEndpoint(configured, region string) (endpoint url.URL, custom bool, err error) {
	address, origin := configured, "the store's URL"
	if address == "" {
		if address, origin, err = env.endpoint("s3"); err != nil {
			return url.URL{}, false, err
		}
	}

	endpoint, ok := ParseEndpoint(cmp.Or(address, awsEndpoint("s3", region)))
	if !ok {
		return url.URL{}, false, fmt.Errorf("%s is not the URL of a host; write https://HOST:PORT, and nothing else", origin)
	}
	return endpoint, address != "", nil
}

// Roots returns the system's certificate authorities and those in AWS_CA_BUNDLE, or nil if there is no bundle.
func (env Environment) Roots() (*x509.CertPool, error) {
	file, origin := env("AWS_CA_BUNDLE"), "AWS_CA_BUNDLE"
	if file == "" {
		config, err := env.config()
		if err != nil {
			return nil, err
		}
		file, origin = config.profile(env.profileName())["ca_bundle"], "ca_bundle in "+env.configFile()
	}
	if file == "" {
		return nil, nil
	}

	bundle, err := os.ReadFile(env.expandHome(file))
	if err != nil {
		return nil, fmt.Errorf("%s: %w; name a file with certificates in PEM format", origin, err)
	}

	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM([]byte(withoutBOM(bundle))) {
		return nil, fmt.Errorf("%s: %s has no certificate; name a file with certificates in PEM format", origin, file)
	}
	return roots, nil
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

// awsEndpoint returns the URL of an AWS service, such as s3, in a region.
func awsEndpoint(service, region string) string {
	if strings.HasPrefix(region, "cn-") {
		return "https://" + service + "." + region + ".amazonaws.com.cn"
	}
	return "https://" + service + "." + region + ".amazonaws.com"
}

// endpoint returns the URL that the environment has for a service, or "", and where it is set.
func (env Environment) endpoint(service string) (address, origin string, err error) {
	config, err := env.config()
	if err != nil {
		return "", "", err
	}

	profile := config.profile(env.profileName())
	ignore := cmp.Or(env("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), profile["ignore_configured_endpoint_urls"])
	if strings.EqualFold(ignore, "true") {
		return "", "", nil
	}

	for _, name := range []string{"AWS_ENDPOINT_URL_" + strings.ToUpper(service), "AWS_ENDPOINT_URL"} {
		if address := strings.TrimSpace(env(name)); address != "" {
			return address, name, nil
		}
	}

	services, found := config["services "+profile["services"]]
	if profile["services"] != "" && !found {
		return "", "", fmt.Errorf("%s has no section [services %s]; add it, or correct profile %s",
			env.configFile(), profile["services"], env.profileName())
	}
	return cmp.Or(services[service+".endpoint_url"], profile["endpoint_url"]), "endpoint_url in " + env.configFile(), nil
}

func (env Environment) profileName() string {
	return cmp.Or(env("AWS_PROFILE"), env("AWS_DEFAULT_PROFILE"), defaultProfile)
}

func (env Environment) configFile() string {
	return env.expandHome(cmp.Or(env("AWS_CONFIG_FILE"), "~/.aws/config"))
}

func (env Environment) credentialsFile() string {
	return env.expandHome(cmp.Or(env("AWS_SHARED_CREDENTIALS_FILE"), "~/.aws/credentials"))
}

func (env Environment) expandHome(path string) string {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		return filepath.Join(cmp.Or(env("HOME"), env("USERPROFILE"), "/"), rest)
	}
	return path
}

// config reads the configuration file. A service often has no home, or may not enter it, which is like having no file.
func (env Environment) config() (sections, error) {
	if _, err := os.Stat(env.configFile()); err != nil && env("AWS_CONFIG_FILE") == "" {
		return nil, nil
	}
	return readSections(env.configFile())
}

// readSections returns no sections for a file that does not exist.
func readSections(file string) (sections, error) {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return parseSections(withoutBOM(text)), nil
}

func withoutBOM(text []byte) string { return strings.TrimPrefix(string(text), "\uFEFF") }
