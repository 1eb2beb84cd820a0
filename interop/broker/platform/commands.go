//go:build unix

package main

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

// withRegistry tells a command how the shop reaches the registry.
func (s *site) withRegistry(c rig.Command) rig.Command {
	c.Args = append(slices.Clone(c.Args),
		"--registry", strings.Join(s.urls(registry), ","),
		"-X", "schema.registry.ssl.ca.location="+s.Authority(),
		"-X", "basic.auth.user.info="+business.Team+":env:PASSWORD",
	)
	c.Env = []string{"PASSWORD=" + s.teamPassword}
	return c
}

// withServices tells a command where Connect and SQL are. klamm cluster health is never told.
func (s *site) withServices(c rig.Command) rig.Command {
	c.Env = []string{
		"KLAMM_CONNECT=" + s.urls(connect)[0],
		"KLAMM_SQL_SERVER=" + s.urls(sql)[0],
	}
	return c
}
