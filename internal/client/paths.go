package client

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/jaas"
)

// File is a local file or directory that a property names.
type File struct {
	// Path is the path as it is opened.
	Path string
	// TrustStore says that it is only read for the certificates to trust, which are not secret.
	TrustStore bool
}

// Files returns the files that one of Kafka's security properties names: directly, in a file: URL, in a reference to a secret, or
// in the options of a login module. The name may have a prefix, such as a listener's.
func Files(name, value string) []File {
	value = strings.TrimSpace(value)
	is := func(property string) bool { return name == property || strings.HasSuffix(name, "."+property) }

	switch {
	case value == "", value == systemTrustStore && is("ssl.ca.location"):
	case is("sasl.jaas.config"):
		module, _ := parseJAAS(value) // an invalid one opens nothing
		return ModuleFiles(module)
	case is("ssl.ca.location"), is("ssl.truststore.location"):
		return trustStoreFiles(value)
	case is("keytab"):
		return []File{{Path: strings.TrimPrefix(value, kerberosFilePrefix)}}
	case is("location"), is("file"):
		return []File{{Path: value}}
	case !strings.HasPrefix(value, "file:"):
	case is("url"):
		if path, err := urlPath(value); err == nil {
			return []File{{Path: path}}
		}
	default:
		return []File{{Path: strings.TrimPrefix(value, "file:")}}
	}
	return nil
}

// ModuleFiles returns the files that the options of a login module name.
func ModuleFiles(module jaas.Module) (files []File) {
	for option, value := range module.Options {
		switch {
		case value == "":
		case option == "keyTab", option == "ticketCache":
			files = append(files, File{Path: strings.TrimPrefix(value, kerberosFilePrefix)})
		case strings.HasSuffix(option, ".location"):
			files = append(files, File{Path: value, TrustStore: option == "ssl.truststore.location"})
		}
	}

	slices.SortFunc(files, func(a, b File) int { return cmp.Compare(a.Path, b.Path) })
	return files
}

// trustStoreFiles also returns the files in a directory, because they may be links to other places.
func trustStoreFiles(path string) []File {
	inside, _ := pemFiles(path)
	return Map(append([]string{path}, inside...), func(path string) File { return File{Path: path, TrustStore: true} })
}

// pemFiles returns the *.pem files in a directory.
func pemFiles(path string) (files []string, isDir bool) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return nil, false
	}

	files, _ = filepath.Glob(filepath.Join(path, "*.pem"))
	return files, true
}

// urlPath returns the path in a file: URL.
func urlPath(text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil {
		return "", err
	}
	return cmp.Or(u.Path, u.Opaque), nil
}
