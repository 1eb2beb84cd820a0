package database

import (
	"cmp"
	"fmt"
	"net/url"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
)

// systemRoots is the value of sslrootcert that stands for the system's certificates.
const systemRoots = "system"

// CheckPostgres returns errors for the parameters that cannot take effect in PostgreSQL's driver. It consumes s.
func (s *Security) CheckPostgres() error {
	_, err := s.postgresSettings("")
	return err
}

// postgresSettings translates the parameters of Java's driver into libpq's. hosts is the list in the URL.
func (s *Security) postgresSettings(hosts string) (url.Values, error) {
	// Empty settings keep the driver from using the worker's own password file and certificates.
	settings := url.Values{"passfile": {""}}

	// The weakest mode in which all parameters take effect, and the last one that has asked for TLS.
	least, demand := "", parameter{}
	need := func(p parameter, mode string) {
		least, demand = mode, p
	}

	if factory := s.take("sslfactory"); factory.value == "org.postgresql.ssl.NonValidatingFactory" {
		need(factory, "require")
	} else if factory.key != "" {
		s.refuse(factory, "is not supported; use sslmode and sslrootcert")
	}
	validates := least == ""

	ssl := s.takeFlag("ssl")
	if ssl.value == "true" {
		need(ssl, "require")
	}

	if binding := s.takeChoice("channelBinding", "disable", "prefer", "require"); binding.value != "" {
		settings.Set("channel_binding", binding.value)
		if binding.value == "require" {
			need(binding, "require")
		}
	}

	if negotiation := s.takeChoice("sslNegotiation", "postgres", "direct"); negotiation.value == "direct" {
		settings.Set("sslnegotiation", negotiation.value)
		need(negotiation, "require")
	}

	roots := s.take("sslrootcert")
	settings.Set("sslrootcert", roots.value)
	if roots.value != "" {
		need(roots, "verify-ca")
	}

	for _, name := range []string{"sslcert", "sslkey", "sslpassword"} {
		p := s.take(name)
		settings.Set(name, p.value)
		if p.value != "" && least == "" {
			demand = p
		}
	}

	if methods := s.take("requireAuth"); methods.value != "" {
		settings.Set("require_auth", methods.value)
	}
	if gss := s.takeChoice("gssEncMode", "disable", "allow", "prefer", "require"); gss.value == "require" {
		s.refuse(gss, "cannot be require, because encryption with GSSAPI is not supported; use sslmode=verify-full")
	}

	mode := s.takeChoice("sslmode", "disable", "allow", "prefer", "require", "verify-ca", "verify-full")
	switch {
	case mode.value == "" && ssl.value == "true" && validates:
		mode.value = "verify-full"
	case mode.value == "" && roots.value == "" && validates && !isLoopback(hosts):
		mode.value = "verify-full"
	case mode.value == "disable" && demand.key != "":
		s.refuse(demand, fmt.Sprintf("needs TLS, which %s turns off; set that to verify-full", mode))
	case mode.value == "", mode.value == "allow", mode.value == "prefer":
		mode.value = cmp.Or(least, mode.value, "prefer")
	}
	settings.Set("sslmode", mode.value)

	return settings, s.finish("use sslmode, sslrootcert, sslcert, sslkey, channelBinding and requireAuth")
}

// checkPostgresFiles checks the files that the driver reads for settings.
func checkPostgresFiles(env connect.Env, settings url.Values) error {
	if path := settings.Get("sslrootcert"); path != "" && path != systemRoots {
		if err := connecttls.CheckTrustStore(env, path); err != nil {
			return fmt.Errorf("sslrootcert: %w", err)
		}
	}

	for _, name := range []string{"sslcert", "sslkey"} {
		if path := settings.Get(name); path != "" {
			if err := env.CheckPath(path); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}
