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

var denials = []error{
	kerr.ClusterAuthorizationFailed,
	kerr.GroupAuthorizationFailed,
	kerr.TopicAuthorizationFailed,
	kerr.TransactionalIDAuthorizationFailed,
}

// permanent has the permanent errors besides the denials.
var permanent = []error{
	kerr.SaslAuthenticationFailed,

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
	return IsDenial(err) || isAmong(err, permanent)
}

// IsDenial reports whether err says that the client lacks a right.
func IsDenial(err error) bool { return isAmong(err, denials) }

func isAmong(err error, known []error) bool {
	return slices.ContainsFunc(known, func(refusal error) bool { return errors.Is(err, refusal) })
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
