package secure

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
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

// WriteClients writes the files for clients that connect to these brokers (host:port). Files that somebody has changed stay as they
// are, unless force is set, and are returned.
func (d *Dir) WriteClients(brokers []string, force bool) (kept []string, err error) {
	written := map[string]string{}
	if text, err := keystore.ReadFile(d.clients(writtenFile)); err == nil {
		_ = json.Unmarshal(text, &written) // if it is damaged, all files count as changed
	}
	for _, c := range Clients() {
		at := d.clients(c.File)
		now, err := keystore.ReadFile(at)
		text := d.client(c.File, brokers)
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
		err = app.WriteFile(d.clients(writtenFile), text, 0o600)
	}
	if err != nil {
		return kept, failure.Input(err, "could not write %s", d.clients(writtenFile))
	}
	return kept, nil
}

// client returns the content of a file for clients.
func (d *Dir) client(name string, brokers []string) []byte {
	l := Login{
		Dir:         d.clients(""),
		Brokers:     brokers,
		User:        Admin,
		Password:    d.passwords[Admin],
		Mechanism:   "SCRAM-SHA-512",
		TLS:         true,
		Authorities: d.ca,
	}
	return l.client(name)
}

// ClientFile returns the path of the file in dir with which klamm itself connects.
func ClientFile(dir string) string { return filepath.Join(dir, clientsDir, "librdkafka.properties") }

// Profile returns a profile with which klamm connects.
func (d *Dir) Profile(brokers []string) app.Profile {
	return app.Profile{Brokers: brokers, Properties: map[string]string{
		"security.protocol": Protocol, "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": Admin, "sasl.password": "file:" + d.clients(passwordFile), "ssl.ca.location": d.clients(authorityFile),
	}}
}
