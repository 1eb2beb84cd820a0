//go:build unix

package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

// clusterFiles declare what the business needs of the brokers.
//
//go:embed cluster
var clusterFiles embed.FS

// declare exports the cluster, applies the file to an empty one, and expects the same export there.
func (r *run) declare(ctx context.Context) error {
	old := r.site
	exported, err := old.export(ctx)
	if err != nil {
		return err
	}
	for _, secret := range []string{old.Password(string(connect)), old.teamPassword, old.AdminPassword()} {
		if strings.Contains(exported, secret) {
			return errors.New("the export has a password")
		}
	}

	if err := old.apply(ctx, exported, "--check"); err != nil {
		return err
	}

	s, err := r.prepareSite(ctx, "declared")
	if err != nil {
		return err
	}
	defer s.kill()

	if err := errors.Join(s.writeSecrets(r.jdbcURL()), s.publishAuthority(), s.startCluster(ctx)); err != nil {
		return err
	}

	// Running connectors would share production's database.
	wanted := strings.NewReplacer("state: running", "state: stopped", old.Dir, s.Dir).Replace(exported)
	if err := s.apply(ctx, wanted, "--secrets", "secrets", "-y"); err != nil {
		return err
	}

	return r.until(ctx, func() error { // all brokers know the last change
		copied, err := s.export(ctx)
		if err == nil && copied != wanted {
			err = fmt.Errorf("the exports differ: %s", diff.Diff("production", []byte(wanted), "copy", []byte(copied)))
		}
		return errors.Join(err, s.apply(ctx, wanted, "--secrets", "secrets", "--check"))
	})
}

// writeSecrets writes what an export hides.
func (s *site) writeSecrets(jdbcURL string) (err error) {
	all := map[string]map[string]string{
		business.Team: {"password": s.teamPassword},
		capture:       {"database.password": databasePassword, registryLoginKey: s.registryLogin()},
		sink: {
			"connection.url":      jdbcURL,
			"connection.password": databasePassword,
			registryLoginKey:      s.registryLogin(),
		},
	}
	for _, user := range rig.RoleUsers {
		all[user] = map[string]string{"password": s.Password(user)}
	}

	for name, secrets := range all {
		err = errors.Join(err, os.MkdirAll(s.Path("secrets", name), 0o700))
		for key, secret := range secrets {
			err = errors.Join(err, os.WriteFile(s.Path("secrets", name, key), []byte(secret), 0o600))
		}
	}

	return err
}

func (s *site) export(ctx context.Context, args ...string) (string, error) {
	return s.Output(ctx, s.withAllServices(rig.From("apply.md", "cluster export", args...)))
}

func (s *site) apply(ctx context.Context, document string, args ...string) error {
	c := s.withAllServices(rig.From("apply.md", "apply", append([]string{"-f", "-"}, args...)...))
	c.Input = document
	return s.Do(ctx, c)
}

// withAllServices tells a command how the administrator reaches the registry and Connect.
func (s *site) withAllServices(c rig.Command) rig.Command {
	c = s.withServices(c)
	c.Env = append(c.Env, "KLAMM_REGISTRY="+strings.Join(s.urls(registry), ","), "PASSWORD="+s.AdminPassword())
	c.Args = append(c.Args,
		"-X", "schema.registry.ssl.ca.location="+s.Authority(),
		"-X", "basic.auth.user.info=admin:env:PASSWORD",
	)
	return c
}
