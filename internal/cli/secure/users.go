package secure

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/role"
	"github.com/klamm/klamm/internal/security/scram"
)

// The users that every cluster has. Both are super users.
const (
	Admin = "admin"
	Nodes = "node" // the account with which nodes log in to each other
)

// Developer is the user for daily work, and the name of the directory with its files for clients.
const Developer = role.Developer

// Enroll gives a new cluster a user with the role of the same name. It reports whether the user's password is new.
func (d *Dir) Enroll(name string) (isNew bool, err error) {
	if isNew, err = d.readPassword(name); err == nil {
		err = d.addFirstUser(name)
	}
	if err != nil {
		return false, failure.Input(err, "could not set up user %s in %s", name, d.Path)
	}

	d.roles = append(d.roles, name+"="+name)
	return isNew, nil
}

// Password returns the password of a user.
func (d *Dir) Password(user string) string { return d.passwords[user] }

// PasswordFile returns the path of the file with a user's password.
func (d *Dir) PasswordFile(user string) string {
	if user == Admin || user == Developer {
		return filepath.Join(d.clientDir(user), passwordFile)
	}
	return filepath.Join(d.Path, user+".password")
}

// readPassword reads the password of a user, and creates it if there is none.
func (d *Dir) readPassword(user string) (isNew bool, err error) {
	file := d.PasswordFile(user)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return false, err
	}

	text, isNew, err := create(file, 0o600, func() ([]byte, error) { return []byte(rand.Text() + "\n"), nil })
	password := strings.TrimSpace(string(text))
	if err == nil && password == "" {
		err = errors.New("the file is empty")
	}
	if err != nil {
		return false, fmt.Errorf("the password of user %s: %w", user, err)
	}

	d.passwords[user] = password
	return isNew, nil
}

// addFirstUser adds a user to those for klamm.first.users.
func (d *Dir) addFirstUser(name string) error {
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		salt := scram.NewSalt()
		salted, err := m.Salted(d.passwords[name], salt, scram.LeastIterations)
		if err != nil {
			return err
		}
		d.users = append(d.users, name+"="+m.Text(m.Credential(salted, salt, scram.LeastIterations)))
	}
	return nil
}
