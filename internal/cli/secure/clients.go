package secure

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/keystore"
)

// Client is a file with which some clients connect.
type Client struct {
	File string
	// Kinds names the clients that can use it.
	Kinds string
}

// Clients returns the files for clients.
func Clients() []Client {
	return []Client{
		{"client.properties", "Java, Kafka's tools"},
		{"librdkafka.properties", "kcat, confluent-kafka"},
		{"kafkajs.cjs", "kafkajs"},
		{"kafka_python.py", "kafka-python, aiokafka"},
		{"franz-go.go", "franz-go"},
	}
}

//go:embed clients
var templates embed.FS

// writtenFile has the checksums of the files for clients as they were written. It tells files that somebody has changed from those that
// only have older addresses.
const writtenFile = ".written"

// WriteClients writes the files for clients that connect to these brokers (host:port): Admin's, and Developer's if the directory
// has that user. Files that somebody has changed stay as they are, unless force is set, and are returned.
func (d *Dir) WriteClients(brokers []string, force bool) (kept []string, err error) {
	kept, err = d.writeClients(Admin, brokers, force)
	if _, missing := os.Stat(d.PasswordFile(Developer)); err != nil || missing != nil {
		return kept, err
	}

	if _, err = d.readPassword(Developer); err == nil {
		err = update(filepath.Join(d.clientDir(Developer), authorityFile), d.ca, 0o644)
	}
	if err != nil {
		return kept, failure.Input(err, "could not set up %s", d.clientDir(Developer))
	}

	more, err := d.writeClients(Developer, brokers, force)
	return append(kept, more...), err
}

func (d *Dir) writeClients(user string, brokers []string, force bool) (kept []string, err error) {
	login := d.login(user, brokers)
	checksums := filepath.Join(login.Dir, writtenFile)

	written := map[string]string{}
	if text, err := keystore.ReadFile(checksums); err == nil {
		_ = json.Unmarshal(text, &written) // if it is damaged, all files count as changed
	}
	for _, c := range Clients() {
		at := filepath.Join(login.Dir, c.File)
		now, err := keystore.ReadFile(at)
		text := login.client(c.File)
		sum := func(b []byte) string { return fmt.Sprintf("%x", sha256.Sum256(b)) }
		switch {
		case err == nil && !force && !bytes.Equal(now, text) && sum(now) != written[c.File]:
			kept = append(kept, at)
			continue
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return kept, failure.Input(err, "could not read %s", at)
		}
		if err := app.WriteFile(at, text, 0o600); err != nil {
			return kept, failure.Input(err, "could not write %s", at)
		}
		written[c.File] = sum(text)
	}
	text, err := json.Marshal(written)
	if err == nil {
		err = app.WriteFile(checksums, text, 0o600)
	}
	if err != nil {
		return kept, failure.Input(err, "could not write %s", checksums)
	}
	return kept, nil
}

// clientDir returns the directory with the files for the clients of Admin or Developer.
func (d *Dir) clientDir(user string) string {
	if user == Admin {
		return d.clients("")
	}
	return filepath.Join(d.Path, user)
}

// login returns how Admin or Developer connects.
func (d *Dir) login(user string, brokers []string) Login {
	return Login{
		Dir:         d.clientDir(user),
		Brokers:     brokers,
		User:        user,
		Password:    d.passwords[user],
		Mechanism:   Mechanism,
		TLS:         true,
		Authorities: d.ca,
	}
}

// ClientFile returns the path of the file in dir with which klamm itself connects.
func ClientFile(dir string) string { return filepath.Join(dir, clientsDir, "librdkafka.properties") }

// Profile returns a profile with which klamm connects as Admin or Developer.
func (d *Dir) Profile(user string, brokers []string) app.Profile {
	return app.Profile{Brokers: brokers, Properties: map[string]string{
		"security.protocol": Protocol,
		"sasl.mechanism":    Mechanism,
		"sasl.username":     user,
		"sasl.password":     "file:" + d.PasswordFile(user),
		"ssl.ca.location":   filepath.Join(d.clientDir(user), authorityFile),
	}}
}
