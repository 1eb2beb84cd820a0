// Package errclass says what a client of Kafka can do about an error. There are three classes:
//
//   - A transient error passes by itself, so the client repeats the request.
//   - A permanent error lasts until a person changes something, so the client stops and reports it.
//   - After any other error, such as a fenced producer, the client starts over from what it has committed.
package errclass

import (
	"crypto/tls"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

var permanent = []error{
	// Logins and rights.
	kerr.SaslAuthenticationFailed,
	kerr.ClusterAuthorizationFailed,
	kerr.GroupAuthorizationFailed,
	kerr.TopicAuthorizationFailed,
	kerr.TransactionalIDAuthorizationFailed,

	// What the client writes.
	kerr.InvalidRecord,
	kerr.InvalidTimestamp,
	kerr.MessageTooLarge,
	kerr.OffsetMetadataTooLarge,
	kerr.PolicyViolation,
	kerr.RecordListTooLarge,

	// How the client is configured.
	kerr.InconsistentGroupProtocol,
	kerr.InvalidConfig,
	kerr.InvalidPartitions,
	kerr.InvalidReplicationFactor,
	kerr.InvalidTopicException,
	kerr.InvalidTransactionTimeout,
}

// IsPermanent reports whether err wraps a refusal that a new client would get too.
func IsPermanent(err error) bool {
	return slices.ContainsFunc(permanent, func(refusal error) bool { return errors.Is(err, refusal) })
}

// IsTransient reports whether a request may succeed if it is repeated: Kafka calls the error retriable, or it comes from the
// network. A certificate that the client does not trust is not transient.
func IsTransient(err error) bool {
	if _, fromBroker := errors.AsType[*kerr.Error](err); fromBroker {
		return kerr.IsRetriable(err)
	}

	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return err != nil && !untrusted
}
