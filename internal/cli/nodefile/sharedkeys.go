package nodefile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/services"
)

// credentialKeys say who a service is. A service that has one of them gets none of the shared ones.
var credentialKeys = []string{"sasl.jaas.config", "sasl.username", "sasl.password"}

// ServiceProperties returns the properties of a service beside a node, without their prefix: the shared ones, and then its own.
func ServiceProperties(cfg nodeconfig.Config, kind services.Kind) map[string]string {
	own := cfg.Services[kind.Name]
	hasLogin := slices.ContainsFunc(credentialKeys, func(key string) bool { return own[kind.ClientPrefix+key] != "" })
	hasCertificate := service.HasCertificate(own, kind.TLSPrefix)

	properties := map[string]string{}
	for key, value := range cfg.SharedServiceKeys {
		name, isListeners := strings.CutPrefix(key, services.HTTPSPrefix)
		switch {
		case isListeners && !hasCertificate:
			properties[kind.TLSPrefix+name] = value
		case !isListeners && !(hasLogin && slices.Contains(credentialKeys, key)):
			properties[kind.ClientPrefix+key] = value
		}
	}

	maps.Copy(properties, own)
	return properties
}

// checkSharedKeys refuses those keys for all services that are not about TLS or the login.
func checkSharedKeys(cfg nodeconfig.Config) error {
	var problems []error
	for _, key := range slices.Sorted(maps.Keys(cfg.SharedServiceKeys)) {
		if err := checkSharedKey(key); err != nil {
			problems = append(problems, fmt.Errorf("%s%s: %w", nodeconfig.SharedServicePrefix, key, err))
		}
	}
	return errors.Join(problems...)
}

func checkSharedKey(key string) error {
	if name, ok := strings.CutPrefix(key, services.HTTPSPrefix); ok && slices.Contains(service.SSLNames(), name) {
		return nil
	}
	if strings.HasPrefix(key, "sasl.") || strings.HasPrefix(key, "ssl.") || key == "security.protocol" {
		return client.CheckProperty(key)
	}

	return errors.New("all services share only security.protocol, sasl.*, ssl.* and " + services.HTTPSPrefix +
		"ssl.*; write other keys with the prefix of a service")
}
