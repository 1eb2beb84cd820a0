package code

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestOfFindsTheCodeInAnErrorChain(t *testing.T) {
	for _, c := range []struct {
		err  error
		want Error
	}{
		{nil, None},
		{NotLeaderOrFollower, NotLeaderOrFollower},
		{fmt.Errorf("open: %w", KafkaStorageError), KafkaStorageError},
		{fmt.Errorf("outer: %w", Errorf(InvalidConfig, "retention.ms=x is no number")), InvalidConfig},
		{errors.New("foreign"), UnknownServerError},
	} {
		if got := Of(c.err); got != c.want {
			t.Errorf("Of(%v) = %v, want %v", c.err, got, c.want)
		}
	}
}

func TestMessageIsTheSentenceForTheClient(t *testing.T) {
	err := fmt.Errorf("create: %w", Errorf(InvalidConfig, "bad %s", "value"))
	if m := Message(err); m == nil || *m != "bad value" {
		t.Errorf("Message = %v", m)
	}
	if m := Message(NotController); m != nil {
		t.Errorf("a code without a Detail has the message %q", *m)
	}
}

// Clients of old versions read no strings of 32 KiB or more, and a message may quote a value that is as long.
func TestMessagesAreShort(t *testing.T) {
	m := Message(Errorf(InvalidConfig, "a%s", strings.Repeat("ä", 20_000)))
	if len(*m) > 10_000 || !utf8.ValidString(*m) {
		t.Errorf("the message has %d bytes, and ends with %q", len(*m), (*m)[len(*m)-8:])
	}
}

func TestNamesAndRetriability(t *testing.T) {
	if OffsetOutOfRange != 1 || OffsetOutOfRange.Error() != "OFFSET_OUT_OF_RANGE" || OffsetOutOfRange.Retriable() {
		t.Error("OFFSET_OUT_OF_RANGE is code 1 and not retriable")
	}
	if !NotLeaderOrFollower.Retriable() {
		t.Error("NOT_LEADER_OR_FOLLOWER is retriable")
	}
	if Error(9999).Error() != "UNKNOWN_ERROR_CODE_9999" {
		t.Errorf("unknown code prints as %q", Error(9999).Error())
	}
	for i, e := range All() {
		if int(e) != i-1 || e.Error() == "" {
			t.Errorf("code %d is named %q", i-1, e.Error())
		}
	}
}
