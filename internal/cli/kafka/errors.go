package kafka

import (
	"cmp"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/failure"
)

// message returns the text that a Java tool prints for an error.
func message(err error) string {
	var c complaint
	var k *kerr.Error
	switch {
	case errors.As(err, &c):
		return c.text
	case failure.Message(err) != "":
		return failure.Message(err)
	case errors.As(err, &k):
		return description(k)
	}
	return failure.From(err).Error()
}

// caused returns message after the name of the Java client's exception, as Java prints the cause of another error.
func caused(err error) string {
	var k *kerr.Error
	if errors.As(err, &k) {
		return "org.apache.kafka.common.errors." + exception(k) + ": " + message(err)
	}
	return message(err)
}

// description returns the Java client's text for an error. Most of the Go client library's texts are the same.
func description(k *kerr.Error) string {
	text := map[*kerr.Error]string{
		kerr.NotLeaderForPartition:              "For requests intended only for the leader, this error indicates that the broker is not the current leader. For requests intended for any replica, this error indicates that the broker is not a replica of the topic partition.",
		kerr.MessageTooLarge:                    "The request included a message larger than the max message size the server will accept.",
		kerr.InvalidGroupID:                     "The group id is invalid.",
		kerr.TopicAuthorizationFailed:           "Topic authorization failed.",
		kerr.GroupAuthorizationFailed:           "Group authorization failed.",
		kerr.InvalidProducerEpoch:               "Producer attempted to produce with an old epoch.",
		kerr.TransactionalIDAuthorizationFailed: "Transactional Id authorization failed.",
		kerr.MemberIDRequired:                   "The group member needs to have a valid member id before actually entering a consumer group.",
		kerr.GroupMaxSizeReached:                "The group has reached its maximum size.",
	}[k]
	return cmp.Or(text, k.Description)
}

// exception returns the name of the Java client's class for an error. Most follow from the name of the error:
// KAFKA_STORAGE_ERROR is KafkaStorageException.
func exception(k *kerr.Error) string {
	class := map[*kerr.Error]string{
		kerr.CorruptMessage:                   "CorruptRecordException",
		kerr.NotLeaderForPartition:            "NotLeaderOrFollowerException",
		kerr.RequestTimedOut:                  "TimeoutException",
		kerr.MessageTooLarge:                  "RecordTooLargeException",
		kerr.StaleControllerEpoch:             "ControllerMovedException",
		kerr.RecordListTooLarge:               "RecordBatchTooLargeException",
		kerr.TopicAlreadyExists:               "TopicExistsException",
		kerr.InvalidConfig:                    "InvalidConfigurationException",
		kerr.OutOfOrderSequenceNumber:         "OutOfOrderSequenceException",
		kerr.DuplicateSequenceNumber:          "DuplicateSequenceException",
		kerr.InvalidProducerIDMapping:         "InvalidPidMappingException",
		kerr.InvalidTransactionTimeout:        "InvalidTxnTimeoutException",
		kerr.DelegationTokenAuthDisabled:      "DelegationTokenDisabledException",
		kerr.DelegationTokenRequestNotAllowed: "UnsupportedByAuthenticationException",
		kerr.NonEmptyGroup:                    "GroupNotEmptyException",
		kerr.OffsetMetadataTooLarge:           "OffsetMetadataTooLarge",
		kerr.InvalidRegularExpression:         "InvalidRegularExpression",
	}[k]
	if class != "" {
		return class
	}
	name := strings.TrimSuffix(strings.TrimSuffix(inWords(k.Message), "Exception"), "Error")
	if strings.Contains(name, "Auth") {
		name = strings.TrimSuffix(name, "Failed")
	}
	return name + "Exception"
}

// inWords returns the name of an error as part of a class name: TopicDeletionDisabled for TOPIC_DELETION_DISABLED.
func inWords(name string) string {
	var b strings.Builder
	for w := range strings.SplitSeq(name, "_") {
		b.WriteString(w[:1] + strings.ToLower(w[1:]))
	}
	return b.String()
}
