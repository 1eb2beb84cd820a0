package team

import (
	"cmp"
	"context"
	"crypto/rand"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/team"
)

// fileFlags say where the files for a team's clients go, and which listener they name.
type fileFlags struct{ dir, listener string }

func addFileFlags(c *cobra.Command) *fileFlags {
	f := new(fileFlags)
	c.Flags().StringVar(&f.dir, "dir", "", "directory for the files with which clients connect (default klamm-team-NAME)")
	c.Flags().StringVar(&f.listener, "listener", "", "listener that the files name (default: the one in use, if it has SCRAM)")
	_ = c.MarkFlagDirname("dir")
	_ = c.RegisterFlagCompletionFunc("listener", cobra.NoFileCompletions)
	return f
}

func (f *fileFlags) given() bool { return *f != fileFlags{} }

// login is a new password of a team, with the files for its clients.
type login struct {
	secure.Login
	listener team.Listener
}

// newLogin chooses a password, and checks that its files would replace nobody else's. It writes nothing.
func (f *fileFlags) newLogin(cl *client.Client, name string, listener team.Listener) (*login, error) {
	dir, err := filepath.Abs(cmp.Or(f.dir, "klamm-team-"+name))
	if err != nil {
		return nil, failure.Input(err, "could not find the directory %s", f.dir)
	}

	l := &login{listener: listener, Login: secure.Login{
		Dir:       dir,
		Brokers:   listener.Brokers,
		User:      name,
		Password:  rand.Text(),
		Mechanism: listener.Mechanism,
		TLS:       listener.TLS,
	}}
	if l.TLS {
		if l.Authorities, err = cl.Config.Authorities(); err != nil {
			return nil, failure.Input(err, "could not read the certificates that klamm trusts")
		}
	}
	return l, l.CheckDir()
}

// set writes the files, and then sets the password. In this order, a team never has a password that nobody knows.
func (l *login) set(ctx context.Context, cl *client.Client) error {
	if err := l.Write(); err != nil {
		return err
	}
	return teams.SetPassword(ctx, cl, l.User, l.listener, l.Password)
}

// announce says where the files are, and what they lack.
func (l *login) announce(a *app.App, dryRun bool) {
	a.Say("%s the password and the files for clients of %s to %s", app.Verb(dryRun, "wrote", "would write"),
		strings.Join(l.Brokers, ","), l.Dir)
	for _, c := range secure.Clients() {
		a.Say("  %-22s %s", c.File, c.Kinds)
	}

	switch {
	case !l.TLS:
		a.Say("warning: listener %s has no TLS, so the team's records are not encrypted", l.listener.Name)
	case len(l.Authorities) == 0:
		a.Say("the files trust the system's certificates, as klamm does; add the cluster's authority to them if it has its own")
	}
}
