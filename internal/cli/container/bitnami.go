package container

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/security/jaas"
)

// bitnamiPrefix begins the variables that set keys in Bitnami's image.
const bitnamiPrefix = "KAFKA_CFG_"

// findBitnami returns the path of a file in Bitnami's directories for configuration, or "".
func (s *Setup) findBitnami(name string) string {
	mounted := cmp.Or(s.take("KAFKA_MOUNTED_CONF_DIR"), "/bitnami/kafka/config")
	return cmp.Or(s.find("/opt/bitnami/kafka/config/"+name), s.find(mounted+"/"+name))
}

func (s *Setup) hasBitnamiVolume() bool {
	mounts, _ := os.ReadFile(s.path("/proc/mounts")) // without it, the default volume is used
	return slices.ContainsFunc(strings.Fields(string(mounts)), func(field string) bool {
		return field == "/bitnami" || field == "/bitnami/kafka" || field == "/bitnami/kafka/data"
	})
}

// warnOfBitnamiPort names a derived port that the container may not publish.
func (s *Setup) warnOfBitnamiPort() {
	all := s.listeners("advertised.listeners")
	if len(all) != 1 || all[0].port == "9092" || !strings.HasPrefix(s.name("advertised.listeners"), bitnamiPrefix) {
		return
	}

	usual := strings.Replace(s.get("listeners"), "://:"+all[0].port, "://:9092", 1)
	s.warn("the node listens on its advertised port %s, and Bitnami's image on 9092; if the container publishes 9092, "+
		"set KAFKA_CFG_LISTENERS=%s", all[0].port, usual)
}

// readBitnamiCertificates uses the certificates that are mounted where Bitnami's image expects them.
func (s *Setup) readBitnamiCertificates() {
	store := s.findBitnami("certs/kafka.keystore.jks")
	key := s.findBitnami("certs/kafka.keystore.key")
	if store == "" && key == "" {
		return
	}

	password := s.take("KAFKA_CERTIFICATE_PASSWORD")
	wantsPEM := strings.EqualFold(s.take("KAFKA_TLS_TYPE"), "PEM")
	clientAuth := "required"
	switch {
	case s.has("ssl.keystore.location"):
		clientAuth = ""
	case store == "" || wantsPEM && key != "":
		s.set("ssl.keystore.key", s.readSecret("the private key", key))
		s.set("ssl.keystore.certificate.chain", s.readSecret("the certificate", strings.TrimSuffix(key, "key")+"pem"))
		s.setDefault("ssl.key.password", password)
	default:
		s.set("ssl.keystore.location", store)
	}

	if !s.has("ssl.truststore.certificates") {
		s.setDefault("ssl.truststore.location", cmp.Or(s.take("KAFKA_TLS_TRUSTSTORE_FILE"),
			s.findBitnami("certs/kafka.truststore.jks"), s.findBitnami("certs/kafka.truststore.pem")))
	}
	s.setDefault("ssl.keystore.password", password)
	s.setDefault("ssl.truststore.password", password)

	if !s.has("ssl.client.auth") {
		s.setDefault("ssl.client.auth", cmp.Or(s.take("KAFKA_TLS_CLIENT_AUTH"), clientAuth))
	}
	for _, l := range s.listeners("listeners") {
		s.setDefault(listenerKey(l.name, "ssl.client.auth"), s.take("KAFKA_TLS_"+l.name+"_CLIENT_AUTH"))
	}
}

// readBitnamiUsers gives Bitnami's users to the listeners with SASL. There are no default passwords.
func (s *Setup) readBitnamiUsers() {
	s.readClientUsers()

	names := s.controllerNames()
	for _, l := range s.listeners("listeners") {
		names = append(names, l.name)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(s.protocol(name), "SASL_") })
	if len(names) == 0 {
		if len(s.Users) > 0 {
			s.warn("KAFKA_CLIENT_USERS protects nothing, because no listener uses SASL; map one to SASL_SSL")
		}
		return
	}

	_, hasFile := properties.SystemProperty(s.environ(), jaas.FileProperty)
	mounted := s.findBitnami("kafka_jaas.conf")
	if !hasFile && mounted != "" {
		s.variables["KAFKA_OPTS"] += " -D" + jaas.FileProperty + "=" + mounted
		s.Secrets = append(s.Secrets, mounted)
		hasFile = true
	}

	var account map[string]string
	if !hasFile {
		account = s.nodeAccount()
	}
	if len(s.Users) == 0 && account == nil && mounted == "" {
		ownLogins := []string{
			"sasl.enabled.mechanisms",
			listenerKey(names[0], "sasl.enabled.mechanisms"),
			listenerKey(names[0], "gssapi.sasl.jaas.config"),
		}
		if !hasFile && !slices.ContainsFunc(ownLogins, s.has) && strings.HasPrefix(s.name("listeners"), bitnamiPrefix) {
			s.fail("listener %s has no users; set KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS", names[0])
		}
		return
	}

	s.setDefault("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
	if hasFile {
		return
	}
	for _, name := range names {
		s.setLoginModules(name, account)
	}
}

// readClientUsers sets Users.
func (s *Setup) readClientUsers() {
	users := s.take("KAFKA_CLIENT_USERS", "KAFKA_CLIENT_USER")
	list := s.take("KAFKA_CLIENT_PASSWORDS", "KAFKA_CLIENT_PASSWORD")
	if users == "" && list == "" {
		return
	}

	passwords := strings.Split(list, ",")
	for i, user := range strings.Fields(strings.ReplaceAll(cmp.Or(users, "user"), ",", " ")) {
		if i >= len(passwords) || passwords[i] == "" {
			s.fail("KAFKA_CLIENT_PASSWORDS has no password for %s; list one for each user, separated by commas", user)
			return
		}
		s.Users[user] = passwords[i]
	}
}

// nodeAccount returns the options of a login module with which the node logs in at the others, or nil.
func (s *Setup) nodeAccount() map[string]string {
	if password := s.take("KAFKA_INTER_BROKER_PASSWORD"); password != "" {
		return map[string]string{"username": cmp.Or(s.take("KAFKA_INTER_BROKER_USER"), "user"), "password": password}
	}
	if password := s.take("KAFKA_CONTROLLER_PASSWORD"); password != "" {
		user := cmp.Or(s.take("KAFKA_CONTROLLER_USER"), "controller_user")
		return map[string]string{"username": user, "password": password}
	}
	return nil
}

// setLoginModules gives each mechanism of a listener its sasl.jaas.config.
func (s *Setup) setLoginModules(listener string, account map[string]string) {
	mechanisms := cmp.Or(s.get(listenerKey(listener, "sasl.enabled.mechanisms")), s.get("sasl.enabled.mechanisms"))
	for _, mechanism := range config.SplitList(mechanisms) {
		options := map[string]string{}
		maps.Copy(options, account)

		switch mechanism {
		case "SCRAM-SHA-256", "SCRAM-SHA-512":
		case "PLAIN":
			if account != nil {
				options["user_"+account["username"]] = account["password"]
			}
			for user, password := range s.Users {
				options["user_"+user] = password
			}
		default:
			continue
		}

		module := jaas.Required(jaas.Class(mechanism), options)
		s.setDefault(listenerKey(listener, mechanism+".sasl.jaas.config"), module.String())
	}
}

func listenerKey(listener, key string) string {
	return strings.ToLower("listener.name." + listener + "." + key)
}
