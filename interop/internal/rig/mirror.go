//go:build unix

package rig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// sourcesDir has the secrets that the mirror service may read.
const sourcesDir = "sources"

// SourcesDir returns the directory with the secrets of WriteSource.
func (s *Site) SourcesDir() string { return s.Path(sourcesDir) }

// MirrorSettings returns the settings of a mirror service that can read the file of WriteSource, without their prefix.
func (s *Site) MirrorSettings() []string {
	return append(Login("", "admin", s.AdminPassword()),
		"allowed.paths="+s.Path(sourcesDir),
		"config.providers=file",
		"config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
	)
}

// WriteSource writes old.properties, the file of a mirror of another site, and its secret.
func (s *Site) WriteSource(old *Site) error {
	if err := os.MkdirAll(s.Path(sourcesDir), 0o700); err != nil {
		return err
	}

	var brokers []string
	for _, id := range old.IDs() {
		brokers = append(brokers, old.Address(id))
	}

	const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
	connection := []string{
		"bootstrap.servers=" + strings.Join(brokers, ","),
		"security.protocol=SASL_SSL",
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + s.Path(sourcesDir, "ca.pem"),
		"sasl.mechanism=SCRAM-SHA-512",
		fmt.Sprintf(`sasl.jaas.config=%s required username="admin" password="${file:%s:password}";`, module,
			s.Path(sourcesDir, "old")),
	}

	return errors.Join(
		os.Link(old.Authority(), s.Path(sourcesDir, "ca.pem")),
		s.WriteLines(filepath.Join(sourcesDir, "old"), "password="+old.AdminPassword()),
		s.WriteLines("old.properties", connection...),
	)
}
