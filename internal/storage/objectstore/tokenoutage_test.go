package objectstore_test

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/storage/objectstore/azure"
	"github.com/klamm/klamm/internal/storage/s3"
	"github.com/klamm/klamm/internal/testing/outage"
)

// In these tests only the token service is behind the relay. Its credentials expire before the next step, and no client can
// dial anything but the network in memory.

// credentialLife is how long the credentials of the mock of AWS last.
const credentialLife = time.Second

func serveSTS(w http.ResponseWriter, q *http.Request) {
	if q.FormValue("WebIdentityToken") != secret && !strings.Contains(q.Header.Get("Authorization"), "Credential="+secret) {
		code, status := "InvalidClientTokenId", http.StatusForbidden
		if q.Form.Has("WebIdentityToken") {
			code, status = "InvalidIdentityToken", http.StatusBadRequest
		}

		w.WriteHeader(status)
		fmt.Fprintf(w, "<ErrorResponse><Error><Code>%s</Code></Error></ErrorResponse>", code)
		return
	}

	fmt.Fprintf(w, "<%sResponse><%[1]sResult><Credentials><AccessKeyId>id</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"+
		"<SessionToken>t</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>",
		q.FormValue("Action"), time.Now().Add(credentialLife).UTC().Format(time.RFC3339))
}

// stsLogins return the ways to get credentials from AWS's token service with a password.
var stsLogins = map[string]func(t *testing.T, chain *aws.Chain, password string) aws.Provider{
	"a web identity": func(t *testing.T, chain *aws.Chain, password string) aws.Provider {
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", writeFile(t, password))
		t.Setenv("AWS_ROLE_ARN", "arn")
		chain.Only = aws.WebIdentity
		return chain.Credentials
	},
	"a role": func(_ *testing.T, chain *aws.Chain, password string) aws.Provider {
		return chain.Assume(aws.Role{ARN: "arn"}, aws.Static(aws.Credentials{AccessKeyID: password, SecretAccessKey: "s"}))
	},
	"a profile's role": func(t *testing.T, chain *aws.Chain, password string) aws.Provider {
		t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[default]\nrole_arn=arn\nsource_profile=own\n"+
			"[profile own]\naws_secret_access_key=s\naws_access_key_id="+password))
		chain.Only = aws.Profile
		return chain.Credentials
	},
}

func TestAWSsTokenServiceKeepsTheContractForOutages(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("USERPROFILE", t.TempDir())

	for name, credentials := range stsLogins {
		start := func(t *testing.T, network *outage.Network) outage.Site {
			store := url.URL{Scheme: "http", Host: network.Serve(t, &cloud{bucket: objectstore.NewFakeS3()})}

			return outage.HTTPSite(t, network, http.HandlerFunc(serveSTS), func(t *testing.T, login outage.Login) outage.Client {
				web := aws.NewHTTPClient(&http.Transport{DialContext: network.Dial, DisableKeepAlives: true})
				chain := &aws.Chain{Remote: web, Local: web, TokenService: "http://" + login.Address}
				key := credentials(t, chain, login.Password(secret))

				client, err := s3.New(s3.Options{Endpoint: store, Bucket: "klamm", Region: "r", HTTP: web, Credentials: key})
				if err != nil {
					t.Fatal(err)
				}
				return withNewCredentials(objectstore.NewBucket(client))
			})
		}

		t.Run(name, func(t *testing.T) {
			outage.Run(t, outage.Subject{Start: start, IsOutage: isOutage, Virtual: true, HTTP: true})
		})
	}
}

func TestAzuresTokenServiceKeepsTheContractForOutages(t *testing.T) {
	start := func(t *testing.T, network *outage.Network) outage.Site {
		tokens := &cloud{isAzure: true}
		store := network.Serve(t, &cloud{bucket: fakeContainer{}})

		return outage.Site{Server: network.Serve(t, tokens), Open: func(t *testing.T, login outage.Login) outage.Client {
			tokens.set(func() { tokens.hasExpired = login.WrongPassword })

			// The SDK insists on https, and the relay on plain HTTP.
			web := aws.NewHTTPClient(&http.Transport{DialContext: network.Dial, DialTLSContext: network.Dial})
			t.Cleanup(web.CloseIdleConnections)

			o, _ := readOptions(logins["Azure with an identity"](t, "https://"+store)...)
			t.Setenv("AZURE_AUTHORITY_HOST", "https://"+login.Address)
			return withNewCredentials(azure.Open(*o, web))
		}}
	}

	outage.Run(t, outage.Subject{Start: start, IsOutage: isOutage, Virtual: true, HTTP: true})
}

func withNewCredentials(store objectstore.Store) outage.Client {
	return outage.Client{Step: func(ctx context.Context, n int) error {
		<-time.After(credentialLife)
		return writeAndRead(ctx, objectstore.Timely{Store: store}, n)
	}}
}
