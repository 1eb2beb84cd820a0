package secure

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/keystore"
)

// ownerFile is the file for clients that tells whose login a directory holds.
const ownerFile = "librdkafka.properties"

// Login is how one user connects with SCRAM, and where the files for its clients are.
type Login struct {
	// Dir is the absolute path of the directory with the files.
	Dir string
	// Brokers are host:port.
	Brokers []string
	// User and Password must not need escaping in any of the files.
	User, Password string
	// Mechanism is SCRAM-SHA-512 or SCRAM-SHA-256.
	Mechanism string
	TLS       bool
	// Authorities are the certificates that clients trust, as PEM. Without any, they trust the system's.
	Authorities []byte
}

// CheckDir returns an error if Write would replace files that are not for this user and this cluster.
func (l Login) CheckDir() error {
	owner, _ := keystore.ReadFile(filepath.Join(l.Dir, ownerFile)) // if it cannot be read, the files are not ours
	lines := strings.Split(string(owner), "\n")
	sameCluster := slices.ContainsFunc(lines, func(line string) bool {
		list, ok := strings.CutPrefix(line, "bootstrap.servers=")
		return ok && slices.ContainsFunc(strings.Split(list, ","), func(b string) bool { return slices.Contains(l.Brokers, b) })
	})
	if sameCluster && slices.Contains(lines, "sasl.username="+l.User) {
		return nil
	}

	for _, name := range l.files() {
		at := filepath.Join(l.Dir, name)
		if _, err := os.Lstat(at); err == nil {
			return &failure.Error{
				Code: failure.CodeExists,
				What: at + " exists already",
				Why:  fmt.Sprintf("it is not for %s on these brokers, and may be the only copy of another password", l.User),
				Try:  "choose another directory with --dir",
			}
		}
	}
	return nil
}

// Write writes the password, the authorities and the files for clients, which only their owner can read.
func (l Login) Write() error {
	if err := os.MkdirAll(l.Dir, 0o700); err != nil {
		return failure.Input(err, "could not create %s", l.Dir)
	}

	for _, name := range l.files() {
		var text []byte
		switch name {
		case passwordFile:
			text = []byte(l.Password + "\n")
		case authorityFile:
			text = l.Authorities
		default:
			text = l.client(name)
		}

		at := filepath.Join(l.Dir, name)
		if err := app.WriteFile(at, text, 0o600); err != nil {
			return failure.Input(err, "could not write %s", at)
		}
	}
	return nil
}

// files returns the names of the files. ownerFile comes first, so that CheckDir recognizes what an interrupted Write has left.
func (l Login) files() []string {
	names := []string{ownerFile, passwordFile}
	if len(l.Authorities) > 0 {
		names = append(names, authorityFile)
	}
	for _, c := range Clients() {
		if c.File != ownerFile {
			names = append(names, c.File)
		}
	}
	return names
}

// client returns the content of a file for clients. In its template, a line that begins with {{if tls}} is only for logins
// with TLS, and one with {{if own}} or {{if system}} only for those that trust their own authorities or the system's.
func (l Login) client(name string) []byte {
	template, err := templates.ReadFile(path.Join("clients", name+".txt"))
	if err != nil {
		panic(err) // the file is part of this program
	}

	holds := map[string]bool{"tls": l.TLS, "own": l.TLS && len(l.Authorities) > 0, "system": l.TLS && len(l.Authorities) == 0}
	var text strings.Builder
	for line := range strings.Lines(string(template)) {
		if rest, conditional := strings.CutPrefix(line, "{{if "); conditional {
			var condition string
			condition, line, _ = strings.Cut(rest, "}}")
			if !holds[condition] {
				continue
			}
		}
		text.WriteString(line)
	}

	protocol := "SASL_PLAINTEXT"
	if l.TLS {
		protocol = "SASL_SSL"
	}
	list, _ := json.Marshal(l.Brokers)
	return []byte(strings.NewReplacer(
		"{{brokers}}", strings.Join(l.Brokers, ","),
		"{{list}}", strings.TrimSuffix(strings.TrimPrefix(string(list), "["), "]"),
		"{{protocol}}", protocol,
		"{{bits}}", strings.TrimPrefix(l.Mechanism, "SCRAM-SHA-"),
		"{{user}}", l.User,
		"{{password}}", l.Password,
		"{{jaas}}", jaas(l.User, l.Password),
		"{{ca}}", filepath.ToSlash(filepath.Join(l.Dir, authorityFile)),
		"{{pem}}", strings.ReplaceAll(strings.TrimSpace(string(l.Authorities)), "\n", "\\n\\\n"),
		"{{file}}", filepath.Join(l.Dir, name),
	).Replace(text.String()))
}

// jaas returns the JAAS configuration with which a user logs in.
func jaas(user, password string) string {
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
	return fmt.Sprintf(`%s required username="%s" password="%s";`, module, user, password)
}
