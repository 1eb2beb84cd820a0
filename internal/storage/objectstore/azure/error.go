package azure

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"github.com/klamm/klamm/internal/foundation/retryafter"
	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// refusal is an answer of the store with an error.
type refusal struct {
	status int
	code   bloberror.Code // empty in a proxy's answer
	// asksForPause says that the answer has the header Retry-After.
	asksForPause bool
}

func (r refusal) Error() string {
	return strings.TrimSpace(fmt.Sprintf("the store answers with status %d %.64s", r.status, r.code))
}

// translate shortens an error of the SDK, whose text has several lines, and may have a URL with the SAS.
func translate(err error) error {
	if response, ok := errors.AsType[*azcore.ResponseError](err); ok {
		answer := refusal{
			status:       response.StatusCode,
			code:         bloberror.Code(response.ErrorCode),
			asksForPause: aws.AsksForPause(response.RawResponse),
		}
		if retryafter.IsOutage(answer.status) {
			return outage(answer)
		}
		return answer
	}

	if failed, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok {
		text := strings.Join(strings.Fields(strings.ReplaceAll(failed.Error(), "--", "")), " ")
		if r := failed.RawResponse; r == nil || r.StatusCode >= 500 || r.StatusCode == http.StatusTooManyRequests {
			return outage(fmt.Errorf("could not get a token: %.500s", text))
		}
		return fmt.Errorf("%w: %.500s", errLogin, text)
	}

	if unsent, ok := errors.AsType[*url.Error](err); ok {
		return outage(unsent.Err)
	}
	return err
}

// outage marks a possibly transient error that the SDK has already retried.
func outage(err error) error { return aws.Retried{Err: aws.Outage{Err: err}} }

func hasCode(err error, code bloberror.Code) bool {
	answer, _ := errors.AsType[refusal](err)
	return answer.code == code
}

func explain(op objectstore.Operation, err error) (remedy string, reason error) {
	const checkLogin = "check " + objectstore.KeyAzureAccount + " with its key or its SAS, which may have expired, " +
		"or the pod's workload identity; and check this machine's clock"

	answer, _ := errors.AsType[refusal](err)
	switch {
	case answer.code == bloberror.BlobNotFound: // a bare 404 may be a proxy's
		return "", objectstore.ErrNotFound
	case answer.code == bloberror.ContainerNotFound:
		return "create it, or correct " + objectstore.KeyAzureContainer, objectstore.ErrNoBucket
	case answer.code == bloberror.BlobArchived, answer.code == bloberror.BlobBeingRehydrated:
		return objectstore.RemedyArchived, objectstore.ErrArchived
	case errors.Is(err, errLogin), answer.status == http.StatusUnauthorized, answer.code == bloberror.AuthenticationFailed:
		return checkLogin, objectstore.ErrCredentials
	case answer.code == bloberror.AuthorizationFailure:
		return checkLogin + ", and that the account's firewall admits it", objectstore.ErrCredentials
	case answer.status == http.StatusForbidden:
		return "give the server the role Storage Blob Data Contributor, or its SAS the permission to " + string(op),
			objectstore.ErrDenied
	case answer.code == bloberror.ServerBusy, aws.IsThrottlingStatus(answer.status, answer.asksForPause), aws.IsThrottling(err):
		return objectstore.RemedyThrottled, objectstore.ErrThrottled
	case answer.code == bloberror.InvalidHeaderValue:
		return "the store may not know this version of Azure's API; Azurite needs --skipApiVersionCheck", nil
	case errors.Is(err, errUnsorted):
		return "use a storage account without a hierarchical namespace", nil
	case errors.Is(err, objectstore.ErrTooShort), errors.Is(err, objectstore.ErrTooLarge):
		return "", nil
	}
	return "check the network to the store, and " + objectstore.KeyAzureAccount + " or " + objectstore.KeyAzureEndpoint, nil
}
