package client

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	mskiam "github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/security/jaas"
)

// The names of the IAM login of Amazon MSK.
const (
	mechanismIAM = "AWS_MSK_IAM"
	// iamPackage begins the names of the Java classes that have it.
	iamPackage = "software.amazon.msk.auth.iam."
)

// UsesIAM reports whether the client logs in to Amazon MSK with the AWS credentials of its process.
func (c *Config) UsesIAM() bool { return strings.EqualFold(c.values["sasl.mechanism"], mechanismIAM) }

// MarkDelegated says that the login or the brokers come from a user of a service, and not from the owner of the process. The
// login then gets no credentials from credential_process or single sign-on. Call it before connecting.
func (c *Config) MarkDelegated() {
	if c.chain != nil {
		c.chain.Delegated = true
	}
}

// IsDelegated reports whether [Config.MarkDelegated] restricts the login.
func (c *Config) IsDelegated() bool { return c.chain != nil && c.chain.Delegated }

// chooseIAM turns a file for IAM through OAUTHBEARER into one for AWS_MSK_IAM. MSK accepts both on the same port. The token of
// the first is valid for every cluster of its region, while the second signs the name of one broker.
func (c *Config) chooseIAM(properties map[string]string) {
	if strings.HasPrefix(strings.TrimSpace(properties["sasl.login.callback.handler.class"]), iamPackage) {
		c.values["sasl.mechanism"] = mechanismIAM
	}
}

// iam returns the mechanism, which gets current credentials for each login. It takes the options of Java's login module.
func (c *Config) iam() (sasl.Mechanism, error) {
	options := c.module.Options
	settings, err := aws.LoadSettings(options["awsProfileName"])
	if err != nil {
		return nil, fmt.Errorf("sasl.mechanism %s: %w", mechanismIAM, err)
	}

	chain := aws.NewChain(regionOf(c.Brokers), settings.Roots())
	chain.Region = cmp.Or(options["awsStsRegion"], chain.Region)
	chain.Profile = options["awsProfileName"]
	if chain.Profile != "" { // otherwise a mistyped name would log in as somebody else
		chain.Only = aws.Profile
	}
	c.chain = chain

	credentials := aws.Provider(chain.Credentials)
	if key := options["awsRoleAccessKeyId"]; key != "" {
		credentials = aws.Static(aws.Credentials{
			AccessKeyID:     key,
			SecretAccessKey: options["awsRoleSecretAccessKey"],
			SessionToken:    options["awsRoleSessionToken"],
		})
	}
	if arn := options["awsRoleArn"]; arn != "" {
		role := aws.Role{ARN: arn, SessionName: options["awsRoleSessionName"], ExternalID: options["awsRoleExternalId"]}
		credentials = chain.Assume(role, credentials)
	}

	return mskiam.ManagedStreamingIAM(func(ctx context.Context) (mskiam.Auth, error) {
		found, err := credentials(ctx)
		return mskiam.Auth{
			AccessKey:    found.AccessKeyID,
			SecretKey:    found.SecretAccessKey,
			SessionToken: found.SessionToken,
			UserAgent:    "klamm",
		}, err
	}), nil
}

// regionOf returns the region in the name of a broker of MSK, or "".
func regionOf(brokers []string) string {
	match := regexp.MustCompile(`\.([a-z0-9-]+)\.amazonaws\.com`).FindStringSubmatch(strings.Join(brokers, ","))
	if match == nil {
		return ""
	}
	return match[1]
}

// addJavaIAM writes the login for a Java client that has Amazon's library on its class path.
func (c *Config) addJavaIAM(java map[string]string) {
	delete(java, "sasl.login.callback.handler.class")
	java["sasl.mechanism"] = mechanismIAM
	java["sasl.jaas.config"] = jaas.Required(iamPackage+"IAMLoginModule", c.module.Options).String()
	java["sasl.client.callback.handler.class"] = iamPackage + "IAMClientCallbackHandler"
}
