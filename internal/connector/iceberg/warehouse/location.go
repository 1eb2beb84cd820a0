package warehouse

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/storage/s3"
)

// kind is a kind of store, by the scheme that [Canonical] gives it.
type kind string

const (
	onDisk   kind = "file"
	onS3     kind = "s3"
	onAzure  kind = "abfss"
	onGoogle kind = "gs"
)

// address is a location, taken apart. Iceberg's locations only look like URLs: nothing in them is escaped.
type address struct {
	kind kind
	// bucket is empty for a local file. host is set only for Azure, where it begins with the account.
	bucket, host string
	// path has slashes, but none at its end. It is absolute only for a local file.
	path string
}

// CheckLocation returns an error unless a location has a form that this package knows. The error does not quote it.
func CheckLocation(location string) error {
	_, err := parseAddress(location)
	return err
}

// Canonical returns the one spelling of all locations that name the same file or directory, such as file:/a and /a/, or s3a://b/a
// and s3://b/a. It is for comparisons.
func Canonical(location string) string {
	a, err := parseAddress(location)
	if err != nil {
		return strings.TrimRight(location, "/")
	}

	authority := a.bucket
	if a.kind == onAzure {
		authority += "@" + strings.Replace(a.host, ".blob.", ".dfs.", 1)
	}
	return strings.TrimRight(string(a.kind)+"://"+authority+"/"+strings.TrimPrefix(a.path, "/"), "/")
}

func parseAddress(location string) (address, error) {
	if filepath.IsAbs(location) {
		return parseLocal(filepath.ToSlash(location))
	}

	scheme, rest, _ := strings.Cut(location, ":")
	switch strings.ToLower(scheme) {
	case "file":
		return parseFileURL(rest)
	case "s3", "s3a", "s3n":
		return parseRemote(onS3, rest)
	case "abfs", "abfss", "wasb", "wasbs":
		return parseRemote(onAzure, rest)
	case "gs":
		return parseRemote(onGoogle, rest)
	}

	return address{}, errors.New("expected an absolute path, or a location that begins with file://, s3://, abfss:// or gs://")
}

func parseFileURL(rest string) (address, error) {
	path := strings.TrimPrefix(rest, "//")
	if !strings.HasPrefix(path, "/") {
		return address{}, errors.New("expected file:// and then an absolute path, without a host")
	}

	if filepath.VolumeName(path[1:]) != "" { // such as /C:/tables
		path = path[1:]
	}
	return parseLocal(path)
}

func parseLocal(path string) (address, error) {
	if slices.Contains(strings.Split(filepath.ToSlash(path), "/"), "..") {
		return address{}, errors.New(`expected a path without ".."`)
	}

	return address{kind: onDisk, path: filepath.ToSlash(filepath.Clean(path))}, nil
}

func parseRemote(k kind, rest string) (address, error) {
	rest, hasSlashes := strings.CutPrefix(rest, "//")
	authority, path, _ := strings.Cut(rest, "/")
	a := address{kind: k, bucket: authority, path: strings.TrimRight(path, "/")}

	if k == onAzure {
		a.bucket, a.host, _ = strings.Cut(strings.ToLower(authority), "@")
		if a.host == "" || s3.CheckHostPart(a.host) != nil {
			return address{}, errors.New("expected abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PATH")
		}
	}

	if !hasSlashes || a.bucket == "" || s3.CheckHostPart(a.bucket) != nil {
		return address{}, fmt.Errorf("expected the name of a bucket after %s://, without a login or a port", k)
	}
	return a, nil
}
