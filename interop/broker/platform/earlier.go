//go:build unix

package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/klamm/klamm/interop/internal/rig"
)

// This file has what an operator of the earlier release did by hand, and klamm init and the nodes of this one do themselves.

// publicDir has the files that connectors may read.
const publicDir = "public"

func (s *site) isEarlier() bool { return s.Release != s.Klamm }

// startEarlier starts the nodes of the earlier release, grants the roles, and then adds the services.
func (s *site) startEarlier(ctx context.Context) error {
	s.services = nil
	if err := s.startCluster(ctx); err != nil {
		return err
	}

	for _, user := range rig.RoleUsers {
		if err := s.Do(ctx, rig.From("acls.md", "acl grant", user, "--role", user)); err != nil {
			return err
		}
	}

	s.services = allServices
	return s.restartNodes(ctx, s.IDs()...)
}

// earlierSettings returns the certificate and the mechanism for one service, without their prefix.
func (s *site) earlierSettings(name service, id int) []string {
	certificate := "ssl.keystore.location=" + s.Path(rig.SecureDir, rig.NodeDir(id), "node.pem")
	const mechanism = "sasl.mechanism=SCRAM-SHA-512"

	switch {
	case !s.isEarlier():
		return nil
	case name == registry:
		return []string{certificate, "kafkastore." + mechanism}
	case slices.Contains(listeningServices, name):
		return []string{"listeners.https." + certificate, mechanism}
	}
	return []string{mechanism}
}

// earlierConverter returns how a connector's converter reaches the registry.
func (s *site) earlierConverter() []string {
	if !s.isEarlier() {
		return nil
	}

	return []string{
		"value.converter.schema.registry.url=" + strings.Join(s.urls(registry), ","),
		"value.converter.schema.registry.ssl.truststore.location=" + s.Path(publicDir, "ca.pem"),
		"value.converter.basic.auth.credentials.source=USER_INFO",
		registryLoginKey + "=" + s.registryLogin(),
	}
}

const registryLoginKey = "value.converter.basic.auth.user.info"

func (s *site) registryLogin() string { return string(connect) + ":" + s.Password(string(connect)) }

// publishAuthority copies the authority's certificate to where connectors may read it.
func (s *site) publishAuthority() error {
	authority, err := os.ReadFile(s.Authority())
	if err != nil {
		return err
	}

	return errors.Join(os.MkdirAll(s.Path(publicDir), 0o700), os.WriteFile(s.Path(publicDir, "ca.pem"), authority, 0o600))
}
