package database

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/security/keystore"
)

// store is a trust store or a key store in the parameters of MySQL's or MariaDB's Java driver.
type store struct {
	location parameter
	// path is empty if there is no store.
	path                  string
	password, keyPassword string
}

// takeStore takes the parameters of a store, whose names begin differently in the two drivers.
func (s *Security) takeStore(mysqlName, mariaDBName string) store {
	either := func(mysqlSuffix, mariaDBSuffix string) parameter {
		first, second := s.take(mysqlName+mysqlSuffix), s.take(mariaDBName+mariaDBSuffix)
		if first.value == "" {
			return second
		}
		if second.value != "" && second.value != first.value {
			s.refuse(second, fmt.Sprintf("contradicts %s; keep one of them", first))
		}
		return first
	}

	// The format is detected, but some types are not files at all.
	for _, name := range []string{mysqlName, mariaDBName} {
		s.takeChoice(name+"Type", "JKS", "PKCS12", "PEM")
	}

	location := either("Url", "")
	path, ok := storePath(location.value)
	if !ok {
		s.refuse(location, "must name a local file, as in file:/etc/mysql/store.p12")
	}
	return store{location: location, path: path, password: either("Password", "Password").value}
}

// storePath takes a path or a file: URL.
func storePath(location string) (path string, ok bool) {
	scheme, _, hasScheme := strings.Cut(location, ":")
	if !hasScheme || len(scheme) == 1 || strings.ContainsAny(scheme, `/\`) { // one letter is a drive
		return location, true
	}

	u, err := url.Parse(location)
	if err != nil || u.Scheme != "file" || u.Host != "" && u.Host != "localhost" {
		return "", false
	}
	if onDrive := strings.TrimPrefix(u.Path, "/"); filepath.VolumeName(onDrive) != "" {
		return onDrive, true
	}

	relative, err := url.PathUnescape(u.Opaque)
	path = u.Path + relative
	return path, err == nil && path != ""
}

// roots returns the certificates of a trust store.
func (s store) roots(env connect.Env) (*x509.CertPool, error) {
	data, err := s.read(func(path string) error { return connecttls.CheckTrustStore(env, path) })
	if err != nil {
		return nil, err
	}
	certificates, err := keystore.Certificates(data, s.password)
	if err != nil {
		return nil, s.unreadable(err)
	}

	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool, nil
}

// keyPairs returns the client's certificates in a key store.
func (s store) keyPairs(env connect.Env) ([]tls.Certificate, error) {
	data, err := s.read(env.CheckPath)
	if err != nil {
		return nil, err
	}

	pairs, err := keystore.KeyPairs(data, s.password, s.keyPassword)
	if err != nil {
		return nil, s.unreadable(err)
	}
	return pairs, nil
}

func (s store) read(check func(path string) error) (data []byte, err error) {
	if err = check(s.path); err == nil {
		data, err = keystore.ReadFile(s.path)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.location, err)
	}
	return data, nil
}

func (s store) unreadable(err error) error {
	return fmt.Errorf("%s: %s cannot be read; check the file and its passwords: %w", s.location, s.path, err)
}
