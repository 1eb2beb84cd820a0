package aws

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// profiles resolves the profiles in AWS's two files. It refuses one that it cannot honor, because the next source of
// the chain would be another identity.
type profiles struct {
	chain               *Chain
	config, credentials sections
}

// fromProfile returns no credentials if no profile is named, and the default one says nothing about them.
func (c *Chain) fromProfile(ctx context.Context) (Credentials, error) {
	config, err := c.Getenv.config()
	if err != nil {
		return Credentials{}, err
	}
	credentials, err := readSections(c.Getenv.credentialsFile())
	if err != nil {
		return Credentials{}, err
	}

	p := profiles{chain: c, config: config, credentials: credentials}
	provider, err := p.resolve(c.Getenv.profileName(), nil)
	if err != nil || provider == nil {
		return Credentials{}, err
	}

	found, err := provider(ctx)
	if err == nil && found.AccessKeyID == "" {
		err = p.refuse(c.Getenv.profileName(), "yields no access key")
	}
	return found, err
}

// resolve returns the provider of a profile, or nil as described at fromProfile. path has the profiles whose
// source_profile has led to it.
func (p profiles) resolve(name string, path []string) (Provider, error) {
	keys := map[string]string{}
	maps.Copy(keys, p.config.profile(name))
	maps.Copy(keys, p.credentials[name])

	static := Credentials{
		AccessKeyID:     keys["aws_access_key_id"],
		SecretAccessKey: keys["aws_secret_access_key"],
		SessionToken:    keys["aws_session_token"],
	}
	isSource, hasRole := len(path) > 0, keys["role_arn"] != ""
	switch {
	case static != (Credentials{}) && (isSource || !hasRole): // so a profile may be its own source
		return Static(static), nil
	case slices.Contains(path, name):
		return nil, p.refuse(name, "is its own source_profile, and has no keys")
	case hasRole:
		return p.role(name, keys, path)
	}

	for _, key := range []string{"credential_process", "sso_session", "sso_start_url", "sso_account_id", "login_session"} {
		if keys[key] != "" {
			return nil, p.refuse(name, "has "+key+", which is not supported")
		}
	}

	named := name != defaultProfile || p.chain.Getenv("AWS_PROFILE") != ""
	if named || isSource || keys["source_profile"] != "" || keys["web_identity_token_file"] != "" {
		return nil, p.refuse(name, "has no aws_access_key_id and no role_arn")
	}
	return nil, nil
}

// role returns the provider of a profile that has role_arn.
func (p profiles) role(name string, keys map[string]string, path []string) (Provider, error) {
	c := p.chain
	role := Role{ARN: keys["role_arn"], SessionName: keys["role_session_name"], ExternalID: keys["external_id"]}
	source := map[string]Source{
		"Environment": Variables, "EcsContainer": Container, "Ec2InstanceMetadata": Instance,
	}[keys["credential_source"]]

	switch {
	case keys["mfa_serial"] != "":
		return nil, p.refuse(name, "has mfa_serial, which is not supported")
	case keys["source_profile"] != "" && keys["credential_source"] != "":
		return nil, p.refuse(name, "has both source_profile and credential_source")
	case keys["source_profile"] != "":
		base, err := p.resolve(keys["source_profile"], append(path, name))
		return c.Assume(role, base), err
	case source != "":
		return c.Assume(role, func(ctx context.Context) (Credentials, error) { return c.lookUp(ctx, source) }), nil
	case keys["web_identity_token_file"] != "":
		file := c.Getenv.expandHome(keys["web_identity_token_file"])
		return func(ctx context.Context) (Credentials, error) { return c.fromWebIdentity(ctx, role, file) }, nil
	}
	return nil, p.refuse(name, "has role_arn, but no source_profile, web_identity_token_file or valid credential_source")
}

func (p profiles) refuse(name, reason string) error {
	env := p.chain.Getenv
	return fmt.Errorf("profile %s %s; correct it in %s or %s, or name another one in AWS_PROFILE",
		name, reason, env.configFile(), env.credentialsFile())
}
