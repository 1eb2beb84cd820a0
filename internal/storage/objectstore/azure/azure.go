// Package azure adds Azure Blob Storage to package objectstore, through Microsoft's SDK.
package azure

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

var errLogin = errors.New("could not log in to Azure")

func init() {
	objectstore.Register(objectstore.Azure, func(o objectstore.Options) (*objectstore.Remote, error) {
		return Open(o, objectstore.NewHTTPClient(o, nil)), nil
	})
}

// Open returns the container that o describes. web sends its requests, and those for tokens. If the credentials cannot be
// used, each request fails.
func Open(o objectstore.Options, web *http.Client) *objectstore.Remote {
	name := fmt.Sprintf("azure://%s/%s", o.Bucket, o.Prefix)

	client, err := newClient(o, azcore.ClientOptions{
		Transport: sender{web},
		Retry:     policy.RetryOptions{MaxRetries: 4, RetryDelay: 100 * time.Millisecond, MaxRetryDelay: 2 * time.Second},
	})
	if err != nil {
		err = fmt.Errorf("%w: %w", errLogin, err)
	} else if address, err := url.Parse(client.URL()); err == nil {
		name += " at " + address.Host
	}

	requests := blobs{client: client, unusable: err, anyOrder: o.AnyOrder}
	return &objectstore.Remote{Name: name, Prefix: o.Prefix, Requests: requests, Explain: explain}
}

// sender gives up a first download that stays silent, so that another one fits into the caller's deadline.
type sender struct{ web *http.Client }

func (s sender) Do(q *http.Request) (*http.Response, error) { return aws.DoOrAbandon(s.web, q) }

func newClient(o objectstore.Options, shared azcore.ClientOptions) (*container.Client, error) {
	login, options := o.Azure, &container.ClientOptions{ClientOptions: shared}
	account := cmp.Or(strings.TrimRight(o.Endpoint, "/"), "https://"+login.Account+".blob.core.windows.net")
	address := account + "/" + o.Bucket

	switch {
	case login.ConnectionString != "":
		return container.NewClientFromConnectionString(login.ConnectionString, o.Bucket, options)

	case login.Key != "":
		key, err := container.NewSharedKeyCredential(login.Account, login.Key)
		if err != nil {
			return nil, err
		}
		return container.NewClientWithSharedKeyCredential(address, key, options)

	case login.SAS != "":
		// The portal offers the token with and without a question mark, and as a part of a URL.
		token := login.SAS[strings.IndexByte(login.SAS, '?')+1:]
		if query, err := url.ParseQuery(token); err != nil || !query.Has("sig") {
			return nil, errors.New("the SAS is not a query with the parameter sig")
		}
		return container.NewClientWithNoCredential(address+"?"+token, options)
	}

	// The platform has put the authority into the environment, so there is no need to ask Azure's public cloud about it.
	identity, err := azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{
		ClientOptions:            shared,
		DisableInstanceDiscovery: true,
	})
	if err != nil {
		return nil, fmt.Errorf("there is no key, no SAS and no workload identity: %w", err)
	}
	return container.NewClient(address, identity, options)
}
