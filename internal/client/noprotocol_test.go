package client

import (
	"errors"
	"testing"
)

func TestCredentialsWithoutAProtocolAreRefused(t *testing.T) {
	for key, value := range map[string]string{
		"sasl.username": "ann", "sasl.jaas.config": "a.B required;", "sasl.oauthbearer.token": "a.b.c",
	} {
		if _, err := NewConfig(map[string]string{key: value}, nil); !errors.Is(err, ErrNoProtocol) {
			t.Errorf("%s: %v", key, err)
		}
		if _, err := NewConfig(map[string]string{key: value, "security.protocol": "PLAINTEXT"}, nil); err != nil {
			t.Errorf("%s with PLAINTEXT: %v", key, err)
		}
	}
}
