package nodeconfig

import (
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/scram"
)

// keyFirstUsers is the key with the users of a new cluster that its configuration file names.
const keyFirstUsers = "klamm.first.users"

// User is a user for Config.FirstUsers.
type User = metadata.Record

// FirstUser returns a user with a password for one mechanism.
func FirstUser(name string, m scram.Mechanism, c scram.Credential) User {
	return controller.CredentialRecord(name, m, c)
}

// parseFirstUsers reads the value of the key: users with what a server keeps of their passwords, separated by semicolons.
func parseFirstUsers(value string) (users []User, err error) {
	for text := range strings.SplitSeq(value, ";") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		name, credential, _ := strings.Cut(text, "=")
		m, c, err := scram.ParseCredential(credential)
		if err == nil && name == "" {
			err = errors.New("a user has no name")
		}
		if err != nil {
			return nil, fmt.Errorf("%w; write USER=CREDENTIAL, and separate users with semicolons", err)
		}
		users = append(users, FirstUser(name, m, c))
	}
	return users, nil
}
